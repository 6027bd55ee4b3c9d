// Follows the advice that concerns NATS and partitions, on the simulated cluster.

import assert from 'node:assert/strict'

import { type AdviceId, testAdvice } from '@tsq/admin/testing'
import { inputOutput, MemoryBroker } from '@tsq/broker/testing'
import { BackupTool, MemoryCatalog } from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { FlowMonitor } from '../../src/flow/monitor.ts'
import { backUp } from '../cluster-backup/support.ts'
import { send } from '../cluster/operator.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { Flags, SimulatedNode } from '../cluster/simulation/node.ts'
import {
  adminOf,
  keptCopies,
  removePositions,
  snapshotOf,
} from '../cluster/simulation/rollback/tools.ts'
import {
  CHANNEL,
  clusterWith,
  type Delivery,
  idsOf,
  leaderOf,
  publishTo,
  subscribe,
} from '../cluster/support.ts'
import { EVERY_SECOND, LoneQueue, QUEUE } from '../schedules/queue/lone-queue.ts'
import { findingsOf } from '../support/status.ts'

const finish = ({ respond }: Delivery) => respond('FIN')
const PLAIN = { dedupe_by: 'off' }

/** Three nodes, and one partition with a message. */
async function staged(settings: object = {}, flags: Flags = {}) {
  const cluster = await clusterWith({ partitions: 1, ...settings }, flags)
  const leader = leaderOf(cluster)!
  let id = 0
  const publish = (node = cluster.listening[0]!, padding = '') =>
    publishTo(cluster, node, { id: ++id, key: id, padding })
  assert.ok(await publish(leader))
  return {
    cluster,
    leader,
    others: cluster.listening.filter((node) => node !== leader),
    publish,
    pass: (seconds: number) => cluster.timeline.pass(seconds * 1_000),
    look: () => findingsOf(cluster.listening),
  }
}

/** Reports of the past end with time or with the process. */
async function restartAll(cluster: SimulatedCluster): Promise<void> {
  for (const node of cluster.listening) {
    await cluster.timeline.wait(node.stop(), 60_000)
    cluster.restart(node)
    await cluster.timeline.pass(5_000)
  }
}

// ---- Connections ----

type Staged = Awaited<ReturnType<typeof staged>>
const setCut = (nodes: readonly SimulatedNode[], untilMs: number) => {
  for (const { link } of nodes) link.cutUntilMs = untilMs
}

const OUTAGES: [AdviceId, seconds: number, cut: (cluster: Staged) => SimulatedNode[]][] = [
  ['NO_QUORUM.servers', 20, ({ cluster }) => cluster.listening],
  ['NO_QUORUM.connection', 20, ({ leader }) => [leader]],
  ['NODE_ABSENT.running', 8, ({ others }) => others.slice(1)],
  ['DELIVERY_STALLED.handover', 20, ({ cluster }) => cluster.listening],
]

for (const [id, seconds, cut] of OUTAGES) {
  testAdvice(id, async (follow) => {
    const all = await staged()
    const { cluster, look, pass, publish } = all
    await pass(4)
    setCut(cut(all), Infinity)
    await pass(seconds)
    await follow(look, async () => {
      setCut(cluster.listening, 0)
      await pass(30)
      subscribe(cluster, finish)
      assert.ok(await publish())
      await pass(2)
    })
  })
}

testAdvice('NO_LEADER.wait', async (follow) => {
  const { leader, others, look, pass, publish } = await staged()
  setCut(others, Infinity)
  leader.kill()
  await pass(20)
  await follow(look, async () => {
    setCut(others, 0)
    await pass(30)
    assert.ok(await publish())
  })
})

testAdvice('PUBLISHES_REFUSED.replication', async (follow) => {
  const { cluster, look, pass, publish } = await staged()
  setCut(cluster.listening, Infinity)
  assert.equal(await publish(), false)
  const recent = () => look().filter(({ cause }) => !/the last \d+ min ago/.test(cause))
  await follow(recent, async () => {
    setCut(cluster.listening, 0)
    await pass(125)
    assert.ok(await publish())
  })
})

for (const [id, isLeader] of [
  ['PARTITION_STALLED.leader', true],
  ['PARTITION_STALLED.either', false],
] as const) {
  testAdvice(id, async (follow, t) => {
    const { cluster, leader, others, look, pass, publish } = await staged()
    if (isLeader) {
      cluster.nats.elect(['0'], 9_000)
      await pass(7)
    } else {
      const shard = leader.coordinator.shards.led.get(0)!
      t.mock.method(shard, 'append', () => new Promise(() => undefined))
      assert.equal(await publish(others[0]), false)
    }
    await follow(look, async () => {
      t.mock.restoreAll()
      await pass(10)
      assert.ok(await publish(others[0]))
    })
  })
}

// ---- Nodes that leave ----

testAdvice('NODE_ABSENT.silent', async (follow) => {
  const { cluster, others, look, pass } = await staged()
  await pass(4)
  await cluster.timeline.wait(others[0]!.stop())
  await pass(12)
  await follow(look, async () => {
    cluster.restart(others[0]!)
    await pass(10)
  })
})

testAdvice('TOMBSTONED.stop', async (follow) => {
  const { cluster, leader, look, pass, publish } = await staged()
  leader.coordinator.departure.standDown(TOPIC as TopicName)
  await pass(5)
  await follow(look, async () => {
    await cluster.timeline.wait(leader.stop(), 60_000)
    assert.ok(await publish())
  })
})

testAdvice('HANDOVER.wait', async (follow) => {
  const { cluster, leader, others, look, pass, publish } = await staged()
  // A successor that is ready would take the running messages over as leases, without a wait.
  for (const node of others) await cluster.timeline.wait(node.stop(), 60_000)
  const deliveries = subscribe(cluster)
  await pass(0.5)
  const stopped = leader.stop()
  await pass(1)
  await follow(look, async () => {
    finish(deliveries[0]!)
    await cluster.timeline.wait(stopped, 2_000)
    cluster.restart(others[0]!)
    await pass(10)
    const next = subscribe(cluster, finish)
    assert.ok(await publish())
    await pass(1)
    assert.deepEqual(idsOf(next), [2])
  })
})

testAdvice('SHARD_UNREADABLE.space', async (follow) => {
  const { cluster, leader, others, look, pass, publish } = await staged()
  leader.kill()
  for (const { disk } of others) disk.fail('rename', inputOutput, /^\d+$/)
  await pass(25)
  await follow(look, async () => {
    for (const { disk } of others) disk.heal()
    await pass(40)
    assert.ok(await publish(cluster.listening[0]))
  })
})

testAdvice('STANDBY_BEHIND.wait', async (follow) => {
  const { others, look, pass } = await staged({}, { replicateStandby: true })
  await pass(4)
  for (const { link } of others) link.readDelayMs = 14_000
  await pass(13)
  await follow(look, async () => {
    for (const { link } of others) link.readDelayMs = 0
    await pass(30)
  })
})

testAdvice('NO_STANDBY.space', async (follow) => {
  const { cluster, others, look, pass } = await staged({}, { replicateStandby: true })
  const removals = others.map(({ nodeId }) => cluster.diskOf(nodeId).fill(150_000_000))
  await pass(20)
  await follow(look, async () => {
    removals[0]!()
    await pass(70)
  })
})

// ---- Losses ----

for (const id of ['STRANDED_COPY.deliver', 'MESSAGES_LOST.nats'] as const) {
  testAdvice(id, async (follow) => {
    const { cluster, leader, look, pass, publish } = await staged(PLAIN)
    const rollBack = snapshotOf(cluster.nats.shards)
    await publish(leader)
    rollBack()
    await pass(20)
    await follow(look, async () => {
      await cluster.timeline.wait(adminOf(cluster).deliverStrandedCopies({}))
      const deliveries = subscribe(cluster, finish)
      await pass(3)
      assert.ok(
        deliveries.some((one) => one.id === 2),
        'the lost message arrives',
      )
      if (id.startsWith('MESSAGES_LOST')) await restartAll(cluster)
    })
  })
}

testAdvice('UNVERIFIED_COPY.drop', async (follow) => {
  const { cluster, leader, look, pass, publish } = await staged(PLAIN)
  for (let i = 0; i < 4; i++) await publish(leader, 'x'.repeat(1_000))
  leader.kill()
  removePositions(leader)
  subscribe(cluster, finish)
  await pass(30)
  cluster.restart(leader)
  await pass(5)
  await follow(look, () => adminOf(cluster).dropStrandedCopy(keptCopies(cluster)[0]!))
})

testAdvice('COPIES_LOST.explain', async (follow) => {
  const { cluster, look, pass } = await staged()
  cluster.nats.catalog = new MemoryCatalog()
  await pass(8)
  await follow(look, async () => {
    const deliveries = subscribe(cluster, finish)
    await pass(1)
    assert.equal(deliveries.length, 1, 'no message was lost')
    await restartAll(cluster)
  })
})

testAdvice('CHANGES_LOST.settings', async (follow) => {
  const { cluster, look, pass } = await staged()
  const { values, last } = cluster.nats.catalog
  const older = Object.assign(new MemoryCatalog(), { values: new Map(values), last })
  const change = { kind: 'set', values: { ttl: '1h' } } as const
  await cluster.change(change)
  for (const node of cluster.listening) node.kill()
  cluster.nats.catalog = older
  cluster.add()
  await pass(30)
  await follow(look, async () => {
    await cluster.change(change)
    await restartAll(cluster)
  })
})

testAdvice('PARTITIONS_MISSING.restore', async (follow) => {
  const { cluster, look, pass, publish } = await staged()
  const nodes = cluster.listening
  for (const node of nodes) node.kill()
  await pass(10)
  cluster.nats.catalog = new MemoryCatalog()
  for (const node of nodes) cluster.restart(node)
  await pass(30)
  assert.equal(await publish(), false)
  await follow(look, async () => {
    await cluster.change({ kind: 'set', values: { partitions: 1 } })
    await pass(5)
    assert.ok(await publish())
  })
})

testAdvice('PARTITIONS_MISSING.replicate', async (follow) => {
  const { cluster, leader, look, pass, publish } = await staged()
  await cluster.timeline.wait(leader.stop())
  const broker = new MemoryBroker({ nodeId: leader.nodeId }, leader.files.afterKill())
  const alone = { name: leader.name, broker, flow: new FlowMonitor(broker) }
  let restarted: SimulatedNode | undefined
  await follow(
    () => (restarted === undefined ? findingsOf([alone]) : look()),
    async () => {
      restarted = cluster.restart(leader)
      await pass(30)
      assert.ok(await publish(restarted))
    },
  )
})

testAdvice('DURABILITY_GAP.replicate', async (follow) => {
  const broker = new MemoryBroker()
  const topic = broker.topic(TOPIC)
  topic.changeSettings({ durability: 'replicated' })
  const alone = { name: 'alone', broker, flow: new FlowMonitor(broker) }
  await follow(
    () => findingsOf([alone]),
    async () => topic.changeSettings({ durability: 'synced' }),
  )
})

// ---- Operations ----

for (const id of ['RESTORING.repeat', 'PUBLISHES_REFUSED.maintenance'] as const) {
  testAdvice(id, async (follow) => {
    const { cluster, look, pass, publish } = await staged()
    const { file } = await backUp(cluster)
    const tool = new BackupTool(cluster.nats)
    void tool.restore(file, { replaces: true, onProgress: () => tool.kill() })
    await pass(25)
    assert.equal(await publish(), false)
    const recent = () => look().filter(({ cause }) => !/the last \d+ min ago/.test(cause))
    await follow(recent, async () => {
      await cluster.timeline.wait(new BackupTool(cluster.nats).restore(file), 60_000)
      await pass(id.startsWith('RESTORING') ? 5 : 125)
      assert.ok(await publish())
    })
  })
}

testAdvice('RESIZING.finish', async (follow) => {
  const { cluster, leader, look, pass, publish } = await staged()
  void send(leader, '/topic/settings?max_pause=30m', { settings: { partitions: 4 } })
  await pass(3)
  await follow(look, async ({ facts }) => {
    const settings = { partitions: Number(facts['count']) }
    assert.equal(await cluster.timeline.wait(send(leader, '/topic/settings', { settings })), 'OK')
    await pass(3)
    assert.ok(await publish())
  })
})

testAdvice('SCHEDULE_FAILING.cause', async (follow) => {
  const cluster = new SimulatedCluster(SEED)
  cluster.hasSchedules = true
  const node = cluster.add()
  const { timeline } = cluster
  await timeline.until(() => node.schedules !== undefined, 10_000)
  await cluster.change({ kind: 'set', values: { partitions: 1, max_depth: 1 } })
  const definition = { topic: TOPIC, every: '1s', body: 'tick' }
  await timeline.wait(node.schedules!.schedules.set({ name: 'tick' }, definition))
  await timeline.pass(6_000)
  await follow(
    () => findingsOf([node]),
    async () => {
      await cluster.change({ kind: 'set', values: { max_depth: null } })
      await timeline.pass(12_000)
    },
  )
})

testAdvice('SCHEDULE_FAILING.queue', async (follow) => {
  const queue = await LoneQueue.start(SEED, { max_depth: 1 })
  await queue.set('tick', EVERY_SECOND)
  await queue.timeline.pass(6_000)
  await follow(
    () => findingsOf([queue.node]),
    async () => {
      await queue.send(`PUT /channel/declare?${QUEUE}`, { settings: { max_depth: 1_000 } })
      await queue.timeline.pass(6_000)
    },
  )
})

testAdvice('POINTER_UNMATCHED.partitioned', async (follow) => {
  const { cluster, look, pass } = await staged({ partitions: 2, order_by: 'json:/Key' })
  await pass(6)
  await follow(look, async () => {
    subscribe(cluster, finish)
    await cluster.change({ kind: 'set', values: { partitions: 1, order_by: 'json:/key' } })
    await pass(6)
  })
})

// ---- A full NATS ----

const NATS_LIMIT_BYTES = 20_000

/** The simulated NATS has no limit, so the nodes' state follows the size of its streams. */
function lookWithLimit(cluster: SimulatedCluster) {
  const streams = [...cluster.nats.shards.byName.values(), ...cluster.nats.nodes.byName.values()]
  const records = streams.flatMap((stream) => [...stream.records.values()])
  const isFull = records.reduce((sum, { length }) => sum + length, 0) > NATS_LIMIT_BYTES
  const volume = { free: 1e12, size: 1e12 }
  const nodes = cluster.listening.map(({ name, broker, flow, replication }) => ({
    name,
    broker,
    flow,
    replication,
    volume,
  }))
  return findingsOf(nodes, (stats) =>
    isFull ? { ...stats, replication: { ...stats.replication!, state: 'full' } } : stats,
  )
}

async function filled(settings: object, handle?: (delivery: Delivery) => void) {
  const all = await staged(settings)
  if (handle !== undefined) subscribe(all.cluster, handle)
  for (let i = 0; i < 40; i++) await all.publish(all.leader, 'x'.repeat(1_000))
  await all.pass(20)
  return { ...all, look: () => lookWithLimit(all.cluster) }
}

testAdvice('NATS_FULL.backlog', async (follow) => {
  const { cluster, look, pass } = await filled(PLAIN)
  await follow(look, async ({ facts }) => {
    assert.equal(facts['where'], `channel ${CHANNEL}, which has no consumer there`)
    subscribe(cluster, finish)
    await pass(20)
  })
})

testAdvice('NATS_FULL.kept', async (follow) => {
  const { cluster, look, pass } = await filled({ dedupe_for: '1h' }, finish)
  await follow(look, async ({ facts }) => {
    assert.equal(facts['setting'], 'dedupe_for')
    await cluster.change({ kind: 'set', values: { dedupe_for: '1s' } }, facts['topic'])
    await pass(30)
  })
})

testAdvice('NATS_FULL.records', async (follow) => {
  const { cluster, look, pass } = await filled({ ...PLAIN, keep_results: 'yes' }, finish)
  await follow(look, async () => {
    await cluster.change({ kind: 'set', values: { keep_finished: '10s' } })
    await pass(30)
  })
})

testAdvice('NATS_FULL.dead_letters', async (follow) => {
  const { cluster, look, pass } = await filled({ ...PLAIN, max_attempts: 1 }, ({ respond }) =>
    respond('REQ'),
  )
  await follow(look, async ({ facts }) => {
    // tsq dead return consumes them in the same way.
    for (const node of cluster.listening) {
      const connection = node.connect({
        onMessage: (id) => connection.send(`FIN ${id}\n`),
        onClosed: () => undefined,
      })
      connection.send(`SUB ${facts['topic']} kept\nRDY 100\n`)
    }
    await pass(30)
  })
})
