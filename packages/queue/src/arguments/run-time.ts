// The option `maxRunTime` of a job or a schedule.

import { parseRunTime } from '@tsq/protocol'

export const RUN_TIME_SYNTAX =
  'maxRunTime must be from 1 s to 7 days, in milliseconds or as a duration such as "5m"'

/** Converts a limit on run time to the syntax of its header. Undefined if it is invalid. */
export function runTimeOf(limit: unknown): string | undefined {
  const ms = parseRunTime(typeof limit === 'number' ? `${Math.ceil(limit)}ms` : limit)
  return ms === undefined ? undefined : `${Math.ceil(ms)}ms`
}
