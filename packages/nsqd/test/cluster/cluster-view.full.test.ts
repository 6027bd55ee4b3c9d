import assert from 'node:assert/strict'
import { test } from 'node:test'

import { doAll } from '@tsq/broker'
import { Metrics } from '@tsq/daemon'

import { partitionSnapshots, staleDepths } from '../../src/stats/cluster-view.ts'
import { Lags } from '../../src/stats/lag.ts'
import { partitionMetrics } from '../../src/stats/metrics/partition-metrics.ts'
import { TopicMetrics } from '../../src/stats/metrics/topic-metrics.ts'
import { type StatsSource, statsSnapshot } from '../../src/stats/snapshot.ts'
import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'
import { CHANNEL, clusterWith, leaderOf, publishTo } from './support.ts'

async function withBacklog(partitions: number) {
  const cluster = await clusterWith({ partitions }, {}, false)
  for (let id = 0; id < 30; id++) await publishTo(cluster, cluster.listening[0]!, { id, key: id })
  await cluster.timeline.pass(1_500)
  return cluster
}

/** The channel's depth over all nodes: the live part and the stale one. */
function depths({ listening }: SimulatedCluster) {
  const sum = { live: 0, stale: 0 }
  for (const { broker, coordinator } of listening) {
    const topic = broker.find(TOPIC)!
    sum.live += topic.channels.get(CHANNEL)!.stats().depth
    sum.stale += staleDepths(coordinator, topic)?.channels.get(CHANNEL) ?? 0
  }
  return sum
}

const partitionsAt = ({ broker, coordinator, clock }: SimulatedNode) =>
  partitionSnapshots(coordinator, broker.find(TOPIC)!, new Lags(clock))!

for (const dead of [0, 1, 2]) {
  test(`the backlog of dead node ${dead} is counted once, as stale, until it has a leader`, async () => {
    const cluster = await withBacklog(3)
    assert.deepEqual(depths(cluster), { live: 30, stale: 0 })
    cluster.listening[dead]!.kill()
    const { live } = depths(cluster)
    assert.ok(live < 30)
    const { timeline, listening } = cluster
    const killedMs = timeline.now
    const isMissed = () =>
      listening.every(({ coordinator }) => coordinator.peers.others.length === 1)
    assert.ok(await timeline.until(isMissed, 3_500, 10))
    assert.deepEqual(depths(cluster), { live, stale: 30 - live })
    for (const node of cluster.listening) {
      const [stale, ...more] = partitionsAt(node).filter((one) => one.stale)
      assert.deepEqual([stale!.leader, stale!.last_known_depth, more], [null, 30 - live, []])
      const ageAtKillMs = stale!.last_known_age_ms! - (timeline.now - killedMs)
      assert.ok(ageAtKillMs >= -100 && ageAtKillMs < 1_500)
    }
    await cluster.timeline.pass(15_000)
    assert.deepEqual(depths(cluster), { live: 30, stale: 0 })
  })
}

test('the backlog is counted once without a quorum, and without any connection to NATS', async () => {
  const cluster = await withBacklog(3)
  const { listening, nats, timeline } = cluster
  nats.noQuorumUntilMs = Infinity
  for (const { coordinator } of listening)
    coordinator.shards.led.forEach((led) => led.end('no quorum'))
  await timeline.pass(10_000)
  assert.deepEqual(depths(cluster), { live: 0, stale: 30 })
  for (const { link } of listening) link.cutUntilMs = Infinity
  await timeline.pass(10_000)
  assert.deepEqual(depths(cluster), { live: 0, stale: 30 })
})

test('a node that has received no report shows the backlog as unknown, and counts nothing', async () => {
  const cluster = await withBacklog(1)
  leaderOf(cluster)!.kill()
  const late = cluster.add()
  await cluster.timeline.pass(3_500)
  assert.deepEqual(partitionsAt(late), [{ partition: 0, shard: 0, leader: null, stale: true }])
  assert.deepEqual(depths(cluster), { live: 0, stale: 30 })
})

test('/stats and the metrics include the last known backlog, and mark it', async () => {
  const cluster = await withBacklog(1)
  leaderOf(cluster)!.kill()
  await cluster.timeline.pass(3_500)
  const filter = { topic: TOPIC, channel: undefined, includeClients: false, includeMemory: false }
  const channels = []
  let text = ''
  for (const { broker, clock, coordinator, replication } of cluster.listening) {
    const lags = new Lags(clock)
    const source: Partial<StatsSource> = {
      broker,
      topics: broker.list(),
      percentiles: [],
      lags,
      replication,
    }
    const [topic] = statsSnapshot(source as StatsSource, filter).topics!
    channels.push(
      topic!.channels.map(({ depth, stale_depth: stale }) => `${depth}/${stale}`).join(),
    )
    const metrics = new Metrics()
    const options = { limit: 10, hasLatencies: false, lags }
    const topics = new TopicMetrics(metrics, {
      ...options,
      staleOf: (one) => staleDepths(coordinator, one),
    })
    partitionMetrics(metrics, { broker, replication, lags })
    doAll(topics.refresh(broker.list()))
    text += [...metrics.lines()].join('')
  }
  const values = (name: string) =>
    Array.from(text.matchAll(new RegExp(`^${name}\\{.*\\} (.*)$`, 'gm')), ([, value]) =>
      Number(value),
    )
  assert.deepEqual(channels.toSorted(), ['0/undefined', '30/30'])
  assert.deepEqual(
    values('nsqd_channel_depth').toSorted((a, b) => a - b),
    [0, 30],
  )
  assert.deepEqual(values('nsqd_partition_depth'), [30])
  assert.deepEqual(values('nsqd_partition_leader'), [0, 0])
  assert.deepEqual(
    values('nsqd_partition_depth_stale_seconds').map((seconds) => seconds > 3),
    [true, true],
  )
})
