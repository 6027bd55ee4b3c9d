// How a retired partition leaves the layout, and comes back. These only edit a layout.

import { allPartitions, type Layout, type Partition } from '../catalog/entry.ts'

export function retiredIn(layout: Layout, shard: number): Partition | undefined {
  return layout.retired?.find((one) => one.shard === shard)
}

export function withDrained(layout: Layout, shard: number, isDrained: true | undefined): Layout {
  const retired = layout.retired!.map((one) => (one.shard === shard ? { ...one, isDrained } : one))
  return { ...layout, retired }
}

export function withRetired(layout: Layout, partition: Partition): Layout {
  return { ...layout, retired: [...(layout.retired ?? []), partition] }
}

/**
 * The later partitions get lower numbers, by which the former counts no longer find them. They are
 * then probed for every id, as moved logs are. Undefined while that would cost probes.
 */
export function withoutRetired(layout: Layout, shard: number): Layout | undefined {
  const { partitions, formerCounts = {} } = layout
  const all = allPartitions(layout)
  const number = all.findIndex((one) => one.shard === shard)
  const renumbered = all.slice(number + 1, Math.max(0, ...Object.keys(formerCounts).map(Number)))
  if (renumbered.some(({ isDrained, movedAt }) => !isDrained && movedAt === undefined))
    return undefined
  const movedAt = Math.max(...Object.values(formerCounts))
  const retired = layout
    .retired!.filter((one) => one.shard !== shard)
    .map((one) => (renumbered.includes(one) ? { ...one, movedAt: one.movedAt ?? movedAt } : one))
  if (retired.length > 0 || partitions.length > 1) return { ...layout, retired }
  return { ...layout, retired: undefined, formerCounts: undefined, hadSplitNumbers: undefined }
}
