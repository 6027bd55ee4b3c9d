// The option `retry` of a queue or a job.

import { parseDuration } from '@tsq/protocol'
import { warnOnce } from '@tsq/protocol/calls'

const MIN_RETRY_MS = 10
/** A bare number up to this is more likely a number of retries than a delay. */
const MAX_LIKELY_COUNT = 50
const MAX_RETRY_MS = 3_650 * 86_400_000

export const RETRY_SYNTAX =
  'retry must be 0, a delay from 10 ms such as "30s", or a range such as "1s..10m"; the number of runs is attempts, and attempts: 1 never retries'

/** Converts a range or a fixed delay to the syntax of the setting `retry`. Undefined if it is invalid. */
export function retryOf(retry: unknown): string | undefined {
  if (retry === 0 || retry === 'off') return 'off'
  const range = typeof retry === 'string' ? retry.split('..') : [retry]
  const [minMs = NaN, maxMs = minMs] = range.map((one) => {
    const ms = typeof one === 'string' ? parseDuration(one.trim()) : one
    return typeof ms === 'number' ? Math.ceil(ms) : NaN
  })
  if (range.length === 1 && minMs === 0) return 'off'
  const isValid =
    range.length <= 2 && minMs >= MIN_RETRY_MS && minMs <= maxMs && maxMs <= MAX_RETRY_MS
  return isValid ? `${minMs}ms..${maxMs}ms` : undefined
}

/** `retry: 0`, `'off'` and `10` are valid delays, which a reader may take for the number of retries. */
export function warnOfRetryAsCount(retry: unknown, attempts: unknown): void {
  if (attempts !== undefined) return
  const isCount = typeof retry === 'number' && retry <= MAX_LIKELY_COUNT
  if (!isCount && !(typeof retry === 'string' && /^(?:off|no|none|never|false)$/i.test(retry)))
    return
  warnOnce(
    'retry',
    `retry: ${JSON.stringify(retry)} sets the delay before a retry, and a failing job still runs again. For the number of runs write attempts, where 1 never retries. For the delay write a unit, as in retry: '${isCount && retry > 0 ? 10 : 0}s'`,
  )
}
