// Single situations of a partitioned topic, on the simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '@tsq/broker/testing'
import { MemoryCatalog } from '@tsq/cluster/testing'
import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'

const channel = 'c' as ChannelName
const SETTINGS = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_count: 1_000 }

async function partitioned(partitions: number, values = {}) {
  const cluster = await SimulatedCluster.start(SEED)
  await cluster.change({ kind: 'set', values: { partitions, ...SETTINGS, ...values } })
  await cluster.change({ kind: 'create', channel })
  return cluster
}

/** Resolves to whether it was acknowledged. */
function send(node: SimulatedNode, id: number, command = `PUB ${TOPIC}`) {
  return new Promise<boolean>((resolve) => {
    const connection = node.connect({
      onOk: () => {
        resolve(true)
        connection.destroy()
      },
      onClosed: () => resolve(false),
    })
    connection.send(`${command}\n`, JSON.stringify({ id, key: id % 5 }))
  })
}

async function publish(cluster: SimulatedCluster, from: number, to: number) {
  for (let id = from; id < to; id++) {
    assert.ok(await cluster.timeline.wait(send(cluster.random.pick(cluster.listening), id)))
  }
}

/** Finishes everything that arrives within the time, and returns the ids. */
async function consume({ listening, timeline }: SimulatedCluster, ms = 2_500) {
  const ids: number[] = []
  const connections = listening.map((node) => {
    const connection = node.connect({
      onMessage: (id, body) => {
        ids.push(JSON.parse(body).id)
        connection.send(`FIN ${id}\n`)
      },
      onClosed: () => undefined,
    })
    connection.send(`SUB ${TOPIC} ${channel}\nRDY 10\n`)
    return connection
  })
  await timeline.pass(ms)
  for (const connection of connections) connection.destroy()
  return ids.toSorted((a, b) => a - b)
}

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const loads = ({ listening }: SimulatedCluster) =>
  listening.map(({ coordinator }) => coordinator.shards.led.size)
const idOf = (node: SimulatedNode) => node.coordinator.shards.led.get(0)!.find(TOPIC)!.endSequence
const leaderOf = ({ listening }: SimulatedCluster) =>
  listening.find(({ coordinator }) => coordinator.leads(0))!

test('a publish waits out the death of the leader, for less than 10 s', async () => {
  const cluster = await partitioned(1)
  await publish(cluster, 0, 3)
  leaderOf(cluster).kill()
  const startMs = cluster.timeline.now
  await publish(cluster, 0, 6)
  assert.ok(cluster.timeline.now - startMs < 10_000)
  assert.deepEqual(await consume(cluster), range(0, 6))
})

test('a graceful stop fails no publish elsewhere, and repeats no finished message', async () => {
  const cluster = await partitioned(3)
  const { timeline } = cluster
  await publish(cluster, 0, 10)
  assert.deepEqual(await consume(cluster, 500), range(0, 10))
  const [leaving, other] = cluster.listening
  const stopped = leaving!.stop()
  const waits = range(10, 60).map(async (id) => {
    await new Promise<void>((resolve) => timeline.after(20 * (id - 10), resolve))
    const startMs = timeline.now
    return (await send(other!, id)) ? timeline.now - startMs : Infinity
  })
  assert.ok(Math.max(...(await timeline.wait(Promise.all(waits)))) < 1_000)
  await timeline.wait(stopped)
  assert.deepEqual(await consume(cluster), range(10, 60))
})

test('shards move to a new node after its first minute, and away from a draining one', async () => {
  const cluster = await partitioned(12)
  await publish(cluster, 0, 10)
  assert.deepEqual(loads(cluster), [4, 4, 4])
  cluster.add()
  await cluster.timeline.pass(55_000)
  assert.deepEqual(loads(cluster), [4, 4, 4, 0])
  await cluster.timeline.pass(25_000)
  assert.deepEqual(loads(cluster), [3, 3, 3, 3])
  cluster.listening[0]!.broker.isDraining = true
  await cluster.timeline.pass(5_000)
  assert.deepEqual(loads(cluster), [0, 4, 4, 4])
  assert.deepEqual(await consume(cluster), range(0, 10))
  assert.deepEqual(cluster.history.violations, [])
})

test('the stream keeps finished messages for deduplication and replay, and purges them afterwards', async () => {
  const cluster = await partitioned(1, { dedupe_for: '60s' })
  await publish(cluster, 0, 40)
  assert.deepEqual(await consume(cluster, 25_000), range(0, 40))
  leaderOf(cluster).kill()
  await publish(cluster, 0, 41)
  assert.deepEqual(await consume(cluster), [40])
  await cluster.change({ kind: 'seek', channel, place: { kind: 'beginning' }, keepsUnread: false })
  assert.deepEqual(await consume(cluster, 90_000), range(0, 41))
  const { records } = cluster.nats.shards.byName.get('0')!
  // A purge waits until it frees more than it has to write again, which takes up to a minute of heartbeats.
  const isPurged = () => ![...records.values()].some((record) => record.includes('{"id":'))
  assert.ok(await cluster.timeline.until(isPurged, 60_000))
  const next = idOf(leaderOf(cluster))
  leaderOf(cluster).kill()
  await cluster.timeline.until(() => leaderOf(cluster) !== undefined, 20_000)
  assert.equal(idOf(leaderOf(cluster)), next)
})

test('an empty waits for a partition without a leader, and is applied once', async () => {
  const cluster = await partitioned(1)
  await publish(cluster, 0, 5)
  const first = leaderOf(cluster)
  first.kill()
  await cluster.change({ kind: 'empty', channel })
  await publish(cluster, 5, 8)
  cluster.restart(first)
  leaderOf(cluster).kill()
  await publish(cluster, 8, 9)
  assert.deepEqual(await consume(cluster), range(5, 9))
})

test('a deferred message keeps its delay across a failover, and a full partition refuses', async () => {
  const cluster = await partitioned(1, { max_depth: 2 })
  const { timeline } = cluster
  assert.ok(await timeline.wait(send(cluster.listening[0]!, 1, `DPUB ${TOPIC} 30000`)))
  await publish(cluster, 2, 3)
  for (const node of cluster.listening) assert.equal(await timeline.wait(send(node, 3)), false)
  leaderOf(cluster).kill()
  assert.deepEqual(await consume(cluster, 25_000), [2])
  assert.deepEqual(await consume(cluster, 10_000), [1])
})

test('nothing is accepted or delivered without a quorum', async () => {
  const cluster = await partitioned(1)
  const { timeline, nats } = cluster
  await publish(cluster, 0, 1)
  nats.noQuorumUntilMs = timeline.now + 40_000
  await timeline.pass(5_000)
  assert.equal(await timeline.wait(send(cluster.listening[0]!, 1)), false)
  assert.deepEqual(await consume(cluster, 5_000), [])
  assert.deepEqual(await consume(cluster, 30_000), [0])
})

test('a duplicate is not acknowledged before its original has a quorum', async () => {
  const cluster = await partitioned(1)
  const { timeline, nats } = cluster
  await publish(cluster, 0, 1)
  nats.noQuorumUntilMs = timeline.now + 40_000
  const responses = cluster.listening.map((node) => send(node, 1))
  assert.deepEqual(await timeline.wait(Promise.all(responses)), [false, false, false])
})

for (const lost of ['batch', 'response']) {
  test(`a ${lost} that is lost in a reconnect is retransmitted, and the message is stored once`, async () => {
    const cluster = await partitioned(1, { dedupe_by: 'off' })
    const { timeline, listening } = cluster
    // Without a direct connection, every batch goes through NATS.
    for (const { network } of listening) network.cutUntilMs = Infinity
    await publish(cluster, 0, 1)
    const leader = leaderOf(cluster)
    const forwarder = listening.find((node) => node !== leader)!
    const before = idOf(leader)
    const startMs = timeline.now
    if (lost === 'batch') forwarder.link.cutUntilMs = startMs + 200
    const response = send(forwarder, 1)
    if (lost === 'response') while (idOf(leader) === before) await timeline.pass(1)
    forwarder.link.cutUntilMs = timeline.now + 200
    assert.equal(await timeline.wait(response), true)
    const tookMs = timeline.now - startMs
    assert.ok(tookMs >= 500 && tookMs < 1_000, `${tookMs} ms`)
    assert.deepEqual(await consume(cluster), [0, 1])
  })
}

test('the nodes restore a catalog that NATS has lost', async () => {
  const cluster = await partitioned(2)
  await publish(cluster, 0, 5)
  cluster.nats.catalog = new MemoryCatalog()
  await cluster.timeline.pass(5_000)
  const late = cluster.add()
  await cluster.timeline.until(() => late.isListening, 5_000)
  assert.ok(await cluster.timeline.wait(send(late, 4)))
  assert.deepEqual(await consume(cluster), range(0, 5))
})

/** Kills all nodes, and starts them with this catalog. Without `keepsData`, only the shards remain. */
async function restartAll(cluster: SimulatedCluster, catalog: MemoryCatalog, keepsData: boolean) {
  const { listening, nats, timeline } = cluster
  for (const node of listening) node.kill()
  await timeline.pass(10_000)
  nats.catalog = catalog
  if (!keepsData) nats.nodes.byName.clear()
  for (const node of listening)
    cluster.add(node.nodeId, keepsData ? node.files.afterKill() : undefined)
  await timeline.pass(30_000)
  assert.equal(cluster.listening.length, listening.length)
}

test('partitions are served with a catalog from an older backup, and a warning', async () => {
  const cluster = await partitioned(3)
  const backup = new MemoryCatalog()
  for (const [key, { value }] of cluster.nats.catalog.values) backup.put(key, value, 0)
  await cluster.change({ kind: 'create', channel: 'late' as ChannelName })
  await publish(cluster, 0, 10)
  await restartAll(cluster, backup, false)
  await publish(cluster, 5, 15)
  assert.deepEqual(await consume(cluster), range(0, 15))
  const { coordinator } = cluster.listening[0]!
  assert.ok(coordinator.catalog.get(TOPIC)!.channels.some(({ name }) => name === 'late'))
  assert.match(cluster.listening.flatMap(({ notes }) => notes).join(), /catalog has lost changes/)
})

test('publishes are refused while the catalog lacks the partitions, until they are set again', async () => {
  const cluster = await partitioned(3)
  await publish(cluster, 0, 5)
  await restartAll(cluster, new MemoryCatalog(), true)
  await cluster.change({ kind: 'set', values: { max_attempts: 5 } })
  const responses = cluster.listening.map((node) => send(node, 5))
  assert.deepEqual(await cluster.timeline.wait(Promise.all(responses)), [false, false, false])
  await cluster.change({ kind: 'set', values: { partitions: 3 } })
  await publish(cluster, 3, 8)
  assert.deepEqual(await consume(cluster), range(0, 8))
})

test('logs that the catalog lacks are delivered, with distinct ids, once the topic is partitioned again', async () => {
  const cluster = await partitioned(3)
  await publish(cluster, 0, 20)
  await restartAll(cluster, new MemoryCatalog(), false)
  // The topic had the shards 0, 1 and 2, and gets 0, 2 and 3.
  await cluster.change({ kind: 'set', values: { partitions: 2 } }, 'other')
  await cluster.change({ kind: 'set', values: { partitions: 3, ...SETTINGS } })
  await cluster.timeline.pass(15_000)
  await publish(cluster, 20, 40)
  const prefixes = cluster.listening.flatMap(({ broker }) =>
    broker.find(TOPIC)!.parts.map(({ idPrefixes }) => idPrefixes[0]),
  )
  assert.deepEqual([prefixes.length, new Set(prefixes).size], [3 + 4, 3 + 4])
  assert.deepEqual(await consume(cluster), range(0, 40))
})

test('a leader keeps its local copy of a shard whose stream was deleted, and logs its path', async () => {
  const cluster = await partitioned(1)
  await publish(cluster, 0, 3)
  const leader = leaderOf(cluster)
  cluster.nats.shards.byName.delete('0')
  await cluster.timeline.pass(30_000)
  const [, folder] = /Its messages remain in (\S+):/.exec(leader.notes.join('\n'))!
  const rescue = new MemoryBroker({ dataPath: folder! }, leader.files.afterKill())
  assert.equal(rescue.channel(TOPIC, channel).stats().depth, 3)
  await publish(cluster, 3, 4)
})

test('a tombstone spares a topic that took publishes while replication was off', async () => {
  const cluster = await SimulatedCluster.start(SEED, 2)
  const away = cluster.listening[1]!
  await cluster.change({ kind: 'create', channel })
  await cluster.timeline.pass(1_000)
  await cluster.timeline.wait(away.stop())
  await cluster.change({ kind: 'delete' })
  const alone = new MemoryBroker({ nodeId: away.nodeId }, away.files.afterKill())
  alone.clock.setWall(away.clock.wallMs() + 1_000)
  alone.publish(TOPIC, '{"id":7}')
  await alone.close()
  cluster.add(away.nodeId, alone.files.afterKill())
  await cluster.timeline.pass(2_000)
  assert.deepEqual(await consume(cluster), [7])
})

test('a restored stream does not bring back a channel that was deleted while its node was down', async () => {
  const cluster = await SimulatedCluster.justUpgraded(SEED, 2)
  const [survivor, dead] = cluster.listening
  for (const name of [channel, 'old' as ChannelName]) {
    await cluster.change({ kind: 'create', channel: name })
  }
  await cluster.timeline.pass(1_000)
  assert.ok(await cluster.timeline.wait(send(dead!, 1)))
  dead!.kill()
  await cluster.timeline.pass(1_000)
  await cluster.change({ kind: 'delete', channel: 'old' as ChannelName })
  cluster.holdsMoves = false
  assert.deepEqual(await consume(cluster, 40_000), [1])
  assert.deepEqual([...survivor!.broker.find(TOPIC)!.channels.keys()], [channel])
})

/** How many messages a consumer gets without finishing any. */
async function heldAtOnce({ listening, timeline }: SimulatedCluster, name: string) {
  let count = 0
  const connections = listening.map((node) => {
    const connection = node.connect({ onMessage: () => void count++, onClosed: () => undefined })
    connection.send(`SUB ${TOPIC} ${name}\nRDY 100\n`)
    return connection
  })
  await timeline.pass(1_000)
  for (const connection of connections) connection.destroy()
  return count
}

test('a channel may turn order off, before or after partitioning, and keeps that in a failover', async () => {
  const cluster = await SimulatedCluster.start(SEED)
  const set = (name: string, orderBy: string) =>
    cluster.change({ kind: 'set', channel: name as ChannelName, values: { order_by: orderBy } })
  await set('before', 'off')
  await cluster.change({ kind: 'set', values: { partitions: 2, ...SETTINGS } })
  await cluster.change({ kind: 'create', channel })
  await set('after', 'off')
  await assert.rejects(
    set('after', 'key'),
    /the topic's order_by=json:\/key or off while the topic has several/,
  )
  await assert.rejects(cluster.change({ kind: 'set', values: { order_by: 'off' } }), /is fixed/)
  await publish(cluster, 0, 20)
  leaderOf(cluster).kill()
  await cluster.timeline.pass(15_000)
  const counts = []
  for (const name of ['before', 'after', channel]) counts.push(await heldAtOnce(cluster, name))
  assert.deepEqual(counts, [20, 20, 5])
})
