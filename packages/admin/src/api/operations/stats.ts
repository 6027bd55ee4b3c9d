import { sentenceOf } from '../../findings/finding.ts'
import { partitionFindings, resizeFindings } from '../../findings/topics.ts'
import { mergePartitions, partitionSummaries } from '../../stats/partitions.ts'
import { lowestLevel } from '../../responses/level.ts'
import { type ChannelSnapshot, statsIn, type TopicSnapshot } from '../../responses/stats/index.ts'
import type { Json } from '../../shapes.ts'
import { type Operation, sum } from '../operation.ts'
import { statsParams } from '../transport.ts'
import type { ChannelSummary, TopicSummary, TotalResult } from '../types.ts'

export async function stats(
  operation: Operation,
  topic?: string,
  channel?: string,
): Promise<TotalResult<{ topics: TopicSummary[] }> & { replicates?: true; hasLevels?: true }> {
  const addresses = await (topic === undefined ? operation.discover() : operation.topicNodes(topic))
  const params = { ...statsParams(topic), ...(channel === undefined ? {} : { channel }) }
  const read = await operation.read(addresses, '/stats', params, (json) => ({
    snapshots: statsIn(json).topics ?? [],
  }))
  const nodes = read.map(({ node, snapshots }) => ({ node, topics: snapshots.map(summaryOf) }))
  const topics = totalsOf(nodes.flatMap((node) => node.topics))
  if (topic !== undefined) operation.expectTarget(topics, topic, channel)
  const findings = [
    ...topics.flatMap(({ name, partitions = [] }) => partitionFindings(name, partitions)),
    ...resizeFindings(read.flatMap(({ snapshots }) => snapshots)),
  ]
  const replicates = operation.hasReplication || operation.transport.scope === 'cluster'
  const hasLevels = topic === undefined && (await haveLevels(operation, nodes))
  operation.warnings.push(...findings.map(sentenceOf))
  return {
    ...operation.result(nodes),
    topics,
    ...(topic === undefined && replicates && { replicates }),
    ...(hasLevels && { hasLevels }),
  }
}

/** A node with the setting `durability` reports the level of every topic. One without topics is asked. */
async function haveLevels(
  operation: Operation,
  nodes: readonly { node: string; topics: readonly TopicSummary[] }[],
): Promise<boolean> {
  if (nodes.some(({ topics }) => topics.some(({ durability }) => durability === undefined)))
    return false
  const empty = nodes.filter(({ topics }) => topics.length === 0).map(({ node }) => node)
  const features = await operation.features(empty)
  return empty.every((node) => features.get(node)?.includes('durability'))
}

/** Parses `/stats`. @throws {ShapeError} */
export function topicsIn(json: Json): TopicSummary[] {
  return (statsIn(json).topics ?? []).map(summaryOf)
}

/** One summary for each name, sorted. */
export function totalsOf(reports: readonly TopicSummary[]): TopicSummary[] {
  return groupByName(reports).map(mergeTopics)
}

export function summaryOf(topic: TopicSnapshot): TopicSummary {
  const partitions = partitionSummaries(topic)
  return {
    name: topic.topic_name,
    depth: topic.depth,
    messageCount: topic.message_count,
    messageBytes: topic.message_bytes,
    ...(topic.unmatched_count ? { unmatchedCount: topic.unmatched_count } : {}),
    paused: topic.paused,
    ...levelFields([topic.durability], topic.durability_gap),
    channels: topic.channels.map(channelOf),
    ...(partitions.length > 0 ? { partitions } : {}),
  }
}

function levelFields(
  levels: readonly (string | undefined)[],
  gap: string | undefined,
): Pick<TopicSummary, 'durability' | 'durabilityGap'> {
  const durability = lowestLevel(levels)
  return { ...(durability && { durability }), ...(gap !== undefined && { durabilityGap: gap }) }
}

/** The channels of `/stats` for one topic. */
export function channelsIn(json: Json): ChannelSummary[] {
  return topicsIn(json).flatMap(({ channels }) => channels)
}

export function unfinished(channels: readonly ChannelSummary[]): number {
  return sum(channels, 'depth') + sum(channels, 'inFlight') + sum(channels, 'deferred')
}

function channelOf(json: ChannelSnapshot): ChannelSummary {
  return {
    name: json.channel_name,
    depth: json.depth,
    inFlight: json.in_flight_count,
    deferred: json.deferred_count,
    consumers: json.client_count,
    messageCount: json.message_count,
    requeueCount: json.requeue_count,
    timeoutCount: json.timeout_count,
    expiredCount: json.expired_count ?? 0,
    deadCount: json.dead_count ?? 0,
    paused: json.paused,
  }
}

function mergeTopics(parts: readonly TopicSummary[]): TopicSummary {
  const partitions = mergePartitions(parts.flatMap((part) => part.partitions ?? []))
  const unmatchedCount = parts.reduce((total, part) => total + (part.unmatchedCount ?? 0), 0)
  return {
    name: parts[0]!.name,
    depth: sum(parts, 'depth'),
    messageCount: sum(parts, 'messageCount'),
    messageBytes: sum(parts, 'messageBytes'),
    ...(unmatchedCount > 0 && { unmatchedCount }),
    paused: parts.some(({ paused }) => paused),
    ...levelFields(
      parts.map(({ durability }) => durability),
      parts.find(({ durabilityGap }) => durabilityGap)?.durabilityGap,
    ),
    channels: groupByName(parts.flatMap(({ channels }) => channels)).map(mergeChannels),
    ...(partitions.length > 0 ? { partitions } : {}),
  }
}

function mergeChannels(parts: readonly ChannelSummary[]): ChannelSummary {
  return {
    name: parts[0]!.name,
    depth: sum(parts, 'depth'),
    inFlight: sum(parts, 'inFlight'),
    deferred: sum(parts, 'deferred'),
    consumers: sum(parts, 'consumers'),
    messageCount: sum(parts, 'messageCount'),
    requeueCount: sum(parts, 'requeueCount'),
    timeoutCount: sum(parts, 'timeoutCount'),
    expiredCount: sum(parts, 'expiredCount'),
    deadCount: sum(parts, 'deadCount'),
    paused: parts.some(({ paused }) => paused),
  }
}

function groupByName<T extends { readonly name: string }>(items: readonly T[]): T[][] {
  const groups = Map.groupBy(items, (item) => item.name)
  return [...groups.keys()].toSorted().map((name) => groups.get(name)!)
}
