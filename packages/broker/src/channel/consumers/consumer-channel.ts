import type { ChannelName } from '@tsq/protocol'

import type { ChannelValues } from '../../settings/table.ts'
import type { PlainResponse } from '../responses/verbs.ts'
import type { Subscriber } from './subscriber.ts'
import type { ResponseOutcome } from '../../window/outcomes.ts'

/** All that a consumer's connection may do with a channel. */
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
  /** @param source has the message's id at `offset`, and is borrowed for the call. */
  respond(by: Subscriber, source: Buffer, offset: number, response: PlainResponse): ResponseOutcome
}
