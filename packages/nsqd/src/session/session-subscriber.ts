// Hot: involved in every message that is delivered or answered.

import {
  ANYWHERE,
  type Channel,
  type Clock,
  type ConsumerChannel,
  FINISH,
  ConnectionLeases,
  type HoldingSender,
  type LeaseHolder,
  type LeaseOutcome,
  type LeaseRoute,
  type LeaseSender,
  type Lender,
  type Locality,
  type RequeueKind,
  type ResponseOutcome,
  totalInFlight,
  TOUCH,
} from '@tsq/broker'
import {
  encodeError,
  encodeLeaseToken,
  encodeResponse,
  FRAME_HEADER_BYTES,
  FRAME_SIZE_BYTES,
  type HandlerResult,
  RESPONSE_DEAD,
  RESPONSE_KEEPS_RESULTS,
  RESPONSE_MAX_ATTEMPTS,
  RESPONSE_RENEWED,
  RESPONSE_STOP,
  RESPONSE_SUSPECT,
} from '@tsq/protocol'

import type { Identity } from './identify/identity.ts'
import { buffersResponses, finishesInBatches, mayDiscard } from './identify/libraries.ts'
import { type PromptedPeer, ResponsePrompter } from './response-prompter.ts'

/** Client ids are arbitrary, so they are truncated for display. */
const MAX_NAME_LENGTH = 200
/**
 * A worker that has sent nothing for this long after a delivery gets no more messages. A healthy
 * worker renews its leases every 2 s.
 */
const MAX_SILENCE_MS = 3_000
const SUSPECT = encodeResponse(RESPONSE_SUSPECT)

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
  /** Queues a response after the earlier ones. */
  reply(frame: Buffer): void
  sendHeartbeat(): void
  close(): void
}

/** The channel subscriber of a session, with its counters for `/stats`. */
export class SessionSubscriber implements LeaseSender, PromptedPeer {
  readonly id: number
  locality: Locality = ANYWHERE
  mayDiscard = false
  finishesInBatches = false
  holder: LeaseHolder | undefined
  isSilent = false
  isClosing = false
  isTurnedAway = false
  isGapless = false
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
  /** Undefined unless the connection uses leases. */
  #leases: ConnectionLeases | undefined
  /** The token that was sent last. */
  #token = -1
  /** The `max_attempts` that was sent last. */
  #maxAttempts = -1
  /** The `keep_results` that was sent last. */
  #keepsResults: boolean | undefined
  /** Whether deliveries are stopped until the consumer sends something. */
  #isStalled = false
  /**
   * Whether {@link MAX_SILENCE_MS} applies. It does if the consumer has promised to renew every 2
   * s, and runs in another process, so that it can fall silent while nsqd runs.
   */
  #isWatched = false
  /**
   * The time of the first delivery since a watched consumer last sent something; Infinity if there
   * has been no delivery.
   */
  #unansweredSinceMs = Infinity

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

  get holdsLeases(): boolean {
    return this.holder !== undefined && totalInFlight(this) > 0
  }

  /** The subscribed channel; undefined before SUB and after {@link leave}. */
  get channel(): ConsumerChannel | undefined {
    return this.#channel
  }

  /**
   * Subscribes to a channel.
   *
   * @param sharesLeases whether other nodes may serve this node's logs.
   * @throws {ChannelFull} if the channel has reached its limit of consumers.
   */
  join(
    channel: Channel,
    sharesLeases: boolean,
    openRoute: (sender: HoldingSender) => LeaseRoute | undefined,
  ): void {
    const { userAgent, holder } = this.#connection.identity
    this.holder = holder
    this.#isWatched = holder?.separatesSuspects === true && !channel.own.checkpoints.hasLocalHolders
    if (isHolding(this))
      this.#leases = new ConnectionLeases(
        channel,
        this,
        sharesLeases,
        openRoute.bind(undefined, this),
      )
    this.mayDiscard = mayDiscard(userAgent)
    this.finishesInBatches = finishesInBatches(userAgent)
    if (buffersResponses(userAgent)) this.#prompter = new ResponsePrompter(this.#clock, this)
    channel.subscribe(this)
    this.#channel = channel
  }

  /**
   * Unsubscribes from the channel, which redelivers this subscriber's messages in flight to other
   * consumers. Leased messages stay in flight, because their holder may reconnect.
   */
  leave(): void {
    const channel = this.#channel
    this.#channel = undefined
    this.#prompter?.stop()
    channel?.unsubscribe(this)
    if (channel !== undefined) this.#leases?.close()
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
    const sinceMs = this.#unansweredSinceMs
    if (sinceMs !== Infinity && this.#clock.now() - sinceMs > MAX_SILENCE_MS) this.stalled()
    if (!this.#connection.takesMessages || this.#isStalled) return 0
    return this.readyCount - this.inFlight - this.inFlightElsewhere - this.reserved
  }

  stalled(): void {
    this.#isStalled = true
  }

  /** Called whenever the consumer sends something. */
  heard(): void {
    this.#unansweredSinceMs = Infinity
    if (!this.#isStalled) return
    this.#isStalled = false
    this.takeMore()
  }

  leased(token: number): void {
    if (this.#connection.identity.takesMaxAttempts) this.#announceMaxAttempts()
    if (this.#connection.identity.takesReports) this.#announceResults()
    if (token === this.#token) return
    this.#token = token
    this.#connection.send(encodeLeaseToken(token), undefined)
  }

  #announceMaxAttempts(): void {
    const maxAttempts = this.#channel?.settings.maxAttempts ?? this.#maxAttempts
    if (maxAttempts === this.#maxAttempts) return
    this.#maxAttempts = maxAttempts
    this.#connection.send(encodeResponse(RESPONSE_MAX_ATTEMPTS + maxAttempts), undefined)
  }

  #announceResults(): void {
    const keepsResults = this.#channel?.settings.keepResults ?? this.#keepsResults
    if (keepsResults === this.#keepsResults) return
    this.#keepsResults = keepsResults
    const frame = encodeResponse(RESPONSE_KEEPS_RESULTS + (keepsResults ? 'yes' : 'no'))
    this.#connection.send(frame, undefined)
  }

  announceSuspect(): void {
    if (this.holder?.separatesSuspects === true) this.#connection.send(SUSPECT, undefined)
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    this.messageCount += count
    if (this.#isWatched && this.#unansweredSinceMs === Infinity)
      this.#unansweredSinceMs = this.#clock.now()
    this.#connection.send(frames, lender)
    this.#prompter?.delivered()
  }

  deliverParts(head: Uint8Array, body: Uint8Array, lender: Lender): void {
    this.#connection.send(head, undefined)
    this.deliver(body, 1, lender)
  }

  reportDead(frame: Buffer): void {
    const notice = Buffer.concat([
      encodeResponse(RESPONSE_DEAD),
      frame.subarray(FRAME_HEADER_BYTES),
    ])
    notice.writeUInt32BE(notice.length - FRAME_SIZE_BYTES)
    this.#connection.send(notice, undefined)
  }

  awaitsResponse(): boolean {
    const settings = this.#channel?.settings
    if (settings === undefined || this.inFlight + this.inFlightElsewhere === 0) return false
    return settings.orderBy !== 'off' || (settings.fairBy !== 'off' && settings.maxPerKey > 0)
  }

  sendHeartbeat(): void {
    this.#connection.sendHeartbeat()
  }

  /**
   * Handles a FIN. For a lease the result is always `done`, because a refusal is reported
   * separately, through {@link refused}.
   */
  finish(source: Buffer, offset: number, result?: HandlerResult): ResponseOutcome {
    if (this.#leases !== undefined) {
      const before = totalInFlight(this)
      this.#leases.finish(source, offset, result)
      // Count the FIN only if it freed a slot, so that a repeated response is not counted twice.
      if (totalInFlight(this) < before) this.finishCount += 1
      return 'done'
    }
    const outcome = this.#channel!.respond(this, source, offset, FINISH)
    if (outcome === 'done') this.finishCount += 1
    return outcome
  }

  reportProgress(source: Buffer, offset: number, json: string): void {
    this.#leases!.reportProgress(source, offset, json)
  }

  get takesRuns(): boolean {
    return this.#leases?.takesRuns === true
  }

  /** Finishes leases that differ only in the tails of their ids, and returns how many. */
  finishRun(source: Buffer, offset: number, stride: number, count: number): number {
    const before = totalInFlight(this)
    const done = this.#leases!.finishRun(source, offset, stride, count)
    this.finishCount += before - totalInFlight(this)
    return done
  }

  requeue(source: Buffer, offset: number, delayMs: number, kind: RequeueKind): ResponseOutcome {
    if (this.#leases !== undefined) {
      const before = totalInFlight(this)
      this.#leases.requeue(source, offset, delayMs, kind)
      if (totalInFlight(this) < before) this.requeueCount += 1
      return 'done'
    }
    const response = { verb: 'requeue', delayMs, how: kind } as const
    const outcome = this.#channel!.respond(this, source, offset, response)
    if (outcome === 'done') this.requeueCount += 1
    return outcome
  }

  touch(source: Buffer, offset: number): ResponseOutcome {
    return this.#channel!.respond(this, source, offset, TOUCH)
  }

  /** @param listed the holder's leases, one after another; borrowed for the call. */
  renew(listed: Buffer): void {
    const leases = this.#leases!
    leases.renew(listed, () =>
      this.#connection.reply(encodeResponse(RESPONSE_RENEWED + Math.floor(leases.longestMs))),
    )
  }

  refused(lease: string, why: Exclude<LeaseOutcome, 'done'>): void {
    const code = why === 'lost' ? 'E_LEASE_LOST' : 'E_LEASE_ELSEWHERE'
    this.#connection.reply(encodeError(Buffer.from(`${code} ${lease}`, 'latin1')))
  }

  stopped(lease: string): void {
    if (this.#connection.identity.takesReports)
      this.#connection.reply(encodeResponse(RESPONSE_STOP + lease))
  }

  close(): void {
    this.#connection.close()
  }
}

function isHolding(sender: LeaseSender): sender is HoldingSender {
  return sender.holder !== undefined
}
