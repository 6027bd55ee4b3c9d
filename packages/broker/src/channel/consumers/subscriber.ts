import type { Lender } from '../../log/memory/chunk.ts'
import type { Locality } from '../delivery/locality.ts'

/** Who holds a subscriber's messages as leases, which outlast the subscriber. */
export interface LeaseHolder {
  /** 16 random hex digits. */
  readonly id: string
  /** Rises each time that the holder connects. */
  readonly connection: number
  /**
   * How long its leases last at most once the connection has closed. Infinity or
   * {@link POLLING_WORKER} if it has no connection. 0 if it stands for a plain connection, whose
   * messages are then requeued as such.
   */
  readonly graceMs: number
  /**
   * Whether it runs one suspect at a time by itself, and renews a suspect's lease before it starts
   * it. Its connection is then not reserved for a suspect. Absent for no.
   */
  readonly separatesSuspects?: boolean | undefined
}

/**
 * The `graceMs` of one worker that polls over HTTP, and renews its leases for as long as it runs. It is
 * finite so that 0.6.0, as a partition's leader or from a checkpoint, also takes the holder for a worker.
 */
export const POLLING_WORKER = 2 ** 40

export function hasConnection({ graceMs }: LeaseHolder): boolean {
  return graceMs < POLLING_WORKER
}

/** Has messages in flight: a subscriber, or the grant of some leases. */
export type Owner = Pick<Subscriber, 'id' | 'name' | 'msgTimeoutMs' | 'inFlight'>

/** Receives the messages of a channel: a TCP session, or a fake in tests. */
export interface Subscriber {
  /** Unique among the connections of this process; above `FIRST_GRANT`, and neither 0 nor -1. */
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
  /** Whether its program is known to hold messages until it has a batch; absent for no. */
  readonly finishesInBatches?: boolean
  /** Absent unless topology-aware consumption applies. */
  readonly locality?: Locality
  /** Set if its messages are leases. Their period is {@link msgTimeoutMs}. */
  readonly holder?: LeaseHolder | undefined
  /** Whether it is being disconnected because its peer has stopped sending; absent for no. */
  readonly isSilent?: boolean
  /** Whether its peer has announced with CLS that it is stopping; absent for no. */
  readonly isClosing?: boolean
  /** Set when its node closes it so that it uses another. Its deliveries then do not count as failed. */
  isTurnedAway?: boolean
  /** Whether it wants to be disconnected when its ephemeral channel may have missed a partition's messages. */
  readonly isGapless?: boolean
  /** Set while another node fetches regular messages for it. */
  readonly refusesSuspects?: boolean
  /** Whether it has messages in flight. Set only if the counts below may lack some. */
  readonly isWorking?: boolean
  /** The number of its messages in flight from one log, which maintains it. See `LogSource`. */
  inFlight: number
  /** The number of its messages in flight from the channel's other sources. */
  inFlightElsewhere: number
  /** Its RDY count. Absent unless it is a connection to this node. */
  readonly readyCount?: number
  /** Capacity that is set aside for messages on their way from other nodes. */
  reserved?: number
  /**
   * For a consumer on another node: messages delivered at or after this time may not have reached
   * it.
   */
  readonly unconfirmedSinceMs?: number
  /** Whether it is in the channel's list of ready subscribers. Set by the channel. */
  isListed: boolean
  /**
   * Its remaining capacity: the ready count minus all messages in flight or reserved, or 0 while
   * its socket is full.
   */
  room(): number
  /** Receives the token of the leases that are delivered next. It is often the same as before. */
  leased?(token: number): void
  /** Called before a suspect is delivered. */
  announceSuspect?(): void
  /**
   * Called when a lease has expired because its peer is silent. It should take no messages until the
   * peer speaks again, or one blocked event loop would use up all their attempts.
   */
  stalled?(): void
  /**
   * Receives a run of whole message frames. The bytes are borrowed until `lender.release()`; without a lender the
   * subscriber owns them.
   */
  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void
  /**
   * Receives one frame in two parts, so that a large body need not be copied. It owns `head`, and
   * borrows `body`.
   */
  readonly deliverParts?: ((head: Uint8Array, body: Uint8Array, lender: Lender) => void) | undefined
  /**
   * Tells a holder of a message that was dead-lettered because its worker was lost. The frame is
   * borrowed for the call.
   */
  readonly reportDead?: ((frame: Buffer) => void) | undefined
  /** Called when the channel is deleted or has hit an internal error. */
  close(): void
}

/**
 * Whether the subscriber has nothing in flight that a suspect must be kept from. One without a
 * connection stands for any number of workers, and cannot be seen to crash. Draining it would only
 * stop them all.
 */
export function isIdle(subscriber: Subscriber): boolean {
  if (subscriber.holder?.separatesSuspects === true) return subscriber.refusesSuspects !== true
  return totalInFlight(subscriber) === 0 || subscriber.holder?.graceMs === Infinity
}

/** Messages in flight on the subscriber's connection, from all sources. */
export function totalInFlight(subscriber: Subscriber): number {
  return subscriber.inFlight + subscriber.inFlightElsewhere
}
