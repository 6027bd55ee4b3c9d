// Distributes RDY over all connections of a consumer, and backs off after failures. It does no I/O:
// connections and the clock are small interfaces.
//
//   normal ─failure─► blocked (RDY 0 everywhere) ─time─► probing (RDY 1 on one) ─result─► blocked or normal
//
// RDY is distributed in two ways. When `maxInFlight` is enough for all connections, each gets a
// fixed share. Otherwise they take turns at RDY 1: an idle connection keeps it for one slot of a
// few tens of milliseconds, a busy one for ten slots, and idle and busy connections alternate.

import type { Alarm, Clock } from './clock.ts'
import type { BackoffStrategy } from '../backoff.ts'

/** What ReadyControl needs of a subscribed connection. */
export interface ReadyPeer {
  readonly maxRdyCount: number
  readonly roundTripMs: number
  /** Messages delivered and not yet finished or requeued. */
  readonly inFlight: number
  sendReady(count: number): void
}

export interface ReadyHooks {
  onBackoff(level: number, durationMs: number): void
  onResume(): void
}

export interface ReadySettings {
  readonly maxInFlight: number
  readonly maxBackoffMs: number
  readonly readyCycleMs: number
  readonly strategy: BackoffStrategy
  readonly random?: () => number
}

export type Phase = 'normal' | 'blocked' | 'probing'
/** The response to a message: FIN, REQ, or REQ without back-off. */
export type Outcome = 'success' | 'failure' | 'continue'

const MIN_SLOT_MS = 20
/** A connection that delivers keeps its turn for this many slots. */
const BUSY_SLOTS = 10
const STARVED_RATIO = 0.85

interface Share {
  readonly peer: ReadyPeer
  rdy: number
  /** The last RDY sent that was not 0. */
  lastRdy: number
  grantedAt: number
  idleSince: number
  /** Whether a message arrived since the last tick, and since the turn began. */
  hasDelivered: boolean
  isBusy: boolean
}

export class ReadyControl {
  readonly #clock: Clock
  readonly #hooks: ReadyHooks
  readonly #settings: ReadySettings
  readonly #random: () => number
  readonly #shares = new Map<ReadyPeer, Share>()
  #maxInFlight: number
  #reserved = 0
  #phase: Phase = 'normal'
  #level = 0
  #isPaused = false
  #isStopped = false
  #backoffAlarm: Alarm | undefined
  #turnAlarm: Alarm | undefined
  #isBusyNext = false
  /** Whether RDY is withheld for the messages that connections have beyond their shares. */
  #hasSurplus = false

  constructor(clock: Clock, settings: ReadySettings, hooks: ReadyHooks) {
    this.#clock = clock
    this.#settings = settings
    this.#hooks = hooks
    this.#random = settings.random ?? Math.random
    this.#maxInFlight = settings.maxInFlight
  }

  get phase(): Phase {
    return this.#phase
  }

  get level(): number {
    return this.#level
  }

  get maxInFlight(): number {
    return this.#maxInFlight
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Whether some connection has nearly as many messages in flight as its RDY count allows. */
  get isStarved(): boolean {
    for (const { peer, lastRdy } of this.#shares.values()) {
      if (peer.inFlight > 0 && peer.inFlight >= Math.floor(lastRdy * STARVED_RATIO)) return true
    }
    return false
  }

  /**
   * Whether some connection delivers nothing more until one of its messages in flight is settled.
   */
  get isExhausted(): boolean {
    for (const { peer, rdy } of this.#shares.values()) {
      if (peer.inFlight > 0 && peer.inFlight >= rdy) return true
    }
    return false
  }

  /** The sum over all connections; never exceeds `maxInFlight`. */
  get totalReady(): number {
    let total = 0
    for (const share of this.#shares.values()) total += share.rdy
    return total
  }

  add(peer: ReadyPeer): void {
    this.#shares.set(peer, {
      peer,
      rdy: 0,
      lastRdy: 0,
      // A random time in the past second, so that peers added together take turns in random order.
      grantedAt: -1_000 * this.#random(),
      idleSince: 0,
      hasDelivered: false,
      isBusy: false,
    })
    // One more peer makes the slots shorter.
    this.#turnAlarm?.cancel()
    this.#turnAlarm = undefined
    this.#distribute()
  }

  remove(peer: ReadyPeer): void {
    if (this.#shares.delete(peer)) this.#distribute()
  }

  setMaxInFlight(count: number): void {
    this.#maxInFlight = count
    this.#distribute()
  }

  /** Withholds this much of `maxInFlight` from the connections. Infinity stops all deliveries. */
  setReserved(count: number): void {
    if (count === this.#reserved) return
    this.#reserved = count
    this.#distribute()
  }

  /** How many more messages are in flight than `maxInFlight` allows; 0 while deliveries are held back anyway. */
  get excess(): number {
    const limit = this.#limit()
    if (limit === 0 || this.#phase !== 'normal') return 0
    let inFlight = 0
    for (const peer of this.#shares.keys()) inFlight += peer.inFlight
    return Math.max(inFlight - limit, 0)
  }

  /**
   * Gives the other connections less while one has more messages in flight than its share, as the
   * first has when a second connects. A caller must repeat this until those messages are settled.
   */
  rebalance(): void {
    if (this.#turnAlarm !== undefined) return
    let hasSurplus = false
    for (const { peer, rdy } of this.#shares.values()) hasSurplus ||= peer.inFlight > rdy
    this.#hasSurplus ||= hasSurplus
    if (this.#hasSurplus) this.#distribute()
  }

  pause(): void {
    this.#isPaused = true
    this.#distribute()
  }

  resume(): void {
    this.#isPaused = false
    this.#distribute()
  }

  /** Stops sending RDY, because the connections are closing. */
  stop(): void {
    this.#isStopped = true
    this.#backoffAlarm?.cancel()
    this.#turnAlarm?.cancel()
  }

  /** Hot. Call when a message arrives. */
  onMessage(peer: ReadyPeer): void {
    if (this.#turnAlarm === undefined) return
    const share = this.#shares.get(peer)
    if (share !== undefined) share.hasDelivered = true
  }

  /** Hot. Call before the FIN or REQ of a message is written. */
  onOutcome(outcome: Outcome): void {
    if (outcome !== 'failure' && this.#level === 0) return
    if (this.#phase === 'blocked' || this.#isStopped) return
    const { strategy, maxBackoffMs } = this.#settings
    if (outcome === 'success') this.#level--
    else if (outcome === 'failure' && strategy(this.#level + 1) <= maxBackoffMs) this.#level++
    if (this.#level > 0) {
      this.#block(Math.min(strategy(this.#level), maxBackoffMs))
    } else if (outcome === 'success') {
      this.#phase = 'normal'
      this.#distribute()
      this.#hooks.onResume()
    }
  }

  /** Hot. Call after a message was settled and its connection's `inFlight` was decremented. */
  onSettled(peer: ReadyPeer): void {
    if (this.#turnAlarm === undefined) return
    const share = this.#shares.get(peer)
    if (share?.rdy === 0) this.#grant()
  }

  // --- back-off

  #block(durationMs: number): void {
    this.#phase = 'blocked'
    this.#distribute()
    this.#backoffAlarm?.cancel()
    this.#backoffAlarm = this.#clock.after(durationMs, () => this.#probe())
    this.#hooks.onBackoff(this.#level, durationMs)
  }

  #probe(): void {
    this.#phase = 'probing'
    // Probe a random connection, regardless of whose turn it is.
    for (const share of this.#shares.values()) share.grantedAt = -1_000 * this.#random()
    this.#distribute()
  }

  // --- distribution

  /** The total RDY count allowed in the current phase. */
  #limit(): number {
    if (this.#isPaused || this.#phase === 'blocked') return 0
    const available = Math.max(this.#maxInFlight - this.#reserved, 0)
    return this.#phase === 'probing' ? Math.min(1, available) : available
  }

  #distribute(): void {
    if (this.#isStopped) return
    const limit = this.#limit()
    const peers = this.#shares.size
    if (limit > 0 && peers > limit) {
      this.#takeTurns(limit)
      return
    }
    this.#turnAlarm?.cancel()
    this.#turnAlarm = undefined
    const raises: (() => void)[] = []
    for (const [share, count] of this.#countsFor(limit)) {
      if (count > share.rdy) raises.push(() => this.#send(share, count))
      else this.#send(share, count)
    }
    // Lower some before raising others, so that the sum never exceeds the limit.
    for (const raise of raises) raise()
  }

  #countsFor(limit: number): Map<Share, number> {
    const peers = this.#shares.size
    const counts = new Map<Share, number>()
    let surplus = 0
    for (const share of this.#shares.values()) {
      const even = Math.floor(limit / peers) + (counts.size < limit % peers ? 1 : 0)
      const count = Math.min(even, share.peer.maxRdyCount)
      counts.set(share, count)
      surplus += Math.max(share.peer.inFlight - count, 0)
    }
    this.#hasSurplus &&= surplus > 0
    if (!this.#hasSurplus) return counts
    for (const [share, count] of counts) {
      const withheld = Math.min(surplus, Math.max(count - share.peer.inFlight, 0))
      counts.set(share, count - withheld)
      surplus -= withheld
    }
    return counts
  }

  #send(share: Share, count: number): void {
    if (share.rdy === count) return
    share.rdy = count
    if (count > 0) share.lastRdy = count
    share.peer.sendReady(count)
  }

  #takeTurns(limit: number): void {
    for (const share of this.#shares.values()) {
      if (share.rdy > 1) this.#send(share, 1)
    }
    let excess = this.totalReady - limit
    for (const share of this.#shares.values()) {
      if (excess <= 0) break
      if (share.rdy === 0) continue
      this.#send(share, 0)
      excess--
    }
    this.#grant()
    if (this.#turnAlarm === undefined) this.#nextTick()
  }

  /** How long a slot is, so that every peer gets a turn within a cycle. */
  #slotMs(): number {
    const turns = this.#shares.size / Math.max(1, this.#limit())
    return Math.max(MIN_SLOT_MS, this.#settings.readyCycleMs / turns)
  }

  #nextTick(): void {
    this.#turnAlarm = this.#clock.after(this.#slotMs(), () => {
      this.#turnAlarm = undefined
      this.#endTurns()
      this.#distribute()
    })
  }

  #endTurns(): void {
    const now = this.#clock.now()
    const slotMs = this.#slotMs()
    for (const share of this.#shares.values()) {
      if (share.rdy === 0) continue
      if (share.hasDelivered || share.peer.inFlight > 0) {
        share.isBusy = true
        share.idleSince = now
      }
      share.hasDelivered = false
      // A message may still be on its way, so a turn lasts at least two round trips, but no longer
      // than a cycle. Timers may fire slightly early.
      const inTransitMs = Math.min(2 * share.peer.roundTripMs, this.#settings.readyCycleMs)
      const idleTimeoutMs = Math.max(slotMs, inTransitMs) - 2
      const isIdle = now - share.idleSince >= idleTimeoutMs
      const isTurnOver = now - share.grantedAt >= idleTimeoutMs * BUSY_SLOTS
      if (isIdle || isTurnOver) this.#send(share, 0)
      if (isIdle) share.isBusy = false
    }
  }

  /** Grants RDY 1 to the next connections in turn, up to the limit. */
  #grant(): void {
    const now = this.#clock.now()
    for (let free = this.#limit() - this.#taken(); free > 0; free--) {
      const next = this.#next()
      if (next === undefined) return
      next.grantedAt = now
      next.idleSince = now
      next.hasDelivered = false
      this.#send(next, 1)
    }
  }

  /**
   * A connection whose message is still being handled counts even at RDY 0. While probing only RDY
   * counts.
   */
  #taken(): number {
    if (this.#phase === 'probing') return this.totalReady
    let taken = 0
    for (const share of this.#shares.values()) taken += Math.max(share.rdy, share.peer.inFlight)
    return taken
  }

  /** The peer that has waited longest, alternating between busy and idle ones. */
  #next(): Share | undefined {
    let busy: Share | undefined
    let idle: Share | undefined
    for (const share of this.#shares.values()) {
      if (share.rdy > 0) continue
      if (this.#phase === 'normal' && share.peer.inFlight > 0) continue
      if (share.isBusy) {
        if (busy === undefined || share.grantedAt < busy.grantedAt) busy = share
      } else if (idle === undefined || share.grantedAt < idle.grantedAt) idle = share
    }
    if (busy === undefined || idle === undefined) return busy ?? idle
    this.#isBusyNext = !this.#isBusyNext
    return this.#isBusyNext ? busy : idle
  }
}
