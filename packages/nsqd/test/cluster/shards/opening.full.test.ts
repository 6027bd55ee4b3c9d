// A new leader serves the partitions that it has opened, while it opens the others.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type Steps, ShardTopics, StoredLog } from '@tsq/broker'
import type { ShardLeader } from '@tsq/cluster/testing'
import { SEED } from '@tsq/testing'

import { partitionSnapshots, staleDepths } from '../../../src/stats/cluster-view.ts'
import { Lags } from '../../../src/stats/lag.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { runScenario } from '../simulation/scenario.ts'
import { addIdleTopics, slowOpenings, workOf } from '../simulation/slow-openings.ts'
import { CHANNEL, clusterWith, idsOf, leaderOf, publishTo, subscribe } from '../support.ts'

/** It comes first in the order of a takeover, and {@link TOPIC} last. */
const LARGE = 'idle-0'

/** Shard 0 has the one partition of {@link TOPIC}, with one message, and those of two other topics. */
async function setUp(): Promise<SimulatedCluster> {
  const cluster = await clusterWith({ partitions: 1 }, { replicateStandby: true })
  await addIdleTopics(cluster, 2)
  assert.ok(await publishTo(cluster, cluster.nodes[0]!, { id: 0, key: 0 }))
  await cluster.timeline.pass(3_000)
  return cluster
}

const ledBy = (node: SimulatedNode): ShardLeader => node.coordinator.shards.led.get(0)!

/** Keeps the leaders of shard 0 busy with {@link LARGE}, as the ids of a large backlog do, until it is disposed of. */
function withBacklog(cluster: SimulatedCluster): Disposable & { end(): void } {
  const open = Reflect.get(ShardTopics.prototype, 'open')
  const works = new WeakMap<SimulatedNode, (ms: number) => void>()
  const backlog = { isRead: false }
  ShardTopics.prototype.open = function* (folders, ids): Steps<void> {
    const node = cluster.nodes.find(({ broker }) => broker.clock === this.clock)!
    if (!works.has(node)) works.set(node, workOf(node))
    const steps = open.call(this, folders, ids)
    // The log exists after this step, and lacks its ids.
    steps.next()
    while (!backlog.isRead && folders[0]!.name === LARGE && this.leadership === ledBy(node)) {
      works.get(node)!(10)
      yield
    }
    yield* steps
  }
  const end = (): void => {
    backlog.isRead = true
    ShardTopics.prototype.open = open
  }
  return { end, [Symbol.dispose]: end }
}

const TAKEOVERS: Record<string, (cluster: SimulatedCluster) => void> = {
  handover: (cluster) => void leaderOf(cluster)!.stop(),
  failover: (cluster) => leaderOf(cluster)!.kill(),
  'full restart'(cluster) {
    const { nodes } = cluster
    for (const node of nodes) node.kill()
    for (const node of nodes) cluster.restart(node)
  },
}

/** Returns once shard 0 has a new leader that is opening it. */
async function takeOver(cluster: SimulatedCluster, kind = 'failover') {
  TAKEOVERS[kind]!(cluster)
  const find = () =>
    cluster.listening.find(({ coordinator }) => coordinator.shards.led.get(0)?.isOpening)
  assert.ok(await cluster.timeline.until(() => find() !== undefined, 15_000))
  await cluster.timeline.pass(500)
  const leader = find()!
  return { leader, other: cluster.listening.find((one) => one !== leader && !one.isStopping)! }
}

/** Publishes so many messages that every partition gets some. Returns how many are acknowledged. */
function publishToLarge(node: SimulatedNode, from: number): () => number {
  let count = 0
  const connection = node.connect({ onOk: () => (count += 1), onClosed: () => undefined })
  for (let id = from; id < from + 60; id++)
    connection.send(`PUB ${LARGE}\n`, JSON.stringify({ id, key: id - from }))
  return () => count
}

for (const kind of Object.keys(TAKEOVERS)) {
  test(`after a ${kind}, a topic takes publishes, deduplicates and delivers while another is being opened`, async () => {
    const cluster = await setUp()
    using _ = withBacklog(cluster)
    const { leader, other } = await takeOver(cluster, kind)
    assert.equal(ledBy(leader).find(TOPIC), undefined)
    for (const id of [0, 1]) assert.ok(await publishTo(cluster, other, { id, key: 0 }))
    const deliveries = subscribe({ listening: [other] }, ({ respond }) => respond('FIN'))
    await cluster.timeline.pass(2_000)
    assert.deepEqual(idsOf(deliveries), [0, 1])
    assert.deepEqual(
      ledBy(leader).servedParts.map(({ name }) => name),
      [TOPIC],
    )
    assert.deepEqual(cluster.history.violations, [])
  })
}

for (const where of ['leader', 'other'] as const) {
  test(`a consumer at the ${where} node has its topic opened`, async () => {
    const cluster = await setUp()
    using _ = withBacklog(cluster)
    const nodes = await takeOver(cluster)
    await cluster.timeline.pass(1_000)
    const deliveries = subscribe({ listening: [nodes[where]] })
    await cluster.timeline.pass(300)
    assert.deepEqual(idsOf(deliveries), [0])
  })
}

test('a topic with a consumer is the first of its shard, and the others follow unasked', async () => {
  const cluster = await setUp()
  const opened = slowOpenings(cluster, 50)
  subscribe(cluster)
  const count = leaderOf(cluster)!.coordinator.shards.led.size * 2 + 1
  leaderOf(cluster)!.kill()
  const isOpening = () =>
    leaderOf(cluster) !== undefined && ledBy(leaderOf(cluster)!).servedParts.length > 0
  assert.ok(await cluster.timeline.until(isOpening, 10_000, 10))
  assert.equal(ledBy(leaderOf(cluster)!).servedParts[0]!.name, TOPIC)
  await cluster.timeline.pass(3_000)
  assert.equal(opened.length, count)
})

test('publishes overtake those that wait for a large topic, which then all succeed', async () => {
  const cluster = await setUp()
  using backlog = withBacklog(cluster)
  const { other } = await takeOver(cluster)
  const counts = [publishToLarge(other, 0)]
  assert.ok(await publishTo(cluster, other, { id: 1, key: 0 }))
  counts.push(publishToLarge(other, 60))
  assert.ok(await publishTo(cluster, other, { id: 2, key: 0 }))
  assert.ok(counts.every((count) => count() < 60))
  backlog.end()
  await cluster.timeline.pass(1_000)
  assert.deepEqual(
    counts.map((count) => count()),
    [60, 60],
  )
  assert.deepEqual([depthOf(cluster, LARGE), depthOf(cluster, TOPIC)], [120, 3])
})

/** As the sum of the nodes' `/stats`. */
function depthOf({ listening }: SimulatedCluster, name: string): number {
  let depth = 0
  for (const { broker, coordinator } of listening) {
    const topic = broker.find(name)!
    depth += topic.channels.get(CHANNEL)!.stats().depth
    depth += staleDepths(coordinator, topic)?.channels.get(CHANNEL) ?? 0
  }
  return depth
}

test('a partition that is not open counts as unknown, and neither as absent nor twice', async () => {
  const cluster = await setUp()
  using _ = withBacklog(cluster)
  const { leader } = await takeOver(cluster)
  const isSearched = (topic?: string) =>
    leader.replication.holdingsOf(topic).shards.some(([shard]) => shard === 0)
  for (const { broker, clock, coordinator } of cluster.listening) {
    assert.equal(coordinator.peers.leaderOf(0)!.isServing, false)
    const [partition] = partitionSnapshots(coordinator, broker.find(TOPIC)!, new Lags(clock))!
    assert.deepEqual([partition!.stale, partition!.last_known_depth], [true, 1])
  }
  assert.equal(depthOf(cluster, TOPIC), 1)
  assert.deepEqual([TOPIC, LARGE, undefined].map(isSearched), [false, false, false])
  await cluster.timeline.pass(150)
  assert.deepEqual([TOPIC, LARGE, undefined].map(isSearched), [true, false, false])
  for (const { broker, clock, coordinator } of cluster.listening) {
    const [partition] = partitionSnapshots(coordinator, broker.find(TOPIC)!, new Lags(clock))!
    assert.equal(partition!.leader, leader.name)
  }
  assert.equal(depthOf(cluster, TOPIC), 1)
})

test('emptying a channel opens its partition, and it and a deletion are confirmed then', async () => {
  const cluster = await setUp()
  using _ = withBacklog(cluster)
  const { leader, other } = await takeOver(cluster)
  await cluster.change({ kind: 'empty', channel: CHANNEL }, TOPIC, other)
  assert.equal(ledBy(leader).find(TOPIC)!.channels.get(CHANNEL)!.depth.stats().depth, 0)
  await cluster.change({ kind: 'delete' }, TOPIC, other)
})

test('a term that ends early leaves the messages of unopened logs in its copy, and has closed gapless subscribers', async () => {
  const cluster = await setUp()
  let closedCount = 0
  for (const node of cluster.nodes)
    node.connect({ onClosed: () => (closedCount += 1) }).send(`SUB ${LARGE} e#ephemeral gapless\n`)
  await cluster.timeline.pass(100)
  using _ = withBacklog(cluster)
  const { leader } = await takeOver(cluster)
  assert.equal(closedCount, 3)
  const led = ledBy(leader)
  assert.equal(led.find(TOPIC), undefined)
  led.end('its stream was replaced')
  const log = StoredLog.allIn(leader.files, led.localCopy.folder).find(
    ({ name }) => name === TOPIC,
  )!
  const messages = [...log.messages(0)].filter((one) => one !== undefined)
  assert.deepEqual([log.channels, messages.length], [[CHANNEL], 1])
})

for (const end of ['kill', 'stop'] as const) {
  test(`a term that never opens some logs keeps them in the stream, and then ends by a ${end}`, async () => {
    const cluster = await setUp()
    publishToLarge(cluster.nodes[0]!, 0)
    await cluster.timeline.pass(1_000)
    using backlog = withBacklog(cluster)
    const { leader, other } = await takeOver(cluster)
    for (let id = 1; id < 10; id++)
      await publishTo(cluster, other, { id, key: 0, padding: 'x'.repeat(500) })
    // Longer than a round of compaction.
    await cluster.timeline.pass(12_000)
    await cluster.timeline.wait(Promise.resolve(leader[end]()))
    backlog.end()
    await cluster.timeline.pass(8_000)
    assert.equal(ledBy(other).servedParts.length, 3)
    assert.deepEqual([depthOf(cluster, LARGE), depthOf(cluster, TOPIC)], [60, 10])
    assert.deepEqual(cluster.history.violations, [])
  })
}

test('the guarantees hold through faults while takeovers are slow', async () => {
  const { violations } = await runScenario(SEED, ['kill', 'stall', 'cut'], true)
  assert.deepEqual(violations, [])
})
