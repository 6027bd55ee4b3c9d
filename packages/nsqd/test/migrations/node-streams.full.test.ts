// What becomes of the stream of a node of 0.9.0 that is gone.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ENTRY, loadReleased, readRecord, recordBytes, RELEASES } from '@tsq/cluster/testing'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'
import { CHANNEL, idsOf, publishTo, subscribe } from '../cluster/support.ts'

const IDS = [1, 2, 3]
const RELEASED = { isReleased: true }
/** Longer than it takes to claim a silent stream. */
const CLAIMED_MS = 30_000
const FOLDER = '/data/adopted'

interface Scene {
  readonly cluster: SimulatedCluster
  readonly old: SimulatedNode
  readonly streamName: string
}

/** A node of 0.9.0 with a backlog, each message in a record of its own. */
async function oldNode(): Promise<Scene> {
  const cluster = new SimulatedCluster(SEED)
  const old = await started(cluster, cluster.add(undefined, undefined, RELEASED))
  await cluster.change({ kind: 'create', channel: CHANNEL })
  for (const id of IDS) assert.ok(await publishTo(cluster, old, { id, key: 0 }))
  await cluster.timeline.pass(2_000)
  return { cluster, old, streamName: old.replication.streamName! }
}

async function started(cluster: SimulatedCluster, node: SimulatedNode): Promise<SimulatedNode> {
  await until(cluster, () => node.replication.coordinator !== undefined && node.isListening)
  return node
}

async function until(cluster: SimulatedCluster, isDone: () => boolean, ms = 90_000): Promise<void> {
  const isReached = await cluster.timeline.until(isDone, ms, 250)
  assert.ok(isReached, cluster.nodes.flatMap(({ notes }) => notes).join('\n'))
}

/** Kills the old node, and starts one of this release. */
function replace({ cluster, old }: Scene): Promise<SimulatedNode> {
  old.kill()
  return started(cluster, cluster.add())
}

/** Lets a node restore the stream, while NATS creates no shard to move it into. */
async function restoredOnly(scene: Scene): Promise<SimulatedNode> {
  scene.cluster.nats.shards.lacksThirdServer = true
  const node = await replace(scene)
  await until(scene.cluster, () => node.replication.adopted[0]?.depth === IDS.length)
  return node
}

const hasMoved = ({ replication, broker, coordinator }: SimulatedNode): boolean =>
  replication.adopted.length === 0 &&
  broker.list().every(({ name, router }) => router && !coordinator.hasEarlierLog(name))

function untilMoved(cluster: SimulatedCluster, keptStreams = 0): Promise<void> {
  const { nodes, shards } = cluster.nats
  const isDone = (): boolean =>
    nodes.byName.size === keptStreams && shards.byName.size > 0 && cluster.listening.every(hasMoved)
  return until(cluster, isDone)
}

/** Destroys all nodes with their disks, and starts a new one. */
async function replaceAll(cluster: SimulatedCluster): Promise<SimulatedNode> {
  await cluster.timeline.pass(2_000)
  for (const node of cluster.listening) node.kill()
  const node = await started(cluster, cluster.add(20))
  await cluster.timeline.pass(20_000)
  return node
}

/** What the shards alone have for the channel. */
async function inShards(cluster: SimulatedCluster): Promise<number[]> {
  await replaceAll(cluster)
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(3_000)
  return idsOf(deliveries).toSorted((a, b) => a - b)
}

const reasonsOf = ({ replication }: SimulatedNode): string[] =>
  replication.silent.map(({ why }) => why)

test('a silent stream is reported, claimed after 15 s, moved and deleted', async () => {
  const scene = await oldNode()
  const { cluster } = scene
  const node = await replace(scene)
  const killedMs = cluster.timeline.now
  await until(cluster, () => reasonsOf(node).includes('quiet'))
  assert.ok(node.replication.silent[0]!.dueMs! > 0)
  await until(cluster, () => node.replication.adopted.length === 1)
  const waitedMs = cluster.timeline.now - killedMs
  assert.ok(waitedMs >= 15_000 && waitedMs < CLAIMED_MS, `${waitedMs} ms`)
  await untilMoved(cluster)
  assert.deepEqual(await inShards(cluster), IDS)
  assert.deepEqual([node.files.list(FOLDER), cluster.history.violations], [[], []])
})

test('it is left alone while a node of 0.9.0 runs', async () => {
  const scene = await oldNode()
  const { cluster } = scene
  const other = await started(cluster, cluster.add(undefined, undefined, RELEASED))
  const node = await replace(scene)
  await cluster.timeline.pass(CLAIMED_MS)
  assert.deepEqual([node.replication.adopted, cluster.nats.nodes.byName.size], [[], 2])
  other.kill()
  await untilMoved(cluster)
  assert.deepEqual(await inShards(cluster), IDS)
})

test('a node that has stopped gets five minutes to return', async () => {
  const { cluster, old, streamName } = await oldNode()
  await cluster.timeline.wait(old.stop())
  const node = await started(cluster, cluster.add())
  await cluster.timeline.pass(290_000)
  assert.deepEqual(reasonsOf(node), ['stopped'])
  assert.ok(cluster.nats.nodes.byName.has(streamName))
  await untilMoved(cluster)
  assert.deepEqual(await inShards(cluster), IDS)
})

test('a node that returns after the move brings no message again', async () => {
  const scene = await oldNode()
  const { cluster, old } = scene
  await replace(scene)
  await untilMoved(cluster)
  const back = await started(cluster, cluster.restart(old))
  await untilMoved(cluster)
  assert.deepEqual(back.replication.totals.losses, [])
  assert.deepEqual(await inShards(cluster), IDS)
})

test('an old copy of a disk is moved together with the stream that has gone on', async () => {
  const { cluster, old } = await oldNode()
  await cluster.timeline.wait(old.stop())
  const copy = old.files.afterKill()
  const again = await started(cluster, cluster.restart(old, RELEASED))
  assert.ok(await publishTo(cluster, again, { id: 4, key: 0 }))
  again.kill()
  const node = await started(cluster, cluster.add(old.nodeId, copy))
  assert.ok(await publishTo(cluster, node, { id: 5, key: 0 }))
  await untilMoved(cluster)
  assert.deepEqual(new Set(await inShards(cluster)), new Set([...IDS, 4, 5]))
})

test('a node claims nothing without room, or while it drains', async () => {
  const scene = await oldNode()
  const { cluster } = scene
  const node = await replace(scene)
  node.broker.isDraining = true
  await cluster.timeline.pass(CLAIMED_MS)
  const free = cluster.diskOf(node.nodeId).fill(60_000)
  node.broker.isDraining = false
  await cluster.timeline.pass(CLAIMED_MS)
  assert.deepEqual([reasonsOf(node), node.replication.adopted], [['no room'], []])
  assert.equal(node.notes.filter((text) => text.includes('no room on this disk')).length, 1)
  free()
  await untilMoved(cluster)
  assert.deepEqual(await inShards(cluster), IDS)
})

test('a stream that one node fails to restore is moved by another', async (t) => {
  const scene = await oldNode()
  const { cluster } = scene
  const node = await replace(scene)
  const open = node.files.open.bind(node.files)
  t.mock.method(node.files, 'open', (...args: Parameters<typeof open>) => {
    if (args[0].startsWith(FOLDER)) throw new Error('EIO')
    return open(...args)
  })
  await until(cluster, () => node.notes.some((text) => text.includes('leaving it to other nodes')))
  await started(cluster, cluster.add())
  await untilMoved(cluster)
  assert.deepEqual(await inShards(cluster), IDS)
})

test('a stream in a newer format is left intact', async () => {
  const scene = await oldNode()
  const { cluster, streamName } = scene
  const node = await replace(scene)
  const stored = cluster.nats.nodes.byName.get(streamName)!
  const { term, entries } = readRecord((await cluster.nats.nodes.lastOwner(streamName))!.record)!
  const owner = JSON.parse(entries[0]!.body.toString()) as { format: number }
  const body = Buffer.from(JSON.stringify({ ...owner, format: owner.format + 1 }))
  const last = ++stored.last
  stored.records.set(last, recordBytes([{ kind: ENTRY.owner, topic: 0, body }], term))
  await cluster.timeline.pass(CLAIMED_MS)
  assert.deepEqual([reasonsOf(node), stored.last], [['needs a newer tsq'], last])
})

test('a stream with a damaged owner record is reported once and kept, and its node brings the messages', async (t) => {
  const scene = await oldNode()
  const { cluster, old } = scene
  const damaged = { number: 1, record: Buffer.alloc(100) }
  t.mock.method(cluster.nats.nodes, 'lastOwner', async () => damaged)
  const node = await replace(scene)
  await cluster.timeline.pass(2 * CLAIMED_MS)
  assert.equal(node.notes.filter((text) => text.includes('owner record is damaged')).length, 1)
  await started(cluster, cluster.restart(old))
  await untilMoved(cluster, 1)
  assert.deepEqual(await inShards(cluster), IDS)
})

test('a stream whose node died before its first record is deleted', async () => {
  const cluster = new SimulatedCluster(SEED)
  await cluster.nats.nodes.create('3_empty', 3, 'key')
  await started(cluster, cluster.add())
  await cluster.timeline.pass(10_000)
  assert.equal(cluster.nats.nodes.byName.size, 1)
  await until(cluster, () => cluster.nats.nodes.byName.size === 0)
})

test('a stream with lost records is moved once and kept, and its node brings the rest', async () => {
  const scene = await oldNode()
  const { cluster, old, streamName } = scene
  const { records } = cluster.nats.nodes.byName.get(streamName)!
  const node = await replace(scene)
  for (const [number, record] of records) if (record.includes('"id":2')) records.delete(number)
  await until(cluster, () => reasonsOf(node).includes('damaged'), 120_000)
  await cluster.timeline.pass(CLAIMED_MS)
  assert.deepEqual(reasonsOf(cluster.listening[0]!), ['damaged'])
  assert.deepEqual(await inShards(cluster), [1, 3])
  await replaceAll(cluster)
  await started(cluster, cluster.restart(old))
  await untilMoved(cluster, 1)
  assert.deepEqual(await inShards(cluster), IDS)
})

test('a restored stream delivers nothing, and a restart deletes its folder and begins again', async () => {
  const scene = await oldNode()
  const { cluster } = scene
  const node = await restoredOnly(scene)
  const deliveries = subscribe(cluster)
  await cluster.timeline.pass(5_000)
  assert.deepEqual(deliveries, [])
  assert.equal(node.replication.unmoved[0]?.topic, TOPIC)
  node.kill()
  cluster.nats.shards.lacksThirdServer = false
  const back = await started(cluster, cluster.restart(node))
  await untilMoved(cluster)
  assert.deepEqual(await inShards(cluster), IDS)
  assert.deepEqual([back.files.list(FOLDER), back.replication.totals.losses], [[], []])
})

for (const isRestarted of [false, true]) {
  test(`a restored stream that NATS loses is moved from the disk${isRestarted ? ', after a restart' : ''}`, async () => {
    const scene = await oldNode()
    const { cluster } = scene
    let node = await restoredOnly(scene)
    if (isRestarted) node.kill()
    cluster.nats.nodes.byName.clear()
    if (isRestarted) node = await started(cluster, cluster.restart(node))
    await until(cluster, () => node.replication.totals.losses.length === 1)
    cluster.nats.shards.lacksThirdServer = false
    await untilMoved(cluster)
    assert.deepEqual(await inShards(cluster), IDS)
  })
}

test('a restored stream is moved from the disk if NATS goes back to an earlier record', async () => {
  const scene = await oldNode()
  const { cluster, streamName } = scene
  const node = await restoredOnly(scene)
  node.kill()
  const stored = cluster.nats.nodes.byName.get(streamName)!
  const [number] = [...stored.records].find(([, record]) => record.includes('"id":3'))!
  for (; stored.last >= number; stored.last--) stored.records.delete(stored.last)
  cluster.nats.shards.lacksThirdServer = false
  await started(cluster, cluster.restart(node))
  await untilMoved(cluster)
  assert.deepEqual(new Set(await inShards(cluster)), new Set(IDS))
})

test('the messages of a topic that was deleted meanwhile do not come back', async () => {
  const scene = await oldNode()
  const { cluster } = scene
  const node = await replace(scene)
  await cluster.change({ kind: 'delete' })
  await until(cluster, () => cluster.nats.nodes.byName.size === 0)
  await cluster.timeline.pass(5_000)
  assert.equal(node.broker.find(TOPIC), undefined)
  assert.deepEqual(await inShards(cluster), [])
})

test('dead letters and delayed messages move with their topic', async () => {
  const scene = await oldNode()
  const { cluster, old } = scene
  await cluster.change({ kind: 'set', values: { max_attempts: 1 } })
  subscribe(cluster, ({ id, respond }) => respond(id === 2 ? 'REQ' : 'FIN'))
  old.connect({ onClosed() {} }).send(`DPUB ${TOPIC} 3000000\n`, '{"id":4}')
  await cluster.timeline.pass(3_000)
  await replace(scene)
  await until(cluster, () => cluster.nats.nodes.byName.size === 0)
  const { broker } = await replaceAll(cluster)
  const dead = broker.find(`${TOPIC}.${CHANNEL}.dead`)?.channels.values().next().value
  const { depth, deferredCount } = broker.find(TOPIC)!.channel(CHANNEL).stats()
  assert.deepEqual([dead?.stats().depth, depth, deferredCount], [1, 0, 1])
})

for (const release of RELEASES) {
  for (const hasDisk of [true, false]) {
    test(`${release}: ${hasDisk ? 'a node moves its logs' : 'a stream is moved'} whole`, async () => {
      const cluster = new SimulatedCluster(SEED)
      const { disk } = await loadReleased(release, cluster.nats.nodes)
      await started(cluster, hasDisk ? cluster.add(1, disk) : cluster.add(2))
      await untilMoved(cluster)
      const node = await replaceAll(cluster)
      const found = ['c', 'idle'].map((channel) => {
        const bodies: string[] = []
        node
          .connect({ onMessage: (_, body) => bodies.push(body), onClosed() {} })
          .send(`SUB t ${channel}\nRDY 10\n`)
        return bodies
      })
      await cluster.timeline.pass(2_000)
      for (const bodies of found) assert.deepEqual(bodies, ['four', 'five'])
      assert.equal(node.broker.find('t')!.channel(CHANNEL).settings.maxAttempts, 3)
    })
  }
}
