import { DECLARED, maxRequeueMs, type RawValue, type SettingLimits, SETTINGS } from '@tsq/broker'

const FOR_JOBS = new Set([
  DECLARED,
  'track_ids',
  'max_tracked_ids',
  'max_delay',
  'max_run_time',
  'retry_jitter',
  'finish_on_shutdown',
  'force_retry',
  'max_reported_attempts',
])

const FOR_JOB_OPTIONS = new Set([
  'priorities',
  'message_retries',
  'hold_until',
  'rate_scope',
  'rate_nodes',
])
/** A quota whose period has a number, such as `10/5s`. */
const ANY_PERIOD = /\/\d/

/** The feature that a node must have to apply a setting. Undefined if every node with a catalog can. */
export function featureFor(
  name: string,
  value: RawValue,
  flags: SettingLimits,
):
  | 'when_expired'
  | 'jobs'
  | 'job_options'
  | 'protected'
  | 'dead_limits'
  | 'keep_finished'
  | 'alert_after'
  | 'filter'
  | undefined {
  // It can be removed at any time, since older nodes do not see it among the catalog's settings.
  if (name === 'filter') return (value ?? 'off') === 'off' ? undefined : name
  if (name === 'max_dead' || name === 'keep_dead_for') return 'dead_limits'
  if (name === 'when_expired' || name === 'keep_finished' || name === 'alert_after') return name
  // It can be lifted at any time, since older nodes do not see it among the catalog's settings.
  if (name === 'protected') return value === 'yes' ? name : undefined
  if (FOR_JOB_OPTIONS.has(name) || (name === 'rate' && ANY_PERIOD.test(String(value))))
    return 'job_options'
  if (FOR_JOBS.has(name) || (name === 'rate' && typeof value === 'string')) return 'jobs'
  if (name !== 'retry' || value === null) return undefined
  // For an older node, the default of the flag is a ceiling too.
  const retry = SETTINGS.find((row) => row.name === name)!
  return retry.read(value, { maxReqTimeoutMs: maxRequeueMs(flags) }) === undefined
    ? 'jobs'
    : undefined
}
