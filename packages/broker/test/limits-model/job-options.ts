// The settings of a job queue, and what they promise. The model works from the values as a user
// wrote them, so that it notices when the broker misreads a setting or loses it in a crash.

import type { Random } from '@tsq/testing'

import type { JobHeaders } from '../support/job-headers.ts'

export const NO_JOB_OPTIONS = {
  priorities: false,
  message_retries: false,
  retry: 'off',
  retry_jitter: 0,
  force_retry: false,
  max_reported_attempts: 0,
  hold_until: 'off',
  rate_scope: 'node',
  rate_nodes: 1,
  max_dead: 0 as number | 'none',
  keep_dead_for: '0s',
}
export type JobOptions = Readonly<typeof NO_JOB_OPTIONS>

/** The earliest and the latest value of a time or a delay that the model cannot know exactly. */
export interface Span {
  readonly minMs: number
  readonly maxMs: number
}

/** Draws new values for about half of the settings. `message_retries` is not among them. */
export function randomChange(
  random: Random,
  nowMs: number,
  allowsDelays: boolean,
): Partial<JobOptions> {
  const later = new Date(nowMs + random.pick([500, 4_500])).toISOString()
  const all: Omit<JobOptions, 'message_retries'> = {
    priorities: random.chance(0.8),
    retry: allowsDelays ? random.pick(['off', '1000ms..5000ms']) : 'off',
    retry_jitter: random.pick([0, 0.5]),
    force_retry: random.chance(0.5),
    max_reported_attempts: random.pick([0, 0, 1, 2]),
    hold_until: random.pick(['off', later]),
    rate_scope: random.pick(['node', 'cluster']),
    rate_nodes: random.between(1, 3),
    max_dead: random.pick([0, 0, 'none', 2, 10] as const),
    keep_dead_for: random.pick(['0s', '3s', '30s']),
  }
  return Object.fromEntries(Object.entries(all).filter(() => random.chance(0.5)))
}

export function isInTimedPause({ hold_until: until }: JobOptions, nowMs: number): boolean {
  return until !== 'off' && nowMs < Date.parse(until)
}

/** How long a message waits after a requeue that asks for `requestedMs`. */
export function retryDelay(
  options: JobOptions,
  headers: JobHeaders,
  failures: number,
  requestedMs: number,
): Span {
  const retry = (options.message_retries ? headers['##retry'] : undefined) ?? options.retry
  if (retry === 'off' || (requestedMs > 0 && !options.force_retry))
    return { minMs: requestedMs, maxMs: requestedMs }
  const [firstMs, longestMs] = retry.split('..').map((text) => Number.parseInt(text, 10))
  const maxMs = Math.min(firstMs! * 2 ** (failures - 1), longestMs!)
  return { minMs: maxMs * (1 - options.retry_jitter), maxMs }
}
