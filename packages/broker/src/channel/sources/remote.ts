// What a channel knows of delivery between nodes. See docs/dev/partitions.md#remote-delivery.

import type { RequeueKind } from '../../window/outcomes.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import type { AnyResponse } from '../responses/verbs.ts'

/** A partition that another node leads, as a source of messages for this node's subscribers. */
export interface RemoteSource {
  readonly inFlightCount: number
  /** Takes its turn. Returns whether it has reserved capacity of a subscriber. */
  dispatch(): boolean
  /** @param inFlight how many messages the subscriber had in flight, from all sources. */
  unsubscribe(subscriber: Subscriber, inFlight: number): void
  /** Like the other responses, returns whether the subscriber had the message from this source. */
  finish(subscriber: Subscriber, source: Buffer, offset: number): boolean
  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind,
  ): boolean
  touch(subscriber: Subscriber, source: Buffer, offset: number): boolean
}

/**
 * Passes a response to a remote source, and returns whether the subscriber had the message from it.
 * A lease is never passed this way. It outlasts its source, and so travels on a `LeaseRoute`.
 */
export function respondRemotely(
  remote: RemoteSource,
  by: Subscriber,
  source: Buffer,
  offset: number,
  response: AnyResponse,
): boolean {
  switch (response.verb) {
    case 'finish':
      return remote.finish(by, source, offset)
    case 'requeue':
      return remote.requeue(by, source, offset, response.delayMs, response.how)
    case 'touch':
      return remote.touch(by, source, offset)
    case 'finish lease':
    case 'requeue lease':
    case 'renew lease':
    case 'check lease':
    case 'report progress':
      return false
    default:
      return response satisfies never
  }
}

export interface ConsumerSummary {
  readonly count: number
  /** Whether one of them could take a message. */
  readonly hasRoom: boolean
  /** Whether one of them has a message in flight. */
  readonly isWorking: boolean
}

export function summarize(subscribers: readonly Subscriber[]): ConsumerSummary {
  return {
    count: subscribers.length,
    hasRoom: subscribers.some((one) => one.room() > 0),
    isWorking: subscribers.some((one) => one.isWorking ?? one.inFlight + one.inFlightElsewhere > 0),
  }
}

/** The consumers on other nodes of a partition that this node leads. */
export interface RemoteConsumers {
  /** The state of the consumers, as their nodes last reported it. */
  readonly summary: ConsumerSummary
  /** This node's subscribers have had their turn, and have taken `count` messages. */
  dispatched(count: number): void
  /** The channel is no longer served. */
  close(): void
}
