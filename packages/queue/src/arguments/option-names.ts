// nsqd's errors name its own settings, fields and headers. These functions add the option of `Queue`
// that the user has written. They keep nsqd's text, which a program may match.

import { isRefusedWith } from '../connection/failures.ts'
import { DEFAULT_ADDRESS, SETTING_OF } from '../options.ts'
import type { QueueOptions } from '../types.ts'

const SETTINGS = {
  ...SETTING_OF,
  'keepDead.count': 'max_dead',
  'keepDead.for': 'keep_dead_for',
  keepFinished: 'keep_finished',
}
const SCHEDULE_FIELDS = {
  name: 'job_name',
  attempts: 'max_attempts',
  maxRunTime: 'max_run_time',
  maxMissed: 'max_missed',
  data: '(body|placeholder)',
}

const MISSING_CONNECTION =
  "connection: it is undefined, so nsqlookupd is expected at this address; for a single nsqd, write connection: '127.0.0.1:4151'"

/** Changes and returns the error with which a declaration has failed. */
export function withOptionNames(error: Error, options: QueueOptions): Error {
  const names: string[] = []
  for (const [option, setting] of Object.entries(SETTINGS)) {
    const isGiven = options[option.split('.')[0] as keyof QueueOptions] !== undefined
    if (isGiven && new RegExp(`INVALID_SETTING (.*; )?${setting}[=:]`).test(error.message))
      names.push(option)
  }
  names.push(...scheduleOptionsIn(error))
  if (names.includes('retry') && !names.includes('attempts') && typeof options.retry !== 'string')
    names.push('and attempts for the number of runs')
  if (options.connection === undefined && error.message.includes(DEFAULT_ADDRESS))
    names.push(MISSING_CONNECTION)
  return withNames(error, names)
}

/** Changes and returns the error with which nsqd has refused a schedule. */
export function withScheduleOptionNames(error: Error): Error {
  return withNames(error, scheduleOptionsIn(error))
}

function scheduleOptionsIn({ message }: Error): string[] {
  return Object.entries(SCHEDULE_FIELDS)
    .filter(([, field]) => new RegExp(`INVALID_SCHEDULE:? (invalid )?${field} `).test(message))
    .map(([option]) => `${option} of a schedule`)
}

/** Changes and returns the error with which nsqd has refused a job. */
export function withJobOptionNames(error: Error): Error {
  const isTooLate = /##defer \d+ out of range [\d-]+$/.test(error.message)
  return withNames(error, isTooLate ? ['delay', 'settings.max_delay'] : [])
}

/** Changes and returns the error with which nsqd has refused to watch a job. */
export function withResultOption(error: unknown): unknown {
  return isRefusedWith(error, 'RESULTS_NOT_KEPT') ? withNames(error, ['keepResults']) : error
}

function withNames(error: Error, names: readonly string[]): Error {
  if (names.length === 0) return error
  const { message, stack = message } = error
  error.message = `${message} (see the option${names.length > 1 ? 's' : ''} ${names.join(', ')})`
  error.stack = stack.replace(message, () => error.message)
  return error
}
