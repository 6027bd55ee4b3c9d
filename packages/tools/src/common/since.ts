// `--since`: starts a new channel in the past.

import { type Consumer, NotSupportedError } from '@tsq/client'
import { custom, OptionValueError } from '@tsq/daemon'
import { parseTime } from '@tsq/protocol'

import { FatalError } from './fatal-error.ts'

/** A moment in the past. */
export interface Since {
  /** As it was given. */
  readonly text: string
  readonly at: Date
}

/** Parses a duration before `now`, such as `7d` or `1h30m`, or a date and time. @throws {OptionValueError} */
export function parseSince(text: string, now = Date.now()): Since {
  // For compatibility, this option reads a date alone as midnight UTC, and takes `0` and a plus sign before a duration.
  const time = text
    .trim()
    .replace(/^\d{4}-\d\d-\d\d$/, '$&Z')
    .replace(/^\+/, '')
  const ms = time === '0' ? now : parseTime(time, now)
  if (ms === undefined) {
    throw new OptionValueError('must be a duration such as 10m, or a time such as 2026-01-31T07:00')
  }
  return { text, at: new Date(ms) }
}

export function sinceOption(group: string) {
  return custom<Since | undefined>({
    flag: 'since',
    default: undefined,
    typeName: 'time',
    group,
    doc: 'start a new channel this long ago (10m) or at this time (2026-01-31T07:00), within the retained history. Times without a zone are local; a date alone is UTC',
    parse: parseSince,
    format: (since) => since?.text ?? '',
    accepts: (value): value is Since | undefined =>
      value === undefined || (typeof value === 'object' && value !== null),
  })
}

/** Calls `fail` if an nsqd does not support replay, so that messages are not skipped silently. */
export function failWithoutReplay(consumer: Consumer, fail: (error: FatalError) => void): void {
  consumer.on('error', (error) => {
    if (!(error instanceof NotSupportedError)) return
    fail(new FatalError(`--since: nsqd ${error.message}`, { cause: error }))
  })
}
