import type { RemoteSource } from './sources/remote.ts'
import type { Subscriber } from './consumers/subscriber.ts'
import type { ChannelStats } from './stats/stats.ts'
import type { ResponseOutcome, RequeueKind } from '../window/outcomes.ts'
import type { Dispatchable } from '../time/turn.ts'

/** The channels of the same name in a topic's other logs, which serve the same subscribers. `JoinedChannel` implements it. */
export interface Counterparts<C> extends Dispatchable {
  readonly others: Iterable<C>
  add(channel: C): void
  remove(channel: C): void
  addRemote(source: RemoteSource): void
  removeRemote(source: RemoteSource): void
  /** Lets the own channel dispatch by itself if it has no counterpart and no remote consumer. */
  endIfAlone(): void
  /** The messages that the subscribers have from other nodes. */
  readonly remoteInFlightCount: number
  applySettings(): void
  subscribe(subscriber: Subscriber): void
  unsubscribe(subscriber: Subscriber, inFlight: number): void
  /** What represents a subscriber in one of the {@link others}. */
  proxyOf(channel: C, subscriber: Subscriber): Subscriber | undefined
  addStatsTo(own: ChannelStats): ChannelStats
  /** Like the other responses, returns undefined if none of them has the message in flight. */
  finish(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome | undefined
  requeue(
    subscriber: Subscriber,
    source: Buffer,
    offset: number,
    delayMs: number,
    kind: RequeueKind,
  ): ResponseOutcome | undefined
  touch(subscriber: Subscriber, source: Buffer, offset: number): ResponseOutcome | undefined
}
