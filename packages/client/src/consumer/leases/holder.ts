// Hot: owns the state of a consumer's leases, from a delivery until nsqd has confirmed the
// response. `transitions.ts` has the states.
//
// nsqd does not reply to a response. Instead, the reply to the next renewal on the same connection
// confirms all earlier responses, so a short job costs no round trip. A response that its
// connection has failed to confirm is a stray. A stray is repeated before each renewal that lists
// its lease.
//
// A lease whose connection has closed is an orphan. In a cluster, every open connection lists an
// orphan in its renewals, since any node can reach a partition's leader. The orphan moves to the
// first connection that renews it.

import { performance } from 'node:perf_hooks'

import { encodeReq, MAX_RENEWED_LEASES } from '@tsq/protocol'

import type { Address } from '../../connection/address.ts'
import { CancelledError } from '../../errors.ts'
import { objectArray } from '../../object-array.ts'
import type { Message } from '../message.ts'
import { Lease, type LeaseOwner } from './lease.ts'
import { HolderId, type LeaseConnection, Link, type LinkTerms, type Renewal } from './link.ts'
import {
  connectionLost,
  consumerClosed,
  leaseLost,
  loopBlocked,
  noReply,
  overdueError,
  unconfirmed,
} from './losses.ts'
import { RunningTime } from './running-time.ts'

/** The reply to a renewal says which jobs are cancelled, and their handlers must learn that within a second. */
const RENEW_MS = 500
const RENEWALS_PER_PERIOD = 4
/**
 * After this many responses, a renewal is sent as soon as no lease is held, since a renewal that
 * lists no lease is cheapest. After twice as many, a renewal is sent in any case. The number is a
 * compromise: a renewal costs as much as 50 short jobs, but unconfirmed responses stay in memory,
 * where the garbage collector has to copy them.
 */
const RESPONSES_PER_RENEWAL = 2_500
/** With this many unconfirmed responses, the consumer takes no more messages. */
const MAX_UNCONFIRMED = 50_000
/**
 * The shortest timeout for the reply to a renewal, which may have to wait for a partition's leader.
 */
const MIN_REPLY_TIMEOUT_MS = 5_000
/** An overdue lease or a response that no nsqd accepts is given up after this many periods. */
const KEPT_PERIODS = 10

export interface HolderEvents {
  /**
   * Reports how much of `maxInFlight` must be withheld from the connections. That is the number of
   * orphans, which no nsqd counts towards RDY, or Infinity while too many responses are
   * unconfirmed.
   */
  onReserved(count: number): void
  /** @param mayAffectRuns whether a lease was lost, or `max_run_time` has changed. */
  onChange(mayAffectRuns: boolean): void
  /** A message has outlasted its lease because the event loop was blocked. */
  onBlocked(error: Error, message: Message): void
  onError(error: Error): void
  /** Whether the body of a `for await` loop is still working on the message. */
  isInLoopBody(message: Message): boolean
}

export class Holder implements LeaseOwner {
  readonly #events: HolderEvents
  readonly #time = new RunningTime((nowMs) => this.#tick(nowMs))
  readonly #ids = new WeakMap<Address, HolderId>()
  /** The open connections. */
  readonly #links = new Set<Link<Lease>>()
  /**
   * The held and overdue leases, unordered. Each lease stores its index, so that it can be removed
   * in constant time.
   */
  readonly #held = objectArray<Lease>()
  readonly #strays = new Set<Lease>()
  /** The suspect that waits for its first renewal, and the function that passes it to a handler. */
  #suspect: { readonly lease: Lease; readonly start: () => void } | undefined
  #orphanCount = 0
  #reserved = 0
  #isClosing = false
  #isStopped = false
  /** The argument of the next `onChange` event. */
  #mayAffectRuns = false

  constructor(events: HolderEvents) {
    this.#events = events
  }

  /** The number of unanswered leases whose connection has closed. */
  get orphanCount(): number {
    return this.#orphanCount
  }

  /** Whether every lease has ended, as far as nsqd has confirmed. */
  get isEmpty(): boolean {
    return this.#held.length === 0 && this.unconfirmedCount === 0
  }

  get unconfirmedCount(): number {
    let count = this.#strays.size
    for (const link of this.#links) count += link.unconfirmedCount
    return count
  }

  // --- connections

  /**
   * Returns the holder id and the connection number for a connection that is about to be dialled.
   */
  nextConnection(address: Address): Pick<LinkTerms, 'holderId' | 'number'> {
    const holderId = this.#ids.get(address) ?? new HolderId(address)
    this.#ids.set(address, holderId)
    return { holderId, number: ++holderId.dials }
  }

  /**
   * Adds a connection, and reclaims the leases of earlier connections. Call this after SUB and
   * before RDY.
   */
  connect(connection: LeaseConnection<Lease>, terms: LinkTerms): Link<Lease> {
    const link = new Link(connection, terms)
    // Keep renewing for one period, even without leases. A partition that has no leader now can be
    // reclaimed only by a later renewal.
    if (link.number > 1) link.reclaimsUntilMs = this.#time.nowMs + link.periodMs
    this.#links.add(link)
    this.#time.watch(link.periodMs)
    this.#renew(link, performance.now())
    return link
  }

  disconnect(link: Link<Lease>): void {
    link.isOpen = false
    link.closedAtMs = performance.now()
    this.#links.delete(link)
    if (this.#isStopped) return
    for (const lease of [...(link.renewal?.responses ?? []), ...link.responses])
      if (lease.state === 'answered') this.#strays.add(lease)
    // Restart the strays' wait, so that the time spent noticing a silent connection does not count
    // against the wait for a new connection.
    for (const lease of this.#strays) if (lease.home === link) lease.sinceMs = this.#time.nowMs
    link.renewal = undefined
    link.responses = []
    link.refusals.clear()
    this.#orphanCount += link.connection.inFlight
    if (this.#orphanCount + this.#strays.size > 0) this.#search()
    this.#update()
  }

  /**
   * Called when nothing listens at the address. That nsqd is not running, so it cannot end a lease
   * meanwhile.
   */
  onConnectionRefused(address: Address): void {
    for (const { home } of this.#held)
      if (!home.isOpen && home.holderId.address === address) home.isDown = true
  }

  /**
   * Ends all leases from an address that no longer supports leases, because it now runs an earlier
   * release or its broker is closed.
   */
  forget(address: Address): void {
    const holderId = this.#ids.get(address)
    if (holderId === undefined) return
    for (const lease of this.#held.filter(({ home }) => home.holderId === holderId))
      this.#lose(lease, connectionLost(lease))
    for (const lease of this.#strays) if (lease.home.holderId === holderId) this.#end(lease)
    this.#update()
  }

  /** Whether a connection must stay open after CLS. */
  needs({ holderId }: Link<Lease>): boolean {
    // In a cluster, keep every connection until all leases have ended. Any node may have to take
    // over the leases of a node that goes away.
    if (this.#isClosing && holderId.isShared) return !this.isEmpty
    const isWaiting = (link: Link<Lease>): boolean =>
      link.holderId === holderId && link.unconfirmedCount > 0
    return this.#hasLease(holderId, () => true) || [...this.#links].some(isWaiting)
  }

  /**
   * Whether an address without a connection must be dialled for its leases, whatever discovery
   * says. The need is `urgent` while nsqd's grace period may be running.
   */
  needOf(address: Address): 'none' | 'patient' | 'urgent' {
    const holderId = this.#ids.get(address)
    if (holderId === undefined || this.#isStopped) return 'none'
    if (this.#hasLease(holderId, (lease) => this.#isRecent(lease))) return 'urgent'
    if (this.#isClosing && holderId.isShared) return this.isEmpty ? 'none' : 'patient'
    return this.#hasLease(holderId, () => true) ? 'patient' : 'none'
  }

  #hasLease(holderId: HolderId, isMatch: (lease: Lease) => boolean): boolean {
    const test = (lease: Lease): boolean => lease.home.holderId === holderId && isMatch(lease)
    return this.#held.some(test) || [...this.#strays].some(test)
  }

  #isRecent({ state, sinceMs, home }: Lease): boolean {
    return state === 'held' || this.#time.nowMs - sinceMs < home.periodMs
  }

  // --- deliveries and responses

  /** Creates the lease of a new delivery. The caller must assign the lease's message. */
  add(link: Link<Lease>, token: Buffer): Lease {
    const lease = new Lease(this, link, token)
    lease.index = this.#held.push(lease) - 1
    link.connection.inFlight++
    link.deliveredAtMs = this.#time.nowMs
    this.#time.start()
    return lease
  }

  /**
   * Calls `start` once nsqd has renewed the lease, which tells nsqd that the suspect is running. If
   * the lease is lost or overdue first, `start` must settle the message without running it.
   */
  renewBeforeStart(lease: Lease, start: () => void): void {
    this.#startSuspect()
    this.#suspect = { lease, start }
    this.#search()
  }

  #startSuspect(): void {
    const suspect = this.#suspect
    this.#suspect = undefined
    suspect?.start()
  }

  onPause(link: Link<Lease>, pausedMs: number): void {
    link.pausedMs = pausedMs
    if (pausedMs < link.periodMs / 2) return
    link.wokeAtMs = performance.now()
    this.#search()
  }

  /**
   * Marks a new lease as overdue if it arrived during a long pause of this process. The lease may
   * have ended before the message was read, so no handler may start with it.
   */
  checkDelivery(lease: Lease): void {
    const { wokeAtMs, pausedMs, periodMs } = lease.home
    if (wokeAtMs !== undefined) this.#setOverdue(lease, overdueError(lease, false))
    if (pausedMs > 0) lease.unreadMs = Math.min(pausedMs, periodMs)
  }

  checkResponseTime(lease: Lease, nowMs: number): void {
    if (this.#time.blockedMs(nowMs) > 0 && lease.isUnanswered && nowMs >= this.#endOf(lease, nowMs))
      lease.blocked ??= this.blockError(lease)
  }

  respond(lease: Lease, command: Buffer | undefined): void {
    if (!lease.isUnanswered) return
    const { home } = lease
    if (!lease.isTimeChecked) this.checkResponseTime(lease, performance.now())
    this.#release(lease, 'respond')
    lease.loss = undefined
    lease.command = command
    lease.sinceMs = this.#time.nowMs
    lease.wasSent = home.isOpen
    if (home.isOpen) home.connection.sendResponse(lease)
    if (home.isOpen && lease.claims === undefined) {
      const count = home.responses.push(lease)
      const isDue =
        count >= RESPONSES_PER_RENEWAL &&
        (this.#held.length === 0 || count % (2 * RESPONSES_PER_RENEWAL) === 0)
      if (home.renewal === undefined && (isDue || home.connection.isClosing))
        this.#renew(home, performance.now())
      if (isDue) this.#reserve()
    } else {
      this.#strays.add(lease)
      this.#search()
      this.#reserve()
    }
  }

  blockError(lease: Lease): Error | undefined {
    const { maxRunMs } = lease
    const { periodMs } = lease.home
    const blockedMs = this.#time.blockedMs(performance.now())
    return blockedMs < Math.min(periodMs, maxRunMs) / 2 ? undefined : loopBlocked(lease, blockedMs)
  }

  // --- renewals

  /**
   * Starts a renewal on every connection. A connection with an outstanding renewal starts the next
   * one right after the reply.
   */
  #search(): void {
    for (const link of this.#links) {
      link.isUrgent = true
      // Renew after the current callback, so that one renewal confirms all the responses that the
      // callback makes.
      queueMicrotask(() => this.#renewIfDue(link, performance.now()))
    }
  }

  #renewIfDue(link: Link<Lease>, nowMs: number): void {
    if (link.renewal !== undefined || !link.isOpen) return
    if (link.isUrgent || link.responses.length > 0) {
      this.#renew(link, nowMs)
      return
    }
    const intervalMs = Math.min(RENEW_MS, link.periodMs / RENEWALS_PER_PERIOD)
    if (nowMs - link.renewedAtMs < intervalMs) return
    const hasLeases = [...this.#held, ...this.#strays].some((lease) => lease.belongsOn(link))
    if (hasLeases || this.#time.nowMs < link.reclaimsUntilMs) this.#renew(link, nowMs)
  }

  #renew(link: Link<Lease>, nowMs: number): void {
    const repeated = [...this.#strays].filter((lease) => lease.belongsOn(link))
    for (const lease of repeated) link.connection.sendResponse(lease)
    // List the strays too. If a stray's response is refused, nsqd must not end its lease for being
    // unlisted.
    const listed = new Map<string, Lease>()
    for (const lease of [...this.#held.filter((one) => one.belongsOn(link)), ...repeated]) {
      if (listed.size === MAX_RENEWED_LEASES) break
      lease.onListed(link)
      listed.set(lease.key, lease)
      const progress = lease.isUnanswered ? lease.progress?.takeRepeat(nowMs) : undefined
      if (progress !== undefined) link.connection.sendProgress(lease.key, progress)
    }
    link.connection.sendRenewal([...listed.keys()])
    this.#time.start()
    const { responses } = link
    link.renewal = {
      sentAtMs: nowMs,
      sentAtRunningMs: this.#time.nowMs,
      listed,
      responses,
      repeated,
    }
    link.responses = objectArray()
    link.renewedAtMs = nowMs
    link.isUrgent = false
  }

  /** nsqd has refused a response, or an entry of a renewal. */
  onRefused(link: Link<Lease>, key: string, why: 'lost' | 'elsewhere'): void {
    if (link.renewal === undefined && link.responses.length === 0) return
    // Both a response and a renewal may be refused for the same lease. `lost` is final, so
    // `elsewhere` must not overwrite it.
    if (link.refusals.get(key) !== 'lost') link.refusals.set(key, why)
    const lease = link.renewal?.listed.get(key)
    if (why === 'elsewhere' || lease?.isUnanswered !== true) return
    if (lease.state === 'held' && lease.mayHaveReachedLimit(performance.now()))
      lease.hasReachedLimit = true
    this.#reportLoss(lease)
    this.#lose(
      lease,
      lease.loss ?? (this.#isOverLimit(lease) ? lease.message.runLimitError() : leaseLost(lease)),
    )
    this.#update()
  }

  /** nsqd has renewed a lease whose job is cancelled. */
  onStop(link: Link<Lease>, key: string): void {
    const lease = link.renewal?.listed.get(key)
    if (lease?.isUnanswered !== true || lease.stop !== undefined) return
    lease.stop = new CancelledError(lease.address)
    lease.message.checkSignal()
  }

  /** Handles nsqd's reply to a renewal. Returns false if no renewal was outstanding. */
  onRenewed(link: Link<Lease>, maxRunMs: number): boolean {
    const { renewal, refusals } = link
    if (renewal === undefined) return false
    link.renewal = undefined
    if (renewal.sentAtMs >= (link.wokeAtMs ?? Infinity)) link.wokeAtMs = undefined
    this.#mayAffectRuns ||= maxRunMs !== link.maxRunMs
    link.maxRunMs = maxRunMs
    if (refusals.size > 0) {
      for (const lease of [...renewal.responses, ...link.responses])
        this.#applyRefusal(lease, refusals.get(lease.key), renewal)
      link.responses = link.responses.filter((lease) => !refusals.has(lease.key))
    }
    for (const lease of renewal.repeated) {
      if (refusals.get(lease.key) === 'elsewhere' || lease.state !== 'answered') continue
      this.#end(lease)
      // nsqd also refuses a repeated response that it has already applied, so a refusal proves no
      // loss. Report a loss only if a blocked event loop made the response late.
      if (lease.blocked !== undefined) this.#reportLoss(lease)
    }
    for (const lease of renewal.listed.values())
      if (!refusals.has(lease.key)) this.#onKept(lease, link, renewal.sentAtMs)
    const key = this.#suspect?.lease.key
    const isSuspectRenewed = key !== undefined && renewal.listed.has(key) && !refusals.has(key)
    refusals.clear()
    if (isSuspectRenewed) this.#startSuspect()
    // With only a few new responses, leave the renewal to the next tick, so that the responses do
    // not cost a round trip each.
    const isBehind = link.responses.length >= RESPONSES_PER_RENEWAL || link.connection.isClosing
    if (link.isUrgent || isBehind || link.responses.length === 0)
      this.#renewIfDue(link, performance.now())
    this.#update()
    return true
  }

  /** Handles nsqd's refusal, if any, of a response that was sent only once. */
  #applyRefusal(
    lease: Lease,
    why: 'lost' | 'elsewhere' | undefined,
    renewal: Renewal<Lease>,
  ): void {
    if (why === undefined || lease.state !== 'answered') return
    if (why === 'elsewhere') {
      this.#strays.add(lease)
      return
    }
    this.#end(lease)
    // If the renewal listed the lease, the refusal may be the renewal's and prove no loss: in a
    // cluster, the response can overtake the renewal and end the lease first.
    if (!renewal.listed.has(lease.key) || lease.blocked !== undefined) this.#reportLoss(lease)
  }

  /** Called when nsqd has renewed the lease on this connection. */
  #onKept(lease: Lease, link: Link<Lease>, sentAtMs: number): void {
    const { home, message } = lease
    lease.claims?.set(link.holderId, link.number)
    // Another connection has already taken the lease. Renew again on this connection, which counts
    // the lease towards RDY until a renewal omits it.
    if (home.isOpen && home !== link) link.isUrgent = true
    if (!home.isOpen) {
      lease.home = link
      if (lease.isUnanswered) {
        this.#orphanCount--
        link.connection.inFlight++
      }
    }
    if (!lease.isUnanswered) return
    // Ignore a reply that waited unread for a whole period while the event loop was blocked. The
    // lease may have expired since.
    if (lease.blocked !== undefined && performance.now() >= sentAtMs + link.periodMs) return
    lease.apply('renew')
    lease.loss = undefined
    if (message.watcher?.signal.aborted !== true) lease.blocked = undefined
    message.touchedAtMs = Math.max(message.touchedAtMs, sentAtMs)
    if (!message.hasResponded) message.watcher?.watch()
  }

  // --- the holder's own clock

  #tick(nowMs: number): void {
    // Iterate over a copy, because abort listeners may respond to messages.
    for (const lease of this.#held.slice()) if (lease.isUnanswered) this.#checkTime(lease, nowMs)
    this.#giveUpStrays()
    let isBusy = !this.isEmpty
    for (const link of this.#links) {
      this.#checkReply(link)
      this.#renewIfDue(link, nowMs)
      isBusy ||= link.renewal !== undefined || this.#time.nowMs < link.reclaimsUntilMs
    }
    if (!isBusy) this.#time.stop()
    this.#update()
  }

  /**
   * Drops a connection that does not answer its renewal, while a new connection can still save the
   * leases. The read timeout would come too late for that. In a cluster, a connection that delivers
   * nothing either is dropped sooner, because another node can take its responses at once, and
   * ordered keys are waiting for those responses.
   */
  #checkReply(link: Link<Lease>): void {
    const { renewal, periodMs, graceMs, holderId, deliveredAtMs } = link
    if (renewal === undefined) return
    const hasLasted = (sinceMs: number, limitMs: number): boolean =>
      this.#time.nowMs - sinceMs >= Math.max(limitMs, MIN_REPLY_TIMEOUT_MS)
    const silentSinceMs = Math.max(renewal.sentAtRunningMs, deliveredAtMs)
    const isSilent = holderId.isShared && hasLasted(silentSinceMs, graceMs)
    if (!isSilent && !hasLasted(renewal.sentAtRunningMs, periodMs / 2)) return
    link.isSilent = true
    link.connection.destroy(noReply(link, this.#time.nowMs - renewal.sentAtRunningMs))
  }

  /** When a lease ends: at its expiry unless it is renewed, and at `max_run_time` at the latest. */
  #endOf(lease: Lease, nowMs: number): number {
    return Math.min(this.expiryOf(lease, nowMs), lease.message.receivedAtMs + lease.maxRunMs)
  }

  expiryOf({ home, message }: Lease, nowMs: number): number {
    const { leaseMs, renewal } = home
    let endMs = message.touchedAtMs + leaseMs
    if (!home.isOpen && !home.isSilent) {
      // nsqd counts the grace period from the close. If a renewal was overdue by then, nsqd may
      // have seen the connection close earlier than this process did.
      const closedAtMs = Math.min(home.closedAtMs, message.touchedAtMs + RENEW_MS)
      endMs = closedAtMs + leaseMs
      if (!home.isDown) endMs = Math.min(endMs, message.touchedAtMs + home.periodMs)
    }
    // After a blocked event loop, assume that a renewal that was sent in time has succeeded. Its
    // reply may be waiting in the socket.
    if (renewal !== undefined && renewal.sentAtMs < endMs && this.#time.blockedMs(nowMs) > 0)
      endMs = Math.max(endMs, renewal.sentAtMs + leaseMs)
    return endMs
  }

  #checkTime(lease: Lease, nowMs: number): void {
    const { home, message } = lease
    if (lease.state === 'held') {
      // nsqd may already have reached `max_run_time`. A run must not fail on an estimate, so ask
      // nsqd at every tick.
      if (lease.mayHaveReachedLimit(nowMs)) home.isUrgent = true
      // Abort the handler a tick early rather than late, except at `max_run_time`, where the run
      // would fail.
      const limitMs = message.receivedAtMs + lease.maxRunMs
      const endMs = this.#endOf(lease, nowMs)
      if (nowMs < (endMs === limitMs ? endMs : endMs - this.#time.tickMs)) return
      const hasExpired = nowMs >= Math.min(message.touchedAtMs + home.periodMs, limitMs)
      if (hasExpired) lease.blocked ??= this.blockError(lease)
      this.#setOverdue(lease, lease.blocked ?? overdueError(lease, endMs === limitMs))
    } else if (this.#time.nowMs - lease.sinceMs > KEPT_PERIODS * home.periodMs) {
      this.#lose(lease, lease.loss!)
    }
    // A handler that responds manually need not respond after its signal aborts, so drop the
    // message for it. A loop's body is the exception: the body is known to be running, and
    // `close()` waits for it only while its message is unsettled.
    const isGivenUp = message.isAutoResponseDisabled && message.watcher?.signal.aborted === true
    if (isGivenUp && !this.#events.isInLoopBody(message)) {
      message.drop()
      // Dropping sent a response, which cleared the loss. Restore it, so that the message stays
      // stale for the handler.
      lease.loss = message.watcher!.signal.reason as Error
    }
  }

  #giveUpStrays(): void {
    let count = 0
    for (const lease of this.#strays) {
      const { periodMs, graceMs, leaseMs, renewal } = lease.home
      // While closing, wait for an outstanding renewal. The limit below may be shorter than the
      // renewal's timeout, after which a new connection could still confirm the response.
      // `closeTimeoutMs` bounds this wait.
      if (this.#isClosing && renewal !== undefined) continue
      // A closing consumer waits for a restart of nsqd, but not for the end of an outage. The wait
      // is shorter for a response that has been sent, since that response has probably arrived.
      const closingMs = lease.wasSent ? Math.min(graceMs, leaseMs) : leaseMs
      const limitMs = this.#isClosing ? closingMs : KEPT_PERIODS * periodMs
      if (this.#time.nowMs - lease.sinceMs <= limitMs) continue
      this.#end(lease)
      count++
    }
    if (count > 0) this.#events.onError(unconfirmed(count))
  }

  // --- closing

  /** Called when the consumer has sent CLS. */
  drain(): void {
    this.#isClosing = true
    for (const link of this.#links)
      if (link.responses.length > 0) this.#renewIfDue(link, performance.now())
  }

  /**
   * Tells the remaining handlers that the consumer waits no longer. A handler that has read its
   * signal may still postpone its message, until {@link abandon}. The other messages are given back
   * now.
   */
  abort(): void {
    for (const lease of this.#held.slice()) {
      if (!lease.isUnanswered) continue
      lease.loss = consumerClosed(lease)
      lease.message.checkSignal()
      lease.message.sendLateRequeue()
      if (!lease.isUnanswered) continue
      lease.handBack = encodeReq(lease.key, 0, false, 'interrupted')
      if (lease.message.watcher === undefined) this.#handBack(lease)
    }
  }

  get hasUnanswered(): boolean {
    return this.#held.length > 0
  }

  /** Gives back the messages that {@link abort} has left with their handlers. */
  abandon(): void {
    this.abort()
    for (const lease of this.#held.slice()) this.#handBack(lease)
  }

  #handBack(lease: Lease): void {
    if (!lease.isUnanswered) return
    const { loss } = lease
    this.respond(lease, lease.handBack)
    lease.loss = loss
  }

  /** Called just before the connections are destroyed. Call {@link abandon} first. */
  stop(): void {
    this.#isStopped = true
    this.#time.stop()
    this.#strays.clear()
  }

  // --- changes of state

  /** Removes a lease from the list of held and overdue leases. */
  #release(lease: Lease, event: 'respond' | 'lose'): void {
    const last = this.#held.pop()!
    if (last !== lease) {
      this.#held[lease.index] = last
      last.index = lease.index
    }
    lease.apply(event)
    if (lease.home.isOpen) lease.home.connection.inFlight--
    else this.#orphanCount--
  }

  #setOverdue(lease: Lease, error: Error): void {
    lease.apply('expire')
    lease.sinceMs = this.#time.nowMs
    lease.loss = error
    lease.message.checkSignal()
  }

  #lose(lease: Lease, error: Error): void {
    if (!lease.isUnanswered) return
    this.#release(lease, 'lose')
    this.#mayAffectRuns = true
    lease.loss = error
    lease.message.checkSignal()
  }

  #end(lease: Lease): void {
    lease.apply('end')
    this.#strays.delete(lease)
  }

  /**
   * Reports a lost lease, unless the run has already failed because of the loss, or will fail at
   * `max_run_time`.
   */
  #reportLoss(lease: Lease): void {
    const { message, blocked } = lease
    const isOverLimit = this.#isOverLimit(lease)
    // Report after the current callback, since listeners may call back into the holder.
    queueMicrotask(() => {
      if (!lease.wasStarted || message.isFailureReported) return
      if (blocked !== undefined) this.#events.onBlocked(blocked, message)
      else if (!isOverLimit) this.#events.onError(leaseLost(lease))
    })
  }

  /**
   * Whether the lease has reached `max_run_time`. One tick is allowed for, because nsqd counts from
   * the delivery and so reaches the limit a little earlier.
   */
  #isOverLimit({ message, maxRunMs, hasReachedLimit }: Lease): boolean {
    if (hasReachedLimit === true) return true
    return performance.now() - message.receivedAtMs >= maxRunMs - this.#time.tickMs
  }

  #reserve(): void {
    const reserved = this.unconfirmedCount >= MAX_UNCONFIRMED ? Infinity : this.#orphanCount
    if (reserved === this.#reserved) return
    this.#reserved = reserved
    this.#events.onReserved(reserved)
  }

  #update(): void {
    if (this.#suspect?.lease.loss !== undefined) this.#startSuspect()
    this.#reserve()
    for (const { connection } of this.#links) connection.endWhenDrained()
    const mayAffectRuns = this.#mayAffectRuns
    this.#mayAffectRuns = false
    this.#events.onChange(mayAffectRuns)
  }
}
