// Reads the delay of a job or a hold.

import { ArgumentError } from '@tsq/client'
import { MAX_TIMER_MS } from '@tsq/daemon'
import { parseDuration } from '@tsq/protocol'
import { plainMs, plainTime, warnOnce } from '@tsq/protocol/calls'

import type { Delay, Duration } from '../types.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** A number this close to the current Unix time is taken for a timestamp. As a delay it is over 40 years. */
const TIMESTAMP_RANGE_MS = 3_650 * DAY_MS
/** The dates of HTTP (RFC 9110, section 5.6.7): the usual form and RFC 850's, and that of `asctime`. */
const HTTP_DATE = /^[A-Z][a-z]+, \d\d?[ -][A-Z][a-z]{2}[ -]\d{2,4} \d\d:\d\d:\d\d GMT$/
const ASCTIME_DATE = /^[A-Z][a-z]{2} [A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4}$/

/** Converts a value of `Temporal`, after which only a `Date` is a due time. @throws {ArgumentError} */
export function plainDelay<T>(delay: T): ReturnType<typeof plainTime<T>> {
  return plainTime('delay', delay, (text) => new ArgumentError('ERR_DELAY', text))
}

/**
 * Converts a delay or a due time to whole milliseconds from now. A time in the past gives 0.
 *
 * @throws {ArgumentError}
 */
export function delayMsOf(given: Delay, nowMs: number): number {
  const delay = plainDelay(given)
  if (typeof delay === 'number' && isTimestamp(delay, nowMs)) refuseTimestamp(delay, 'ms')
  // Such a Date is in 1970, so the job would run at once. Such a number may be a delay of three weeks.
  if (delay instanceof Date && isUnixSeconds(delay.getTime(), nowMs))
    refuseTimestamp(delay.getTime(), 'seconds * 1000')
  if (isUnixSeconds(delay, nowMs))
    warnOnce(
      'delay',
      'a delay looks like a Unix time in seconds, but is read as milliseconds; write new Date(seconds * 1000)',
    )
  let ms = typeof delay === 'string' ? parseDuration(delay) : delay
  if (ms instanceof Date) ms = ms.getTime() - nowMs
  if (typeof ms === 'number' && Number.isSafeInteger(Math.ceil(ms)))
    return Math.max(Math.ceil(ms), 0)
  if (typeof delay === 'string' && /^\d+$/.test(delay))
    refuseDelay(
      delay,
      `it is a string without a unit; pass a number of milliseconds, or write "${delay}ms"`,
    )
  return refuseDelay(delay, 'expected milliseconds, a duration such as "14d", or a Date')
}

/** As {@link delayMsOf}, and also takes the text of a `Retry-After` header: seconds, or a date. */
export function retryAfterMsOf(delay: Delay, nowMs: number): number {
  const text = typeof delay === 'string' ? delay.trim() : ''
  if (HTTP_DATE.test(text)) return delayMsOf(new Date(text), nowMs)
  if (ASCTIME_DATE.test(text)) return delayMsOf(new Date(`${text} GMT`), nowMs)
  // Some providers send fractions, although HTTP allows none.
  if (!/^\d+(?:\.\d+)?$/.test(text)) return delayMsOf(delay, nowMs)
  const seconds = Number(text)
  if (isTimestamp(seconds, nowMs)) refuseTimestamp(text, 'ms')
  if (isTimestamp(seconds * 1_000, nowMs)) refuseTimestamp(text, 'seconds * 1000')
  return delayMsOf(seconds * 1_000, nowMs)
}

/**
 * As {@link retryAfterMsOf}, and also refuses today's Unix time in seconds, as in `X-RateLimit-Reset`.
 * As milliseconds that is about three weeks, which is plausible for one job but not for a hold.
 * Whole hours are a duration on any date, or a constant such as 21 days would fail once the Unix time has reached it.
 */
export function holdMsOf(given: Delay, nowMs: number): number {
  const delay = plainDelay(given)
  if (
    typeof delay === 'number' &&
    delay % HOUR_MS !== 0 &&
    isTimestamp(delay * 1_000, nowMs, DAY_MS)
  )
    refuseTimestamp(delay, 'seconds * 1000')
  const ms = retryAfterMsOf(delay, nowMs)
  if (Number.isNaN(new Date(nowMs + ms).getTime())) refuseDelay(delay, 'it is too long')
  return ms
}

/** Converts the option `timeout` of a wait. Undefined for no limit. @throws {ArgumentError} */
export function timeoutMsOf(given: Duration | undefined): number | undefined {
  const timeout = plainMs('timeout', given, (text) => new ArgumentError('ERR_ARGUMENT', text))
  if (timeout === undefined || timeout === Infinity) return undefined
  const ms = typeof timeout === 'string' ? parseDuration(timeout) : timeout
  if (typeof ms === 'number' && ms > 0 && ms <= MAX_TIMER_MS) return Math.ceil(ms)
  const expected = 'milliseconds above 0, or a duration such as "30s", of up to 24 days'
  throw new ArgumentError(
    'ERR_ARGUMENT',
    `invalid timeout ${String(timeout)}: expected ${expected}`,
  )
}

/** Whether it is a time in the coming month. Whole hours are a duration, as for a hold. */
function isUnixSeconds(value: unknown, nowMs: number): boolean {
  if (typeof value !== 'number' || value % HOUR_MS === 0) return false
  return isTimestamp(value * 1_000, nowMs + 15 * DAY_MS, 16 * DAY_MS)
}

function isTimestamp(ms: number, nowMs: number, rangeMs = TIMESTAMP_RANGE_MS): boolean {
  // A test may have set the clock to 1970, when every delay is close to the current time.
  return ms > TIMESTAMP_RANGE_MS && Math.abs(ms - nowMs) <= rangeMs
}

function refuseTimestamp(delay: number | string, argument: string): never {
  return refuseDelay(delay, `it is a timestamp; pass a time as new Date(${argument})`)
}

function refuseDelay(delay: number | string | Date, reason: string): never {
  throw new ArgumentError('ERR_DELAY', `invalid delay ${String(delay)}: ${reason}`)
}
