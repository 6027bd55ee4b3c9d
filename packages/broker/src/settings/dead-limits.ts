// `max_dead` and `keep_dead_for` are settings of the channel whose messages fail. They work as the
// `max_depth` and `ttl` of the channel that keeps its dead letters.
// See docs/dev/jobs.md#dead-letters-and-finished-records.

import type { ChannelValues } from './table.ts'
import { MAX_KEPT } from './values/keep-finished.ts'

export type DeadLimits = Pick<ChannelValues, 'maxDead' | 'keepDeadForMs' | 'droppedTo'> & {
  /** The channel's `alert_after`, if that is a duration. Only monitoring reads it. */
  readonly alertAfterMs?: number | undefined
}

export const NO_DEAD_LIMITS: DeadLimits = { maxDead: Infinity, keepDeadForMs: 0 }

/** The same limits for the topic with a channel's finished records. */
export function recordLimitsOf({ keepFinished, isDamaged }: ChannelValues): DeadLimits {
  const limits = isDamaged === true ? MAX_KEPT : keepFinished
  return limits === 'off' ? NO_DEAD_LIMITS : { maxDead: limits.count, keepDeadForMs: limits.forMs }
}

/** Adds limits to the settings of a `kept` channel, unless it has its own of the same kind. */
export function withDeadLimits(
  kept: ChannelValues,
  { maxDead, keepDeadForMs, droppedTo }: DeadLimits,
): ChannelValues {
  const { messages, bytes } = kept.maxDepth
  // A `max_depth` that refuses has no effect on dead letters.
  const limitsCount = kept.whenFull !== 'refuse' && Math.min(messages, bytes) < Infinity
  let values = kept
  if (maxDead < Infinity && !limitsCount)
    values = {
      ...values,
      maxDepth: { messages: maxDead, bytes: Infinity },
      whenFull: 'drop_oldest',
    }
  if (keepDeadForMs > 0 && typeof kept.ttl !== 'number') values = { ...values, ttl: keepDeadForMs }
  if (droppedTo !== undefined && kept.keepFinished === 'off') values = { ...values, droppedTo }
  return values
}
