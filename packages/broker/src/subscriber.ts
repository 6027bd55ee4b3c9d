import type { Lender } from './log/memory/chunk.ts'
import type { Locality } from './channel/delivery/locality.ts'

/** Receives the messages of a channel: a TCP session, or a fake in tests. */
export interface Subscriber {
  /** Unique among the connections of this process; not 0. */
  readonly id: number
  /** What people call it, for dead letters; absent if nobody knows. */
  readonly name?: string | undefined
  /** How long it may leave a message unanswered, in ms. */
  readonly msgTimeoutMs: number
  /** Percentage of messages it wants, 1…99; 0 for all. */
  readonly sampleRate: number
  /** Whether it asked for messages with their headers; absent for no. */
  readonly takesHeaders?: boolean
  /** How near it is; absent if that does not matter. */
  readonly locality?: Locality
  /** Messages handed to it and not answered yet. Counted by the channel. */
  inFlight: number
  /** The same for messages of adopted channels, which are joined to its own. */
  inFlightElsewhere: number
  /** Whether it is in the channel's list of ready subscribers. Set by the channel. */
  isListed: boolean
  /** How many more messages it takes now: its ready count less all that is in flight, or 0 while its socket is full. */
  room(): number
  /**
   * Takes a run of whole message frames. The bytes are borrowed until `lender.release()`; without a lender they are
   * its own.
   */
  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void
  /** The channel is being deleted, or has met a defect. */
  close(): void
}

/** Messages in flight on the subscriber's connection, over all joined channels. */
export function totalInFlight(subscriber: Subscriber): number {
  return subscriber.inFlight + subscriber.inFlightElsewhere
}
