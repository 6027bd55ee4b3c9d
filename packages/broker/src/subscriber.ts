import type { Lender } from './log/memory/chunk.ts'
import type { Locality } from './channel/delivery/locality.ts'

/** Receives the messages of a channel: a TCP session, or a fake in tests. */
export interface Subscriber {
  /** Unique among the connections of this process; not 0. */
  readonly id: number
  /** A display name for dead letters, if known. */
  readonly name?: string | undefined
  /** How long a message may stay in flight, in ms. */
  readonly msgTimeoutMs: number
  /** Percentage of messages it wants, 1…99; 0 for all. */
  readonly sampleRate: number
  /** Whether it asked for messages with their headers; absent for no. */
  readonly takesHeaders?: boolean
  /** Whether its library may finish a message unhandled after five attempts; absent for no. */
  readonly mayDiscard?: boolean
  /** Absent unless topology-aware consumption applies. */
  readonly locality?: Locality
  /** Its messages in flight in this channel. Maintained by the channel. */
  inFlight: number
  /** Its messages in flight in joined channels. */
  inFlightElsewhere: number
  /** Its RDY count. Absent unless it is a connection to this node. */
  readonly readyCount?: number
  /** Capacity that is set aside for messages on their way from other nodes. */
  reserved?: number
  /** For a consumer on another node: messages delivered at or after this time may not have reached it. */
  readonly unconfirmedSinceMs?: number
  /** Whether it is in the channel's list of ready subscribers. Set by the channel. */
  isListed: boolean
  /** Its remaining capacity: the ready count minus all messages in flight or reserved, or 0 while its socket is full. */
  room(): number
  /**
   * Receives a run of whole message frames. The bytes are borrowed until `lender.release()`; without a lender the
   * subscriber owns them.
   */
  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void
  /** Receives one frame in two parts, so that a large body need not be copied. It owns `head`, and borrows `body`. */
  readonly deliverParts?: ((head: Uint8Array, body: Uint8Array, lender: Lender) => void) | undefined
  /** Called when the channel is deleted or has hit an internal error. */
  close(): void
}

/** Messages in flight on the subscriber's connection, over all joined channels. */
export function totalInFlight(subscriber: Subscriber): number {
  return subscriber.inFlight + subscriber.inFlightElsewhere
}
