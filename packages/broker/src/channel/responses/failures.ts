import type { ChannelValues } from '../../settings/table.ts'

/** Why a message was dead-lettered. */
export const FAILURES = [
  'requeued',
  'timed out',
  'connection lost',
  'rejected',
  'expired',
  'child failed',
] as const
export type Failure = (typeof FAILURES)[number]

export type RetryPolicy = Pick<ChannelValues, 'maxAttempts' | 'retry'>

/** The backoff after failed delivery number `attempts`, if the client requests no delay. */
export function waitAfter(attempts: number, { retry }: RetryPolicy): number {
  return retry === 'off' ? 0 : Math.min(retry.maxMs, retry.minMs * 2 ** (attempts - 1))
}

/**
 * Whether a delivery that a restart, a crash or a handover of nsqd cuts short raises the attempt count. As in NSQ it does, unless
 * that would use up `max_attempts`.
 */
export function countsInterruptions({ maxAttempts, messageRetries }: ChannelValues): boolean {
  return maxAttempts === 0 && !messageRetries
}

/** The attempt count that is shown to a consumer whose library may discard. */
export function reportedAttempts(attempts: number, { maxReportedAttempts }: ChannelValues): number {
  return maxReportedAttempts > 0 ? Math.min(attempts, maxReportedAttempts) : attempts
}
