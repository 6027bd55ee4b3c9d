// Hot: runs for every request to /receive, and for every run of messages that it gets.

import {
  type AlarmTarget,
  type Broker,
  type Channel,
  type Flusher,
  type HoldingSender,
  type LeaseHolder,
  type Lender,
  POLLING_WORKER,
  type Topic,
  totalInFlight,
  isDeadLetterTopic,
} from '@tsq/broker'
import { formatToken } from '@tsq/protocol'

import { Batch } from './batch.ts'
import { FULL_RESPONSE_LENGTH, LINGER_MS, TRANSIT_MS } from './limits.ts'
import { type Origin, suffixOf } from './tokens.ts'

/** Roughly how many characters of messages are encoded per turn, for all waiting requests. */
const MAX_TURN_LENGTH = 4 * FULL_RESPONSE_LENGTH

/** How soon a silent client stops counting as a consumer once its last lease has ended. */
const LEASE_CHECK_MS = 5_000

/** Who sent a consumer's first request. */
export interface HttpClientInfo {
  readonly clientId: string
  readonly host: string
  /** `host:port`. */
  readonly address: string
  readonly userAgent: string
  readonly isTls: boolean
  /** Undefined without `--http-auth`. */
  readonly identity: string | undefined
}

export interface Demand {
  readonly max: number
  readonly waitMs: number
  readonly isBase64: boolean
}

export interface ConsumerContext {
  readonly broker: Broker
  readonly topic: Topic
  readonly channel: Channel
  readonly origin: Origin
  readonly client: HttpClientInfo
  readonly leaseMs: number
  /**
   * Whether the consumer stands for a single worker, which renews its leases and runs suspects one
   * at a time.
   */
  readonly isWorker: boolean
  /** The highest limit on run time that a message may set for itself. */
  readonly maxOwnRunMs: number
  /** Called when the number of the consumer's waiting requests has changed by `change`. */
  onWaiting(change: number): void
  onClosed(): void
}

interface WaitOwner {
  /**
   * Whether the channel may have messages that it cannot deliver within one turn, such as those on
   * disk or on other nodes.
   */
  readonly mayBeInTransit: boolean
  end(wait: Wait): void
}

/** One request, while it waits for messages or for its timeout. */
export class Wait implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  /** How many more messages the request takes. */
  room: number
  readonly batch: Batch
  /** Undefined once the request has ended. */
  onEnd: ((batch: Batch) => void) | undefined
  readonly #owner: WaitOwner
  readonly #startMs: number

  constructor(owner: WaitOwner, startMs: number, room: number, batch: Batch) {
    this.#owner = owner
    this.#startMs = startMs
    this.room = room
    this.batch = batch
  }

  wake(nowMs: number): number {
    const earliestMs = this.#startMs + TRANSIT_MS
    if (nowMs < earliestMs && this.#owner.mayBeInTransit) return earliestMs
    this.end()
    return Infinity
  }

  /** Ends the request now, with the messages that it has. */
  end(): void {
    this.#owner.end(this)
  }
}

/**
 * The subscriber that stands for one client's requests to one channel. Its capacity is what the
 * waiting requests ask for, and the oldest request is filled first. The subscriber stays subscribed
 * between requests, so that the client is listed, and other nodes keep offering their partitions.
 *
 * Leases do not depend on the subscriber, because responses and renewals go straight to the logs.
 */
export class HttpConsumer implements HoldingSender, Flusher, AlarmTarget, WaitOwner {
  readonly id: number
  readonly name: string
  readonly msgTimeoutMs: number
  readonly holder: LeaseHolder
  readonly sampleRate = 0
  readonly takesHeaders = true
  readonly mayDiscard = false
  readonly channel: Channel
  readonly origin: Origin
  readonly client: HttpClientInfo
  /** When the client's first request came, in Unix ms. */
  readonly sinceMs: number
  inFlight = 0
  inFlightElsewhere = 0
  isListed = false
  alarmAt = Infinity
  alarmSlot = -1
  /** How many more messages the waiting requests take. */
  wanted = 0
  messageCount = 0
  finishCount = 0
  requeueCount = 0
  readonly #context: ConsumerContext
  readonly #suffix: string
  /** The requests with room, oldest first. Only the first request may have messages. */
  readonly #waits = new Set<Wait>()
  /** The requests that are full, and end with this turn. */
  readonly #full: Wait[] = []
  /**
   * The request that has messages, and waits only for further messages that are being fetched from
   * other nodes.
   */
  #closing: Wait | undefined
  #reserved = 0
  #digits = ''
  /** Whether the next message is a suspect. */
  #isSuspect = false
  #turnLength = 0
  #isDirty = false
  #isClosed = false
  /**
   * When the client was last seen, and until when it has leases elsewhere. Both are on the broker's
   * clock.
   */
  #seenMs: number
  #leasedUntilMs = -Infinity

  /** @throws {ChannelFull} */
  constructor(context: ConsumerContext) {
    const { broker, channel, origin, client } = context
    this.#context = context
    this.id = origin.consumer
    this.name = `${client.clientId} (HTTP ${client.address})`
    this.msgTimeoutMs = context.leaseMs
    const id = randomHolderId(broker)
    this.holder = context.isWorker
      ? { id, connection: 1, graceMs: POLLING_WORKER, separatesSuspects: true }
      : { id, connection: 1, graceMs: Infinity }
    this.channel = channel
    this.origin = origin
    this.client = client
    this.sinceMs = broker.clock.wallMs()
    this.#suffix = suffixOf(origin)
    this.#seenMs = broker.clock.now()
    channel.subscribe(this)
    broker.alarms.set(this, this.#seenMs + LINGER_MS)
  }

  // ---- Requests -------------------------------------------------------------------------------------------------

  get isWaiting(): boolean {
    return this.#waits.size + this.#full.length > 0
  }

  /** @param onEnd called once, and never before this returns. */
  receive({ max, waitMs, isBase64 }: Demand, onEnd: (batch: Batch) => void): Wait {
    const { alarms, clock } = this.#context.broker
    const nowMs = clock.now()
    const batch = new Batch(this.#suffix, isBase64, this.#context.maxOwnRunMs)
    const wait = new Wait(this, nowMs, max, batch)
    wait.onEnd = onEnd
    this.#waits.add(wait)
    this.wanted += max
    this.#context.onWaiting(1)
    alarms.set(wait, nowMs + waitMs)
    this.channel.ready(this)
    return wait
  }

  get mayBeInTransit(): boolean {
    const { topic, channel } = this.#context
    return mayBeFetched(topic) || topic.stats().depth + channel.stats().depth > 0
  }

  end(wait: Wait): void {
    const { onEnd } = wait
    if (onEnd === undefined) return
    const { alarms, clock } = this.#context.broker
    wait.onEnd = undefined
    this.#setRoom(wait, 0)
    this.#waits.delete(wait)
    if (this.#closing === wait) this.#closing = undefined
    this.#seenMs = clock.now()
    if (wait.batch.leases.length > 0 && mayBeFetched(this.#context.topic))
      this.leasedFor(this.msgTimeoutMs)
    alarms.drop(wait)
    this.#context.onWaiting(-1)
    onEnd(wait.batch)
  }

  #setRoom(wait: Wait, room: number): void {
    this.wanted += room - wait.room
    wait.room = room
  }

  // ---- Delivery -------------------------------------------------------------------------------------------------

  /**
   * 0 between requests, so that a partition's leader offers its messages to other nodes at once.
   */
  get readyCount(): number {
    return this.wanted === 0 ? 0 : this.wanted + totalInFlight(this)
  }

  get reserved(): number {
    return this.#reserved
  }

  set reserved(count: number) {
    this.#reserved = count
    if (this.#closing !== undefined) this.#flushSoon()
  }

  room(): number {
    if (this.#turnLength >= MAX_TURN_LENGTH) return 0
    return this.wanted - Math.max(this.#reserved, this.#closing?.room ?? 0)
  }

  leased(token: number): void {
    this.#digits = formatToken(token)
  }

  announceSuspect(): void {
    this.#isSuspect = this.#context.isWorker
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    const bytes = Buffer.from(frames.buffer, frames.byteOffset, frames.length)
    let left = count
    let at = 0
    for (const wait of this.#waits) {
      const { batch } = wait
      const taken = Math.min(left, wait.room)
      const lengthBefore = batch.json.length
      for (let i = 0; i < taken; i++) at = batch.add(bytes, at, this.#digits, this.#isSuspect)
      this.#turnLength += batch.json.length - lengthBefore
      // Check the response's size only after the run, since `room` has promised to take the whole
      // run.
      this.#setRoom(wait, batch.json.length < FULL_RESPONSE_LENGTH ? wait.room - taken : 0)
      if (wait.room === 0 && this.#waits.delete(wait)) this.#full.push(wait)
      left -= taken
      if (left === 0) break
    }
    lender?.release()
    this.#isSuspect = false
    this.messageCount += count
    this.#flushSoon()
  }

  #flushSoon(): void {
    if (this.#isDirty) return
    this.#isDirty = true
    this.#context.broker.turn.addSession(this)
  }

  /** Ends the requests that have messages. Runs at the end of a turn. */
  flush(): void {
    const wasAtLimit = this.#turnLength >= MAX_TURN_LENGTH
    this.#isDirty = false
    this.#turnLength = 0
    for (const wait of this.#full.splice(0)) this.end(wait)
    const [first] = this.#waits
    if (first !== undefined && first.batch.leases.length > 0) this.#endAfterFetches(first)
    if (wasAtLimit) this.channel.ready(this)
  }

  /**
   * Keeps a request open for the fetches from other nodes that no other request has room for.
   * Otherwise the fetched messages would be taken back, and a busy partition on this node would
   * starve the partitions on other nodes.
   */
  #endAfterFetches(wait: Wait): void {
    const { alarms, clock } = this.#context.broker
    const needed = this.#reserved - (this.wanted - wait.room)
    if (needed <= 0) {
      this.end(wait)
      return
    }
    this.#setRoom(wait, Math.min(wait.room, needed))
    this.#closing = wait
    alarms.set(wait, clock.now() + TRANSIT_MS)
  }

  /** An HTTP consumer sends no responses through its lease route, so nothing can be refused. */
  refused(): void {}

  // ---- Presence -------------------------------------------------------------------------------------------------

  /** Called for a response or a renewal with one of this consumer's tokens. */
  seen(): void {
    this.#seenMs = this.#context.broker.clock.now()
  }

  /**
   * Notes that the client has leases that this subscriber cannot count, because another node or
   * another holder has them.
   */
  leasedFor(ms: number): void {
    this.#leasedUntilMs = Math.max(this.#leasedUntilMs, this.#context.broker.clock.now() + ms)
  }

  get isWorking(): boolean {
    if (totalInFlight(this) > 0) return true
    return !this.isWaiting && this.#context.broker.clock.now() < this.#leasedUntilMs
  }

  wake(nowMs: number): number {
    if (this.isWaiting) return nowMs + LINGER_MS
    if (this.isWorking) return Math.max(nowMs + LEASE_CHECK_MS, this.#seenMs + LINGER_MS)
    if (nowMs < this.#seenMs + LINGER_MS) return this.#seenMs + LINGER_MS
    this.close()
    return Infinity
  }

  /**
   * Ends the waiting requests and unsubscribes. The client's next request creates a new consumer.
   */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const { broker, topic, channel } = this.#context
    for (const wait of [...this.#full.splice(0), ...this.#waits]) this.end(wait)
    broker.alarms.drop(this)
    this.#context.onClosed()
    channel.unsubscribe(this)
    // Close the lease route, which a fetch from another node may have opened for this subscriber.
    broker.leaseRoute?.(topic, channel, this)?.close()
  }
}

function randomHolderId({ random }: Broker): string {
  const half = (): string =>
    Math.floor(random() * 2 ** 32)
      .toString(16)
      .padStart(8, '0')
  return half() + half()
}

/** Whether messages may come from logs on other nodes. */
function mayBeFetched({ name, router, isReplicated }: Topic): boolean {
  return router !== undefined || (isReplicated && isDeadLetterTopic(name))
}
