import type { ChannelValues } from '../settings/table.ts'

/** Why a delivery failed, as a dead letter says it. */
export const FAILURES = ['requeued', 'timed out', 'connection lost'] as const
export type Failure = (typeof FAILURES)[number]

/** How long a message waits after its delivery number `attempts` has failed, where the client names no delay. */
export function waitAfter(attempts: number, { retry }: ChannelValues): number {
  return retry === 'off' ? 0 : Math.min(retry.maxMs, retry.minMs * 2 ** (attempts - 1))
}

/** By default, go-nsq and pynsq discard a message whose attempt count is higher. */
export const CLIENT_MAX_ATTEMPTS = 5
