import type { ChannelName } from '@tsq/protocol'

import type { ChannelValues } from '../../settings/table.ts'
import type { Subscriber } from './subscriber.ts'
import type { RequeueKind, ResponseOutcome } from '../../window/outcomes.ts'

/** All that a consumer's connection may do with a channel. Ids are the 16 bytes at `offset` of `source`, borrowed for the call. */
export interface ConsumerChannel {
  readonly name: ChannelName
  readonly settings: ChannelValues
  /** The `max_delay` of its topic. */
  readonly maxDelayMs: number
  /** @throws {ChannelFull} at the consumer limit. */
  subscribe(subscriber: Subscriber): void
  /** Requeues the subscriber's messages in flight. */
  unsubscribe(subscriber: Subscriber): void
  /** Called when the subscriber may have capacity again. */
  ready(subscriber: Subscriber): void
  finish(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome
  /** @param delayMs 0…maxReqTimeoutMs; 0 means the `retry` backoff, or no delay without one. */
  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind?: RequeueKind,
  ): ResponseOutcome
  touch(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome
}
