// Reads a `Temporal.Duration` as `protocol/calls/temporal.ts` does, which this package may not import.

import { MemberlistError } from './errors.ts'

/** A `Temporal.Duration` without months or years. A day is 24 hours. */
export interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration'
}

/**
 * Converts a duration to whole milliseconds. Other values are returned as they are.
 *
 * @throws {MemberlistError} `ERR_OPTION`
 */
export function plainMs<T>(name: string, value: T): Exclude<T, TemporalDuration> | number {
  const tag = (value as Partial<TemporalDuration> | null | undefined)?.[Symbol.toStringTag]
  if (!String(tag).startsWith('Temporal.')) return value as Exclude<T, TemporalDuration>
  const invalid = (text: string): Error =>
    new MemberlistError('ERR_OPTION', `invalid ${name}: ${text}`)
  if (tag !== 'Temporal.Duration') throw invalid(`it takes a duration, not a ${tag}`)
  const duration = value as Temporal.Duration
  const { years, months, weeks, days } = duration
  if (years !== 0 || months !== 0)
    throw invalid('months and years have no fixed length; write days instead')
  return Math.ceil(duration.with({ weeks: 0, days: weeks * 7 + days }).total('milliseconds'))
}
