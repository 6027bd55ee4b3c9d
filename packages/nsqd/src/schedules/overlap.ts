// A schedule with an `id` publishes nothing while a message with that id is pending. The log's index of
// pending ids decides that, so it needs no state of its own to outlast a restart or a failover.

import { idStateIn, IntentReader, type TopicPart } from '@tsq/broker'
import { type Coordinator, SCHEDULES_SHARD, settingsOf, undrainedPartitions } from '@tsq/cluster'
import type { Run, ScheduleEntry } from '@tsq/cluster/catalog'
import { HEADERS_LENGTH_BYTES, type TopicName } from '@tsq/protocol'

import type { ScheduledMessage } from './definition.ts'
import { MAX_REQUESTS } from './limits.ts'

const ID_HEADER = new IntentReader('id')

/** The message's `##id` in canonical form, with one character for each byte. */
export function idOf({ bytes, bodyStart }: ScheduledMessage): string | undefined {
  if (bodyStart === 0) return undefined
  return ID_HEADER.read(bytes, HEADERS_LENGTH_BYTES, bodyStart, bytes.length)?.id
}

/** @throws if the log's ids are unknown. */
export function isPendingIn(part: TopicPart, id: string): boolean {
  return idStateIn(part, Buffer.from(id, 'latin1'))?.isPending === true
}

/**
 * Asks the leaders of the other shards that can have the id. Any partition can if messages are placed by
 * their key, or if the partitions have changed. The shard of the schedules has the runs from before the
 * topic was partitioned.
 *
 * @param shard that of the partition which takes the message.
 * @throws if a leader does not respond, so that the answer is unknown.
 */
export async function isPendingElsewhere(
  { catalog, idRequests, routing }: Coordinator,
  topic: TopicName,
  id: string,
  shard: number,
): Promise<boolean> {
  const entry = catalog.get(topic)
  if (entry?.layout === undefined) return false
  const { generation, formerCounts = {} } = entry.layout
  const { order_by: orderBy = 'off' } = settingsOf(entry)
  const asksAll = orderBy !== 'off' || Object.keys(formerCounts).length > 0
  const possible = undrainedPartitions(entry.layout)
    .filter(({ movedAt }) => asksAll || movedAt !== undefined)
    .map((one) => one.shard)
  const shards = [...new Set([SCHEDULES_SHARD, ...possible])].filter((one) => one !== shard)
  if (!routing.tracksIds(topic) || shards.length === 0) return false
  const wanted = { id, token: undefined, shard, replaces: false }
  const locked = await idRequests.lock({ topic, generation }, shards, [wanted])
  locked.unlock()
  return locked.found[0]!.some(({ isPending }) => isPending)
}

/** Records that a run is left out, because its id is pending. */
export function skipOverlap(entry: ScheduleEntry, { dueMs, isManual }: Run, nowMs: number): void {
  if (isManual) {
    entry.requests = entry.requests.slice(1)
    entry.refusedRequests = [...(entry.refusedRequests ?? []), dueMs].slice(-MAX_REQUESTS)
  } else {
    entry.overlaps = [(entry.overlaps?.[0] ?? 0) + 1, dueMs]
    entry.afterMs = Math.max(entry.afterMs, dueMs)
    entry.activeMs = nowMs
  }
}
