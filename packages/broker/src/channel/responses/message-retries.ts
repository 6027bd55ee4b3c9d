// Reads a message's own `max_attempts` and `retry`, for a channel with `message_retries`. That is
// done when a delivery fails, so one that succeeds costs nothing.

import { HeaderFinder } from '@tsq/protocol'

import type { TopicLog } from '../../log/topic-log.ts'
import type { Setting } from '../../settings/values/kinds.ts'
import { channelTable } from '../../settings/table.ts'
import { failedFrameOf } from './failed-frame.ts'
import type { RetryPolicy } from './failures.ts'

const MAX_ATTEMPTS = new HeaderFinder('##max_attempts')
const RETRY = new HeaderFinder('##retry')

/**
 * @param channel applies where the message has no valid header.
 * @param maxMs the longest delay of a retry: `--max-req-timeout` if that is set.
 * @param onInvalid called for each header that has no effect.
 */
export function policyOfMessage(
  log: TopicLog,
  sequence: number,
  channel: RetryPolicy,
  maxMs: number,
  onInvalid: (row: Setting<unknown>) => void,
): RetryPolicy {
  const frame = failedFrameOf(log, sequence)
  // An unreadable message may have attempts left, so this failure must not be its last.
  if (frame === undefined) return { maxAttempts: 0, retry: channel.retry }
  if (!frame.hasHeaders) return channel
  const read = <T>(finder: HeaderFinder, row: Setting<T>): T | undefined => {
    if (!finder.findInFrame(frame.bytes, frame.start)) return undefined
    const text = frame.bytes.toString('utf8', finder.start, finder.end)
    const value = row.read(text, { maxReqTimeoutMs: undefined })
    if (value === undefined) onInvalid(row)
    return value
  }
  const retry = read(RETRY, channelTable.retry) ?? channel.retry
  return {
    maxAttempts: read(MAX_ATTEMPTS, channelTable.maxAttempts) ?? channel.maxAttempts,
    retry: retry === 'off' ? retry : { minMs: retry.minMs, maxMs: Math.min(retry.maxMs, maxMs) },
  }
}
