// The queues of the last sample, with their counts by state.

import { missedNodes, type NodeReport, partitionsOf, warningMessage } from '@tsq/admin'
import { deadTopicName, KEPT, recordTopicName } from '@tsq/broker'

import type { QueueRow, QueueSummaries } from '../queue-api.ts'
import type { ClusterState } from './cluster-state.ts'
import { QueueStats } from './queue-stats.ts'
import type { Sampler } from './sampler.ts'
import { nodeReports } from './warnings.ts'

type Sample = Pick<Sampler, 'state' | 'sampledAt' | 'nodes' | 'problems'>
type QueueName = Pick<QueueRow, 'topic' | 'channel'>

/** @param departed warnings about nodes that have left discovery. */
export function queueSummaries(sample: Sample, departed: readonly string[]): QueueSummaries {
  const reports = nodeReports(sample)
  const missed = missedNodes(reports.map(({ replication }) => replication))
  const gaps = [
    ...sample.problems.map(({ error }) => error),
    ...missed.map(({ node, message }) => `${node}: ${message}`),
    ...departed,
  ]
  const holds = holdsIn(reports)
  const rateWaits = rateWaitsIn(reports)
  const leaderless = new Set<string>()
  const queues = queueNames(sample).map(({ topic, channel }): QueueRow => {
    const partitions = partitionsOf(reports, topic)
    // Only its leader reports a partition's depth. A node that leads none has none of the jobs.
    const isLed = partitions.every(({ depth }) => depth !== null)
    if (!isLed) leaderless.add(`${topic} was not counted, because its leader has not answered`)
    const totals = totalsOf(sample.state, { topic, channel })
    const rateWait = totals.waiting > 0 ? rateWaits.get(`${topic}/${channel}`) : undefined
    return {
      ...totals,
      finished: keptIn(reports, recordTopicName(topic, channel)),
      dead: keptIn(reports, deadTopicName(topic, channel)) ?? 0,
      held_until: holds.get(`${topic}/${channel}`) ?? null,
      rate_limited_until: rateWait ?? null,
      complete: partitions.length > 0 ? isLed : gaps.length === 0,
    }
  })
  return { queues, sampled_at: sample.sampledAt, message: warningMessage([...gaps, ...leaderless]) }
}

/** Whether the channel is a queue's; without a channel, whether the topic has such a one. */
export function isQueue(
  { nodes }: Pick<Sample, 'nodes'>,
  topic: string,
  channel?: string,
): boolean {
  return nodes
    .flatMap(({ topics }) => topics.report?.topics.get(topic)?.channels ?? [])
    .some(({ name, isDeclared }) => isDeclared === true && name === (channel ?? name))
}

/** Marks a channel that is a queue's, so that its changes speak of jobs. */
export function withKind<
  T extends { readonly topic: string; readonly channel?: string | undefined },
>(sample: Pick<Sample, 'nodes'>, target: T): T & { readonly isQueue: boolean } {
  const { topic, channel } = target
  return { ...target, isQueue: channel !== undefined && isQueue(sample, topic, channel) }
}

/** Includes the last report of a node that no longer responds, so that its queues stay listed. */
function queueNames({ nodes }: Sample): QueueName[] {
  const names = new Map<string, QueueName>()
  for (const node of nodes) {
    for (const [topic, { channels }] of node.topics.report?.topics ?? []) {
      for (const { name: channel, isDeclared } of channels)
        if (isDeclared === true) names.set(`${topic} ${channel}`, { topic, channel })
    }
  }
  return [...names.keys()].toSorted().map((key) => names.get(key)!)
}

function totalsOf(
  state: ClusterState,
  { topic, channel }: QueueName,
): Omit<QueueRow, 'finished' | 'dead' | 'held_until' | 'rate_limited_until' | 'complete'> {
  const ofTopic = state.topics.get(topic)
  const stats = ofTopic?.channels.get(channel)?.shown ?? new QueueStats()
  return {
    topic,
    channel,
    // The topic itself has messages while it is paused.
    waiting: (ofTopic?.ownDepth ?? 0) + stats.depth,
    deferred: stats.deferred,
    in_flight: stats.inFlight,
    client_count: stats.clients,
    paused: stats.isPaused,
    topic_paused: ofTopic?.shown.isPaused === true,
  }
}

/** How many dead letters or records this topic keeps; null if no node has the topic. */
export function keptIn(reports: readonly NodeReport[], topic = ''): number | null {
  const kept = reports
    .flatMap(({ topics }) => topics.get(topic)?.channels ?? [])
    .filter(({ name }) => name === KEPT)
  return kept.length === 0 ? null : kept.reduce((sum, { pending }) => sum + pending, 0)
}

/** The end of the longest hold that any node reports, by `topic/channel`. */
function holdsIn(reports: readonly NodeReport[]): Map<string, number> {
  const ends = new Map<string, number>()
  for (const flow of reports.flatMap((report) => report.flow ?? [])) {
    for (const { channel, until } of flow.timed_pauses ?? []) {
      const name = `${flow.topic_name}/${channel}`
      ends.set(name, Math.max(ends.get(name) ?? 0, Date.parse(until)))
    }
  }
  return ends
}

/** When a used-up rate next allows a delivery, by `topic/channel`. Nodes with a share each may differ, and the first counts. */
function rateWaitsIn(reports: readonly NodeReport[]): Map<string, number> {
  const ends = new Map<string, number>()
  for (const flow of reports.flatMap((report) => report.flow ?? [])) {
    for (const { channel, until } of flow.rate_waits ?? []) {
      const name = `${flow.topic_name}/${channel}`
      ends.set(name, Math.min(ends.get(name) ?? Infinity, Date.parse(until)))
    }
  }
  return ends
}
