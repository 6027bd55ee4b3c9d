// How the responses of several nodes become one. nsqd uses this for `cluster=true`, and Admin for
// nodes that cannot ask each other.

import type { TypeOf } from './fields.ts'
import type { DISCARDED, KEY_BACKLOG } from './messages.ts'
import type { RECORDS } from './records.ts'
import type { StatsSnapshot } from './stats/index.ts'

type Records = TypeOf<typeof RECORDS>
type KeyBacklog = TypeOf<typeof KEY_BACKLOG>

/** Undefined if no node keeps records. */
export function totalRecords(
  responses: readonly { readonly records?: Records | undefined }[],
): Records | undefined {
  const all = responses.flatMap(({ records }) => records ?? [])
  if (all.length === 0) return undefined
  const oldest = Math.min(...all.map((one) => one.oldest ?? Infinity))
  return {
    count: all.reduce((sum, { count }) => sum + count, 0),
    oldest: oldest < Infinity ? oldest : undefined,
    missing_until: Math.max(...all.map((one) => one.missing_until ?? 0)) || undefined,
  }
}

/** The keys with the most messages waiting. */
export function totalKeys(
  responses: readonly { readonly keys: readonly KeyBacklog[] }[],
  limit: number,
): KeyBacklog[] {
  const totals = new Map<string | null, KeyBacklog>()
  for (const { key, waiting, in_flight: inFlight } of responses.flatMap(({ keys }) => keys)) {
    const sum = totals.get(key) ?? { waiting: 0, in_flight: 0 }
    totals.set(key, { key, waiting: sum.waiting + waiting, in_flight: sum.in_flight + inFlight })
  }
  return [...totals.values()].toSorted((a, b) => b.waiting - a.waiting).slice(0, limit)
}

/** Matches the entries of `setting_hashes` for the settings that give messages an order or ids. */
const ORDER_OR_IDS = /(?:^|\/)(?:order_by|dedupe_by|track_ids)=/

/**
 * Whether an unpartitioned topic has pending messages to which a setting gives an order or ids. Those
 * of schedules are not counted, because their log is in a shard already.
 *
 * @param responses of `/stats` for one topic.
 */
export function hasGuaranteedBacklog(responses: readonly Pick<StatsSnapshot, 'topics'>[]): boolean {
  const pending = responses
    .flatMap(({ topics }) => topics ?? [])
    .filter((topic) => topic.partitions === undefined && topic.only_scheduled !== true)
    .filter(
      ({ depth, channels }) =>
        depth || channels.some((one) => one.depth || one.in_flight_count || one.deferred_count),
    )
  return pending.some(({ setting_hashes: hashes }) => hashes?.some((one) => ORDER_OR_IDS.test(one)))
}

export { causesOf, describeDiscard, isLimitSetting, mergePreviews } from './previews.ts'

type QueueDiscards = TypeOf<typeof DISCARDED>['queue']

/** Adds up what the nodes would delete with a queue. Undefined if it is a queue on none of them. */
export function mergeQueueDiscards(bodies: readonly { queue?: QueueDiscards }[]): QueueDiscards {
  const all = bodies.flatMap(({ queue }) => queue ?? [])
  if (all.length === 0) return undefined
  return {
    dead_jobs: all.reduce((sum, one) => sum + one.dead_jobs, 0),
    records: all.reduce((sum, one) => sum + one.records, 0),
    schedules: [...new Set(all.flatMap(({ schedules }) => schedules))].toSorted(),
  }
}
