// Whether new settings keep less than the earlier ones, whatever is stored.

import type { ChannelName } from '@tsq/protocol'

import { recordLimitsOf } from './dead-limits.ts'
import type { ChannelValues, TopicValues } from './table.ts'
import { coversFilter } from './values/filter.ts'

/** The settings that discard stored messages, dead letters or records. */
export type Limit =
  | 'filter'
  | 'ttl'
  | 'max_depth'
  | 'retain_for'
  | 'retain_bytes'
  | 'max_dead'
  | 'keep_dead_for'
  | 'keep_finished'

export interface Tightening {
  /** Absent for history, and for the messages of a topic without channels. */
  readonly channel?: ChannelName
  readonly setting: Limit
}

export function tightenedOfTopic(before: TopicValues, after: TopicValues): Limit[] {
  if (before.retainForMs === 0) return []
  return namesOf({
    retain_for: after.retainForMs < before.retainForMs,
    retain_bytes: isLower(after.retainBytes, before.retainBytes),
  })
}

/** A first `keep_finished` is not among them, because it makes a channel keep more. */
export function tightenedOfChannel(before: ChannelValues, after: ChannelValues): Limit[] {
  const [records, nextRecords] = [recordLimitsOf(before), recordLimitsOf(after)]
  const keepsFewerRecords =
    nextRecords.maxDead < records.maxDead ||
    isLower(nextRecords.keepDeadForMs, records.keepDeadForMs)
  return namesOf({
    filter: !coversFilter(after.filter, before.filter),
    ttl: expiresSooner(before, after),
    max_depth: dropsSooner(before, after),
    max_dead: after.maxDead < before.maxDead,
    keep_dead_for: isLower(after.keepDeadForMs, before.keepDeadForMs),
    keep_finished: before.keepFinished !== 'off' && keepsFewerRecords,
  })
}

function namesOf(areTightened: Partial<Record<Limit, boolean>>): Limit[] {
  return (Object.keys(areTightened) as Limit[]).filter((name) => areTightened[name])
}

/** For limits of which 0 means unlimited. */
function isLower(limit: number, other: number): boolean {
  return (limit || Infinity) < (other || Infinity)
}

export function ttlOf({ ttl }: ChannelValues): number {
  return typeof ttl === 'number' ? ttl : Infinity
}

/** Any value but `off` also lets a message's own TTL apply. */
export function expiresSooner(before: ChannelValues, after: ChannelValues): boolean {
  if (after.ttl === 'off') return false
  const losesDeadLetters = before.whenExpired === 'dead_letter' && after.whenExpired === 'drop'
  return before.ttl === 'off' || ttlOf(after) < ttlOf(before) || losesDeadLetters
}

export function dropsSooner(before: ChannelValues, { whenFull, maxDepth }: ChannelValues): boolean {
  if (whenFull === 'refuse') return false
  const { messages, bytes } = before.maxDepth
  return before.whenFull === 'refuse' || maxDepth.messages < messages || maxDepth.bytes < bytes
}
