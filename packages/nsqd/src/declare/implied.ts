// The defaults that nsqd adds to a declaration, so that they are the same for every language.

import { DEFAULTS, REQUIRED } from '@tsq/admin/queue-settings'

import type { Values } from './merge.ts'

/** A queue's defaults that concern one channel. The topic belongs to all services, so a consumer leaves it alone. */
export const FOR_EVENTS: Values = {
  max_attempts: DEFAULTS.max_attempts,
  retry: DEFAULTS.retry,
  retry_jitter: DEFAULTS.retry_jitter,
  max_run_time: DEFAULTS.max_run_time,
}

/** A queue's rate is that of the whole queue. See docs/dev/jobs.md#a-rate-for-the-whole-cluster. */
export const WHOLE_QUEUE: Values = { rate_scope: 'cluster' }

/** Whether these are the settings that every queue states, and no other declaration needs. */
export function areOfQueue(settings: Values): boolean {
  return Object.entries(REQUIRED).every(([name, value]) => settings[name] === value)
}
