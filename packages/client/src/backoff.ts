// How long to wait after failures: between reconnects, and in a consumer's back-off.

import { checkCall, expecting, plainMs, RULES, type TemporalDuration } from '@tsq/protocol/calls'

import { invalidArgument } from './api/constructors.ts'

const MULTIPLIER = expecting('multiplierMs', RULES.milliseconds, { isOptional: true })
const RANDOM = expecting('random', RULES.function, { isOptional: true })
const LIMIT_HINT = "the consumer's option maxBackoffMs limits the wait"

/**
 * Returns how many milliseconds a consumer backs off at a level (1, 2, 3 …).
 *
 * @category Consumer
 */
export type BackoffStrategy = (level: number) => number

/**
 * Returns a strategy that waits `multiplier × 2^level`: with 1 s, a level of 1 waits 2 s, then 4, 8
 * …
 *
 * @category Consumer
 */
export function exponentialBackoff(
  multiplierMs: number | TemporalDuration = 1_000,
): BackoffStrategy {
  checkCall(
    { name: 'exponentialBackoff', parameters: [MULTIPLIER], hint: LIMIT_HINT },
    arguments,
    invalidArgument,
  )
  const ms = plainMs('multiplierMs', multiplierMs, invalidArgument)
  return (level) => ms * 2 ** level
}

/**
 * Returns a strategy that waits a random time between 0 and `multiplier × 2^level`.
 *
 * @category Consumer
 */
export function fullJitterBackoff(
  multiplierMs: number | TemporalDuration = 1_000,
  random: () => number = Math.random,
): BackoffStrategy {
  checkCall(
    { name: 'fullJitterBackoff', parameters: [MULTIPLIER, RANDOM], hint: LIMIT_HINT },
    arguments,
    invalidArgument,
  )
  const ms = plainMs('multiplierMs', multiplierMs, invalidArgument)
  return (level) => random() * ms * 2 ** level
}

export interface ReconnectLimits {
  readonly reconnectMinMs: number
  readonly reconnectMaxMs: number
}

/**
 * The delay before connection attempt `attempt` (0 is the first after a disconnect): exponential
 * back-off with full jitter. It is never zero, so an nsqd that refuses connections is not retried
 * in a tight loop.
 */
export function reconnectDelayMs(
  attempt: number,
  limits: ReconnectLimits,
  random: () => number = Math.random,
): number {
  const span = Math.min(limits.reconnectMaxMs, limits.reconnectMinMs * 2 ** Math.min(attempt, 30))
  return limits.reconnectMinMs / 10 + random() * (span - limits.reconnectMinMs / 10)
}
