// A partitioned topic keeps its guarantees, and resumes in the documented time.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { SimulatedNode } from '../simulation/node.ts'
import {
  AFTER_ELECTION,
  assertWithin,
  BALANCING,
  ELECTION_MS,
  FAILOVER,
  FAILOVER_OF_KILLED,
  FAILOVER_WITH_ELECTION,
  FORWARDED_REFUSAL,
  HANDOVER,
  MANDATE_MS,
  type Range,
  ROUND_TRIP_MS,
} from './documented.ts'
import { INTERVAL_MS, type Publish } from './load.ts'
import { DEFAULT_FLAGS, LoadedCluster } from './loaded-cluster.ts'

const SETTINGS = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_count: 10_000 }
const HANDLER_MS = 3_000

const shardsOf = ({ coordinator }: SimulatedNode): number[] => [...coordinator.shards.led.keys()]

/** The victim leads a partition that has traffic and a backlog. */
async function withBacklog(phaseMs = 0, partitions = 3) {
  const cluster = await LoadedCluster.with({ ...SETTINGS, partitions }, phaseMs)
  await cluster.buildBacklog()
  const { deliveries } = cluster.load
  const victim = deliveries.at(-1)!.node
  const keys = new Set(deliveries.filter(({ node }) => node === victim).map(({ key }) => key))
  return { cluster, victim, keys, startMs: cluster.now }
}

/** Checks the time until another node acknowledges a publish to one of the victim's partitions. */
async function assertFailover(
  { cluster, victim, keys, startMs }: Awaited<ReturnType<typeof withBacklog>>,
  [min, max]: Range,
): Promise<void> {
  const { acknowledged } = cluster.load
  const { atMs } = await cluster.until('the failover', () =>
    acknowledged.find(
      (one) => keys.has(one.key) && one.node !== victim && one.atMs > startMs + 2 * ROUND_TRIP_MS,
    ),
  )
  // A failed publish is retried at the next interval.
  assertWithin('the failover', atMs - startMs, [min, max + INTERVAL_MS])
}

/** Runs a planned change with slow handlers. Publishes through other nodes must go on, and nothing be redelivered. */
async function assertHandover(
  cluster: LoadedCluster,
  node: SimulatedNode,
  change: () => Promise<unknown>,
): Promise<void> {
  const { load, timeline } = cluster
  assert.ok(shardsOf(node).length > 0)
  load.isPlanned = true
  load.handlerMs = HANDLER_MS
  await cluster.buildBacklog()
  const startMs = cluster.now
  load.handlerMs = 1
  await change()
  // It waits for the handlers, and a drain begins at the next poll.
  assertWithin('leaving', cluster.now - startMs, [0, HANDLER_MS + 1_000 + HANDOVER[1]])
  await timeline.pass(2_000)
  const isOther = (one: { node: SimulatedNode; atMs: number }) =>
    one.node !== node && one.atMs >= startMs
  assert.deepEqual(
    load.failed.filter(isOther).map(({ id }) => id),
    [],
  )
  const waits = load.acknowledged.filter(isOther).map(({ sentMs, atMs }) => atMs - sentMs)
  assertWithin('the slowest publish', Math.max(...waits), HANDOVER)
  assert.equal(load.checker.redelivered, 0)
}

test('machine: a killed leader is replaced within five seconds', async () => {
  for (const phaseMs of [0, 330, 660]) {
    const fault = await withBacklog(phaseMs)
    fault.victim.kill()
    await assertFailover(fault, FAILOVER_OF_KILLED)
    await fault.cluster.finish()
  }
})

test("machine: a leader that vanishes with its NATS server and its disks is replaced after NATS's election", async () => {
  const fault = await withBacklog()
  const { cluster, victim } = fault
  victim.link.cutUntilMs = victim.network.cutUntilMs = Infinity
  victim.clock.pauseFor(Infinity)
  cluster.nats.elect(shardsOf(victim).map(String), ELECTION_MS)
  await assertFailover(fault, FAILOVER_WITH_ELECTION)
  victim.kill()
  await cluster.startAgain(victim, 'empty')
  await cluster.finish()
})

test('network: a leader that only its clients reach stops delivering with its lease, and is replaced', async () => {
  const fault = await withBacklog()
  const { cluster, victim, startMs } = fault
  const { load } = cluster
  const shards = shardsOf(victim)
  // Its backlog outlasts the lease.
  load.handlerMs = 1_900
  victim.link.cutUntilMs = victim.network.cutUntilMs = startMs + 45_000
  await assertFailover(fault, FAILOVER)
  load.handlerMs = 1
  await cluster.timeline.pass(startMs + 45_000 - cluster.now)
  const last = load.deliveries.findLast(({ node }) => node === victim)!
  assertWithin('its last delivery', last.atMs - startMs, [0, MANDATE_MS])
  const late = (one: Publish) => one.node === victim && one.sentMs >= startMs
  assert.equal(load.acknowledged.filter(late).length, 0)
  const first = load.failed.find(({ node }) => node === victim)!
  assertWithin('the wait of a publish', first.atMs - first.sentMs, [0, FORWARDED_REFUSAL[1]])
  await cluster.finish()
  assert.ok(shards.every((shard) => !victim.coordinator.leads(shard)))
})

for (const withNats of [false, true]) {
  test(`pause: a leader that is frozen ${withNats ? 'with' : 'without'} its NATS server is replaced, and delivers nothing stale`, async () => {
    const fault = await withBacklog()
    const { cluster, victim, startMs } = fault
    victim.clock.pauseFor(30_000)
    if (withNats) cluster.nats.elect(shardsOf(victim).map(String), ELECTION_MS)
    await assertFailover(fault, withNats ? FAILOVER_WITH_ELECTION : FAILOVER)
    await cluster.timeline.pass(startMs + 30_000 - cluster.now)
    await cluster.finish()
  })
}

test('restart: each nsqd hands its shards over, and each NATS server costs an election', async () => {
  const { cluster } = await withBacklog()
  const { load, timeline, nats } = cluster
  for (const node of cluster.nodes) {
    await assertHandover(cluster, node, () => timeline.wait(node.stop()))
    await cluster.startAgain(node, 'kept')
  }
  await timeline.pass(1_000)
  const startMs = cluster.now
  const failedCount = load.failed.length
  nats.elect([...nats.shards.byName.keys()], ELECTION_MS)
  const { atMs } = await cluster.until('publishes resume', () =>
    load.acknowledged.find((one) => one.atMs > startMs + 2 * ROUND_TRIP_MS),
  )
  assertWithin('resuming', atMs - startMs, AFTER_ELECTION)
  await cluster.finish()
  assert.deepEqual([load.failed.length, load.checker.redelivered], [failedCount, 0])
})

test('scale: a fourth node gets a shard after a minute, and two leave by a drain and by SIGTERM', async () => {
  const { cluster } = await withBacklog(0, 6)
  const { load, timeline } = cluster
  const [drained, stopped] = cluster.nodes as [SimulatedNode, SimulatedNode]
  const startMs = cluster.now
  load.isPlanned = true
  load.isPublishing = false
  const added = cluster.add(undefined, undefined, DEFAULT_FLAGS)
  await timeline.pass(55_000)
  load.isPublishing = true
  await cluster.until('a move', () => shardsOf(added).length > 0, 20)
  assertWithin('the first move', cluster.now - startMs, BALANCING)
  const leaving = [drained, stopped, added].filter((node) => shardsOf(node).length > 0)
  await assertHandover(cluster, leaving[0]!, async () => {
    leaving[0]!.broker.isDraining = true
    await cluster.until('the drain', () => shardsOf(leaving[0]!).length === 0)
    await timeline.wait(leaving[0]!.stop())
  })
  await assertHandover(cluster, leaving[1]!, () => timeline.wait(leaving[1]!.stop()))
  await cluster.finish()
})
