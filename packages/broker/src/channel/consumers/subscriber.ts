import type { Lender } from '../../log/memory/chunk.ts'
import type { Locality } from '../delivery/locality.ts'

/**
 * The consumer that holds a subscriber's messages as leases. A holder outlasts its connections, and
 * so do its leases.
 */
export interface LeaseHolder {
  /** 16 random hex digits. */
  readonly id: string
  /** The number of the holder's current connection. It rises each time that the holder connects. */
  readonly connection: number
  /**
   * The longest time for which the holder's leases last after its connection has closed. Infinity
   * or {@link POLLING_WORKER} if the holder has no connection. 0 if the holder stands for a plain
   * connection, whose messages are requeued as soon as it closes.
   */
  readonly graceMs: number
  /**
   * Whether the holder itself runs only one suspect at a time, and renews a suspect's lease before
   * starting the handler. nsqd then need not reserve the connection for a suspect. Absent means no.
   */
  readonly separatesSuspects?: boolean | undefined
}

/**
 * The `graceMs` of a single worker that polls over HTTP, and renews its leases for as long as it
 * runs. The value is finite because checkpoints store it, and other nodes get it in JSON.
 */
export const POLLING_WORKER = 2 ** 40

export function hasConnection({ graceMs }: LeaseHolder): boolean {
  return graceMs < POLLING_WORKER
}

/** Whatever has messages in flight: a subscriber, or the grant of some leases. */
export type Owner = Pick<Subscriber, 'id' | 'name' | 'msgTimeoutMs' | 'inFlight'>

/** Receives the messages of a channel: a TCP session, or a fake in tests. */
export interface Subscriber {
  /** Unique among the connections of this process; above `FIRST_GRANT`, and neither 0 nor -1. */
  readonly id: number
  /** A display name for dead letters, if known. */
  readonly name?: string | undefined
  /** How long a message may stay in flight, in ms. */
  readonly msgTimeoutMs: number
  /** The percentage of messages that the consumer wants, 1…99; 0 for all. */
  readonly sampleRate: number
  /** Whether the consumer asked for messages with their headers. Absent means no. */
  readonly takesHeaders?: boolean
  /**
   * Whether the consumer's library may finish a message without handling it, after five attempts.
   * Absent means no.
   */
  readonly mayDiscard?: boolean
  /**
   * Whether the consumer is a program that is known to hold messages until it has a batch. Absent
   * means no.
   */
  readonly finishesInBatches?: boolean
  /** How near the consumer is to this node. Absent unless topology-aware consumption applies. */
  readonly locality?: Locality
  /** Set if the subscriber's messages are leases. The period of a lease is {@link msgTimeoutMs}. */
  readonly holder?: LeaseHolder | undefined
  /** Whether nsqd is disconnecting the consumer because it has stopped sending. Absent means no. */
  readonly isSilent?: boolean
  /** Whether the consumer has announced with CLS that it is stopping. Absent means no. */
  readonly isClosing?: boolean
  /**
   * Set when this node disconnects the consumer to make it use another node. The consumer's
   * deliveries then do not count as failed.
   */
  isTurnedAway?: boolean
  /**
   * Whether the consumer wants to be disconnected when its ephemeral channel may have missed a
   * partition's messages.
   */
  readonly isGapless?: boolean
  /**
   * Set while another node is fetching regular messages for the consumer. A suspect must not be
   * delivered together with those messages.
   */
  readonly refusesSuspects?: boolean
  /**
   * Whether the consumer has messages in flight. Set only if {@link inFlight} and {@link
   * inFlightElsewhere} may not count them all.
   */
  readonly isWorking?: boolean
  /**
   * The number of the subscriber's messages in flight from one log. That log maintains the count;
   * see `LogSource`.
   */
  inFlight: number
  /** The number of the subscriber's messages in flight from the channel's other sources. */
  inFlightElsewhere: number
  /** The consumer's RDY count. Absent unless the consumer is connected to this node. */
  readonly readyCount?: number
  /** Capacity that is set aside for messages on their way from other nodes. */
  reserved?: number
  /**
   * For a consumer on another node: messages delivered at or after this time may not have reached
   * the consumer.
   */
  readonly unconfirmedSinceMs?: number
  /** Whether the subscriber is in the channel's list of ready subscribers. Set by the channel. */
  isListed: boolean
  /**
   * The subscriber's remaining capacity: the ready count minus all messages in flight or reserved,
   * or 0 while the socket is full.
   */
  room(): number
  /**
   * Receives the token of the leases that are delivered next. The token is often the same as in the
   * previous call.
   */
  leased?(token: number): void
  /** Called before a suspect is delivered. */
  announceSuspect?(): void
  /**
   * Called when a lease has expired because the consumer is silent. The subscriber should take no
   * messages until the consumer sends something again. Otherwise one blocked event loop would use
   * up all the attempts of those messages.
   */
  stalled?(): void
  /**
   * Receives a run of whole message frames. The bytes are borrowed until `lender.release()`.
   * Without a lender, the subscriber owns the bytes.
   */
  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void
  /**
   * Receives one frame in two parts, so that a large body need not be copied. The subscriber owns
   * `head`, and borrows `body`.
   */
  readonly deliverParts?: ((head: Uint8Array, body: Uint8Array, lender: Lender) => void) | undefined
  /**
   * Tells a holder that a message was dead-lettered because its worker was lost. The frame is
   * borrowed for the call.
   */
  readonly reportDead?: ((frame: Buffer) => void) | undefined
  /** Called when the channel is deleted or has hit an internal error. */
  close(): void
}

/**
 * Whether the subscriber may be given a suspect, because a crash would harm no other message. A
 * holder without a connection always counts as idle: it stands for any number of workers and cannot
 * be seen to crash, so draining it would only stop all those workers.
 */
export function isIdle(subscriber: Subscriber): boolean {
  if (subscriber.holder?.separatesSuspects === true) return subscriber.refusesSuspects !== true
  return totalInFlight(subscriber) === 0 || subscriber.holder?.graceMs === Infinity
}

/** Messages in flight on the subscriber's connection, from all sources. */
export function totalInFlight(subscriber: Subscriber): number {
  return subscriber.inFlight + subscriber.inFlightElsewhere
}
