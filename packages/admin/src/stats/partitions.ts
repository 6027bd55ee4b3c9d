// The partitions of a topic, put together from what each nsqd reports in `/stats`.

import type { PartitionSummary } from '../api/types.ts'
import type { TopicSnapshot } from '../responses/stats/index.ts'

/** Empty unless the topic is partitioned. */
export function partitionSummaries({
  partitions = [],
}: Pick<TopicSnapshot, 'partitions'>): PartitionSummary[] {
  return partitions.map((one) => {
    const { last_known_depth: depth, last_known_age_ms: ageMs = 0, channels = [] } = one
    return {
      ...(depth !== undefined && { lastKnown: { depth, ageMs } }),
      partition: one.partition,
      ...(one.retired === true && { retired: true }),
      leader: one.leader || null,
      depth: one.depth ?? null,
      oldestMs: one.oldest_ms ?? null,
      channels: channels.map((channel) => ({
        name: channel.channel_name,
        depth: channel.depth,
        consumers: channel.client_count,
      })),
    }
  })
}

function weight({ depth, leader, lastKnown }: PartitionSummary): number {
  // Below 1, and higher for a more recent report.
  const recency = lastKnown === undefined ? 0 : 1 / (2 + lastKnown.ageMs)
  return Number(depth !== null) + Number(leader !== null) + recency
}

/** Prefers what each partition's leader reports. */
export function mergePartitions(reports: readonly PartitionSummary[]): PartitionSummary[] {
  const best = new Map<number, PartitionSummary>()
  for (const report of reports.toSorted((a, b) => weight(a) - weight(b))) {
    best.set(report.partition, report)
  }
  return [...best.values()].toSorted((a, b) => a.partition - b.partition)
}

/** A change reaches all partitions through any node, but only their leaders can count what it affects. */
export function countWarnings(reports: readonly PartitionSummary[]): string[] {
  const all = mergePartitions(reports)
  const counted = all.filter(({ depth }) => depth !== null).length
  if (counted === all.length) return []
  return [
    `the counts cover only ${counted} of ${all.length} partitions, whose leaders were asked; a change applies to all of them`,
  ]
}
