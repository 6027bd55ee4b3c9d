// Hot: involved in every message that is delivered or answered.

import {
  ANYWHERE,
  type Clock,
  type ResponseOutcome,
  type ConsumerChannel,
  type Lender,
  type Locality,
  type RequeueKind,
  type Subscriber,
} from '@tsq/broker'

import type { Identity } from './identify/identity.ts'
import { buffersResponses, mayDiscard } from './identify/libraries.ts'
import { type PromptedPeer, ResponsePrompter } from './response-prompter.ts'

/** Client ids are arbitrary, so they are truncated for display. */
const MAX_NAME_LENGTH = 200

/** What a subscriber needs from its connection. */
export interface SubscriberConnection {
  readonly identity: Identity
  readonly remoteAddress: string
  /** Whether messages may be sent now. */
  readonly takesMessages: boolean
  /**
   * Queues frames for the connection.
   *
   * @param frames borrowed until `lender.release()`; owned if there is no lender.
   */
  send(frames: Uint8Array, lender: Lender | undefined): void
  sendHeartbeat(): void
  close(): void
}

/** The channel subscriber of a session, with its counters for `/stats`. */
export class SessionSubscriber implements Subscriber, PromptedPeer {
  readonly id: number
  locality: Locality = ANYWHERE
  mayDiscard = false
  inFlight = 0
  inFlightElsewhere = 0
  reserved = 0
  isListed = false
  readyCount = 0
  messageCount = 0
  finishCount = 0
  requeueCount = 0
  readonly #connection: SubscriberConnection
  readonly #clock: Clock
  #channel: ConsumerChannel | undefined
  #prompter: ResponsePrompter | undefined

  constructor(id: number, connection: SubscriberConnection, clock: Clock) {
    this.#clock = clock
    this.id = id
    this.#connection = connection
  }

  get name(): string {
    const { identity, remoteAddress } = this.#connection
    return `${identity.clientId.slice(0, MAX_NAME_LENGTH)} (${remoteAddress})`
  }

  get msgTimeoutMs(): number {
    return this.#connection.identity.msgTimeoutMs
  }

  get sampleRate(): number {
    return this.#connection.identity.sampleRate
  }

  get takesHeaders(): boolean {
    return this.#connection.identity.takesHeaders
  }

  /** The subscribed channel; undefined before SUB and after {@link leave}. */
  get channel(): ConsumerChannel | undefined {
    return this.#channel
  }

  /**
   * Subscribes to a channel.
   *
   * @throws {ChannelFull} if the channel has reached its limit of consumers.
   */
  join(channel: ConsumerChannel): void {
    const { userAgent } = this.#connection.identity
    this.mayDiscard = mayDiscard(userAgent)
    if (buffersResponses(userAgent)) this.#prompter = new ResponsePrompter(this.#clock, this)
    channel.subscribe(this)
    this.#channel = channel
  }

  /**
   * Unsubscribes from the channel, which redelivers this subscriber's messages in flight to other
   * consumers.
   */
  leave(): void {
    const channel = this.#channel
    this.#channel = undefined
    this.#prompter?.stop()
    channel?.unsubscribe(this)
  }

  setReady(count: number): void {
    this.readyCount = count
    this.#channel?.ready(this)
  }

  /** Called when messages can be sent again. */
  takeMore(): void {
    if (this.readyCount > this.inFlight) this.#channel?.ready(this)
  }

  room(): number {
    if (!this.#connection.takesMessages) return 0
    return this.readyCount - this.inFlight - this.inFlightElsewhere - this.reserved
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    this.messageCount += count
    this.#connection.send(frames, lender)
    this.#prompter?.delivered()
  }

  deliverParts(head: Uint8Array, body: Uint8Array, lender: Lender): void {
    this.#connection.send(head, undefined)
    this.deliver(body, 1, lender)
  }

  awaitsResponse(): boolean {
    const settings = this.#channel?.settings
    if (settings === undefined || this.inFlight + this.inFlightElsewhere === 0) return false
    return settings.orderBy !== 'off' || (settings.fairBy !== 'off' && settings.maxPerKey > 0)
  }

  sendHeartbeat(): void {
    this.#connection.sendHeartbeat()
  }

  finish(source: Buffer, offset: number): ResponseOutcome {
    const outcome = this.#channel!.finish(this, source, offset)
    if (outcome === 'done') this.finishCount += 1
    return outcome
  }

  requeue(source: Buffer, offset: number, delayMs: number, kind: RequeueKind): ResponseOutcome {
    const outcome = this.#channel!.requeue(this, source, offset, delayMs, kind)
    if (outcome === 'done') this.requeueCount += 1
    return outcome
  }

  touch(source: Buffer, offset: number): ResponseOutcome {
    return this.#channel!.touch(this, source, offset)
  }

  close(): void {
    this.#connection.close()
  }
}
