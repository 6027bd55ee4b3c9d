// Converts the last sample to API responses.

import { gossipFindings, partitionsOf, replicationFindings, suspicionsOf } from '@tsq/admin'
import { deadTopicName } from '@tsq/broker'
import { type DepthTrend, drainMs } from '@tsq/daemon'

import type {
  Lag,
  NodeSummaries,
  Overview,
  Rates,
  QueueSummary,
  TopicDetail,
  TopicSummaries,
  TopicSummary,
} from '../api.ts'
import type { QueueStats } from './queue-stats.ts'
import { keptIn } from './queues.ts'
import type { Sampler } from './sampler.ts'
import { TopicState } from './cluster-state.ts'
import { nodeReports, warnings, warningsOf } from './warnings.ts'

const TOP_TOPICS = 10

export function topicSummaries(sampler: Sampler): TopicSummaries {
  const { state, sampledAt } = sampler
  // Topics without a node at the moment are listed too.
  const names = new Set([...state.topics.keys(), ...sampler.registeredTopics])
  const topics = [...names]
    .toSorted()
    .map((name) => topicSummary(state.topics.get(name) ?? new TopicState(name)))
  return { topics, sampled_at: sampledAt, message: messageOf(sampler) }
}

export function overview(sampler: Sampler): Overview {
  const { state, sampledAt, problems } = sampler
  const { totals } = state
  const topics = [...state.topics.values()]
  const top = topics.toSorted(
    (a, b) => b.shown.depth - a.shown.depth || b.shown.publish - a.shown.publish,
  )
  return {
    depth: totals.depth,
    in_flight_count: totals.inFlight,
    deferred_count: totals.deferred,
    message_count: totals.messages,
    topic_count: new Set([...state.topics.keys(), ...sampler.registeredTopics]).size,
    channel_count: totals.channels,
    client_count: totals.clients,
    node_count: sampler.nodes.length,
    rates: ratesOf(totals),
    top_topics: top.slice(0, TOP_TOPICS).map(topicSummary),
    problems,
    warnings: warnings(sampler),
    sampled_at: sampledAt,
    message: messageOf(sampler),
  }
}

function topicSummary(topic: TopicState): TopicSummary {
  return {
    topic: topic.name,
    ...queueSummary(topic.shown, topic.fullest.trend),
    channel_count: topic.shown.channels,
    replicated_node_count: topic.shown.replicatedNodes,
    ...(topic.shown.durability !== undefined && { durability: topic.shown.durability }),
    has_durability_gap: topic.shown.hasDurabilityGap,
    spark: topic.spark.values,
  }
}

function queueSummary(shown: QueueStats, trend: DepthTrend): QueueSummary {
  return {
    depth: shown.depth,
    backend_depth: shown.backendDepth,
    in_flight_count: shown.inFlight,
    deferred_count: shown.deferred,
    message_count: shown.messages,
    client_count: shown.clients,
    node_count: shown.nodes,
    paused: shown.isPaused,
    lag: lagOf(shown, trend),
    rates: ratesOf(shown),
  }
}

const NO_LAG: Lag = { oldest_ms: 0, depth_per_second: 0, drains_in_ms: 0 }

function lagOf({ depth, oldestMs }: QueueStats, { perSecond }: DepthTrend): Lag {
  if (depth === 0) return NO_LAG
  const drain = drainMs(depth, perSecond)
  return {
    oldest_ms: oldestMs < 0 ? null : oldestMs,
    depth_per_second: perSecond === undefined ? null : rounded(perSecond),
    drains_in_ms: drain === undefined || drain === Infinity ? null : Math.round(drain),
  }
}

/** Undefined if no node had the topic at the last sample. */
export function topicDetail(
  sampler: Pick<Sampler, 'state' | 'sampledAt' | 'nodes' | 'problems'>,
  name: string,
): TopicDetail | undefined {
  const { state, sampledAt } = sampler
  const topic = state.topics.get(name)
  if (topic === undefined) return undefined
  const channels = [...topic.channels.values()]
  const reports = nodeReports(sampler)
  return {
    topic: topicSummary(topic),
    channels: channels.map((channel) => ({
      channel: channel.name,
      dead: keptIn(reports, deadTopicName(name, channel.name)) ?? 0,
      ...queueSummary(channel.shown, channel.trend),
    })),
    partitions: partitionsOf(reports, name).map(
      ({ partition, retired, leader, depth, oldestMs, lastKnown }) => ({
        partition,
        ...(retired && { retired }),
        leader,
        depth,
        oldest_ms: oldestMs,
        ...(lastKnown && { last_known: { depth: lastKnown.depth, age_ms: lastKnown.ageMs } }),
      }),
    ),
    sampled_at: sampledAt,
  }
}

export function nodeSummaries(sampler: Sampler): NodeSummaries {
  const { nodes, problems, sampledAt } = sampler
  const silent = new Map(
    problems.filter(({ kind }) => kind === 'nsqd').map((problem) => [problem.node, problem]),
  )
  const reports = nodeReports(sampler)
  // Nodes that never responded are known only from their error.
  const addresses = new Set([...nodes.map(({ address }) => address), ...silent.keys()])
  return {
    nodes: [...addresses].map((node) => {
      const topics = nodes.find(({ address }) => address === node)?.topics
      const { node: vitals, start_time: startTime } = topics?.report ?? {}
      const { replication, gossip } = reports.find(({ address }) => address === node) ?? {}
      return {
        node,
        silent_since: silent.get(node)?.since ?? null,
        error: silent.get(node)?.error ?? '',
        up_ms: vitals?.up_ms ?? (startTime ? Math.max(0, sampledAt - startTime * 1_000) : null),
        memory_bytes: topics?.memoryBytes ?? null,
        disk_bytes: vitals?.disk_bytes ?? null,
        disk_free_bytes: vitals?.disk_free_bytes ?? null,
        disk_size_bytes: vitals?.disk_size_bytes ?? null,
        replication: replication ? { ...replication, home: replication.home ?? '' } : null,
        gossip: gossip
          ? {
              incarnation: gossip.incarnation,
              member_count: gossip.member_count,
              doubted_by: suspicionsOf(reports, node),
            }
          : null,
      }
    }),
    warnings: warningsOf([...replicationFindings(reports), ...gossipFindings(reports)]),
    sampled_at: sampledAt,
  }
}

function ratesOf({ publish, deliver, finish, requeue, timeout }: QueueStats): Rates {
  return {
    publish: rounded(publish),
    deliver: rounded(deliver),
    finish: rounded(finish),
    requeue: rounded(requeue),
    timeout: rounded(timeout),
  }
}

function rounded(rate: number): number {
  return Math.round(rate * 100) / 100
}

function messageOf({ problems, sampledAt }: Sampler): string {
  if (sampledAt === 0) return 'WARNING: the cluster has not been sampled yet'
  return problems.length === 0 ? '' : `WARNING: ${problems.map(({ error }) => error).join('\n')}`
}
