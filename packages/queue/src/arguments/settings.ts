// The type of the option `settings`.

import type { SettingsChange } from '@tsq/admin/api'

/** The broker's settings, which this package may not import. A test compares the two lists. */
export const SETTING_NAMES = [
  'dedupe_by',
  'dedupe_for',
  'dedupe_count',
  'retain_for',
  'retain_bytes',
  'trace_headers',
  'partitions',
  'track_ids',
  'max_tracked_ids',
  'max_delay',
  'durability',
  'order_by',
  'max_attempts',
  'retry',
  'count_requeues',
  'ttl',
  'max_depth',
  'when_full',
  'rate',
  'fair_by',
  'max_per_key',
  'fair_weights',
  'when_expired',
  'retry_jitter',
  'max_run_time',
  'finish_on_shutdown',
  'force_retry',
  'max_reported_attempts',
  'max_dead',
  'keep_dead_for',
  'priorities',
  'message_retries',
  'rate_scope',
  'rate_nodes',
  'hold_until',
  'protected',
  'keep_finished',
  'keep_results',
  'alert_after',
  'filter',
] as const

/** nsqd reads `-` in a name as `_`. */
type Spellings<Name extends string> = Name extends `${infer First}_${infer Rest}`
  ? `${First}${'_' | '-'}${Spellings<Rest>}`
  : Name

/** Settings of a queue's topic and channel, by name. `null` restores a default. */
export type QueueSettings = {
  readonly [Name in Spellings<(typeof SETTING_NAMES)[number]>]?: SettingsChange[string]
}
