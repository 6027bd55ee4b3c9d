// Lends a few producers to many queues.
//
// nsqd answers a connection's publishes in order, and closes the connection after a refusal. So a
// producer serves one queue at a time: the queue borrows it for as long as it has publishes without a
// result. A refusal, a slow topic or a full buffer then concerns no other queue.
// See docs/dev/job-clients.md#shared-connections.

import type { EventEmitter } from 'node:events'

import { type Producer, type ProducerPool, ServerError } from '@tsq/client'
import { backgroundTimers, systemTimers } from '@tsq/daemon'

import { STILL_FAILING } from './client-symbols.ts'

export type AnyProducer = Producer | ProducerPool

/** Up to this many producers, a queue that finds none free gets a new one at once. */
const PROMPT_PRODUCERS = 8
/** Beyond that a queue waits for a free one, and producers are added at this interval. */
const GROWTH_INTERVAL_MS = 20
/** How many are added if producers do come back, but not enough of them. */
const GROWTH_STEP = 2
/** Beyond this many, more producers would not make a busy nsqd faster. Those of refused queues do not count. */
const MAX_BUSY_PRODUCERS = 64
/** If no producer comes back for this many intervals, nsqd is not merely busy, and that limit is passed. */
const STALL_INTERVALS = 50
/** Every producer but the first is closed once it has been idle for one or two of these intervals. */
const IDLE_INTERVAL_MS = 5_000

/** What a queue learns from the producers. */
export interface Borrower {
  /** @param nodes how many nodes the producer has connected to so far. */
  onConnect(isAgain: boolean, nodes: number): void
  /** nsqd has refused a publish of this queue for lack of the declaration. */
  onUndeclared(): void
  onError(error: Error): void
  closedError(): Error
}

export interface ProducerSource {
  open(): AnyProducer
  /** A producer cannot reach a server. */
  onFailure(error: Error): void
}

interface Slot {
  readonly producer: AnyProducer
  /** The nodes to which it has connected. */
  readonly seen: Set<string>
  /** The nodes that have closed its connection to refuse a publish, until it has reconnected. */
  readonly refusedBy: Set<string>
  /** The current borrower, or else the latest. */
  borrower: Borrower | undefined
  isLent: boolean
  /** Whether nsqd has refused a publish since the producer was lent. */
  wasRefused: boolean
  wasUsed: boolean
}

interface Waiter {
  readonly lend: (slot: Slot) => void
  /** The value of `#rounds` when it began to wait. */
  readonly round: number
}

/** The producers of the queues that have the same servers and the same options for publishing. */
export class SharedProducers {
  readonly #source: ProducerSource
  readonly #borrowers = new Set<Borrower>()
  /** The first stays connected, and tells every queue when a node may have lost its declaration. */
  #slots: Slot[] = []
  readonly #waiters = new Map<Borrower, Waiter>()
  #rounds = 0
  /** For how many intervals no producer has come back. */
  #stalled = 0
  #stopGrowing: (() => void) | undefined
  #stopShrinking: (() => void) | undefined

  constructor(source: ProducerSource) {
    this.#source = source
  }

  get producers(): AnyProducer[] {
    return this.#slots.map(({ producer }) => producer)
  }

  get isUnused(): boolean {
    return this.#borrowers.size === 0
  }

  join(borrower: Borrower): void {
    if (this.#slots.length === 0) this.#open()
    this.#borrowers.add(borrower)
  }

  /**
   * Takes a queue out. If it still has a producer, that is closed, which gives the queue's publishes
   * their time to finish and then fails them. The last queue closes all producers.
   */
  async leave(borrower: Borrower): Promise<void> {
    this.#borrowers.delete(borrower)
    const isLeaving = (slot: Slot): boolean =>
      this.isUnused || (slot.isLent && slot.borrower === borrower)
    const [first] = this.#slots
    const leaving = this.#slots.filter(isLeaving)
    this.#slots = this.#slots.filter((slot) => !isLeaving(slot))
    if (this.isUnused) {
      this.#stopGrowing?.()
      this.#stopShrinking?.()
      this.#stopGrowing = this.#stopShrinking = undefined
    } else if (this.#slots.length === 0) this.#offer(this.#open(first!.seen))
    await Promise.all(leaving.map(({ producer }) => producer.close()))
  }

  /** Lends a producer, unless the queue has to {@link wait}. */
  take(borrower: Borrower): Slot | undefined {
    let free: Slot | undefined
    for (const slot of this.#slots) {
      if (slot.isLent) continue
      // One that is reconnecting after a refusal would delay any other queue.
      if (slot.refusedBy.size > 0 && slot.borrower !== borrower) continue
      if (free === undefined || slot.refusedBy.size > 0) free = slot
    }
    if (free === undefined && this.#slots.length < PROMPT_PRODUCERS) free = this.#open()
    return free && lent(free, borrower)
  }

  wait(borrower: Borrower, lend: (slot: Slot) => void): void {
    this.#waiters.set(borrower, { lend, round: this.#rounds })
    if (this.#stopGrowing !== undefined) return
    this.#stalled = 0
    this.#growLater()
  }

  /** Gives a waiting queue a new producer at once. */
  hurry(borrower: Borrower): void {
    if (this.#waiters.has(borrower)) this.#serve(borrower, this.#open())
  }

  giveBack(slot: Slot): void {
    slot.isLent = false
    if (this.#waiters.size > 0 && this.#slots.includes(slot)) this.#offer(slot)
  }

  #offer(slot: Slot): void {
    if (slot.isLent || slot.refusedBy.size > 0) return
    const [next] = this.#waiters.keys()
    if (next === undefined) return
    this.#stalled = 0
    this.#serve(next, slot)
  }

  #serve(borrower: Borrower, slot: Slot): void {
    const { lend } = this.#waiters.get(borrower)!
    this.#waiters.delete(borrower)
    lend(lent(slot, borrower))
  }

  #growLater(): void {
    this.#stalled++
    this.#stopGrowing = systemTimers.after(GROWTH_INTERVAL_MS, () => this.#grow())
  }

  /**
   * Serves the queues that have waited for a whole interval. If no producer has come back, all may
   * be stuck. Their number then doubles, so that a queue gets one even behind many stuck queues.
   */
  #grow(): void {
    const stalled = this.#stalled
    let room = stalled === 0 ? GROWTH_STEP : this.#slots.length
    if (stalled === 0 || stalled % STALL_INTERVALS !== 0) {
      const busy = this.#slots.filter(({ wasRefused }) => !wasRefused).length
      room = Math.min(room, MAX_BUSY_PRODUCERS - busy)
    }
    for (const [borrower, { round }] of this.#waiters) {
      if (round === this.#rounds || room-- <= 0) break
      this.hurry(borrower)
    }
    this.#rounds++
    this.#stopGrowing = undefined
    if (this.#waiters.size > 0) this.#growLater()
  }

  #shrinkLater(): void {
    this.#stopShrinking ??= backgroundTimers.after(IDLE_INTERVAL_MS, () => {
      const idle = new Set(this.#slots.slice(1).filter((one) => !one.isLent && !one.wasUsed))
      this.#slots = this.#slots.filter((slot) => !idle.has(slot))
      for (const slot of this.#slots) slot.wasUsed = false
      for (const { producer } of idle) void producer.close()
      this.#stopShrinking = undefined
      if (this.#slots.length > 1) this.#shrinkLater()
    })
  }

  /** @param seen the nodes of the producer that this one replaces. */
  #open(seen: Iterable<string> = []): Slot {
    const slot: Slot = {
      producer: this.#source.open(),
      seen: new Set(seen),
      refusedBy: new Set(),
      borrower: undefined,
      isLent: false,
      wasRefused: false,
      wasUsed: false,
    }
    this.#watch(slot)
    if (this.#slots.push(slot) > 1) this.#shrinkLater()
    return slot
  }

  #watch(slot: Slot): void {
    const { seen, refusedBy } = slot
    const producer = slot.producer as Producer
    const onFailure = (error: Error): void => {
      // The next connection may be to a node that has restarted.
      refusedBy.clear()
      this.#offer(slot)
      this.#source.onFailure(error)
    }
    ;(producer as EventEmitter).on(STILL_FAILING, onFailure)
    producer.on('error', (error) => {
      if (error instanceof ServerError && error.serverCode === 'E_UNDECLARED')
        return slot.borrower?.onUndeclared()
      for (const borrower of this.#audienceOf(slot)) borrower.onError(error)
      if (!(error instanceof ServerError)) onFailure(error)
    })
    producer.on('disconnect', (address, error) => {
      if (!(error instanceof ServerError) || slot.borrower === undefined) return
      refusedBy.add(address)
      slot.wasRefused = true
    })
    producer.on('connect', (address) => {
      const isAgain = seen.has(address)
      seen.add(address)
      const audience = refusedBy.delete(address) ? [slot.borrower!] : this.#audienceOf(slot)
      for (const borrower of audience) borrower.onConnect(isAgain, seen.size)
      this.#offer(slot)
    })
  }

  #audienceOf(slot: Slot): Borrower[] {
    if (slot === this.#slots[0]) return [...this.#borrowers]
    return slot.isLent ? [slot.borrower!] : []
  }
}

function lent(slot: Slot, borrower: Borrower): Slot {
  slot.borrower = borrower
  slot.isLent = true
  slot.wasRefused = false
  slot.wasUsed = true
  return slot
}

/** One queue's use of the shared producers. */
export class ProducerLoan {
  readonly #shared: SharedProducers
  readonly #borrower: Borrower
  #slot: Slot | undefined
  #uses = 0
  /** Set while uses wait for a producer. Later ones then wait too, which keeps their order. */
  #turn: Promise<Slot> | undefined
  #waiting = 0
  #isClosed = false

  constructor(shared: SharedProducers, borrower: Borrower) {
    this.#shared = shared
    this.#borrower = borrower
    shared.join(borrower)
  }

  /**
   * Runs `publish` with a producer, in the order of the calls, and at once if one is free.
   *
   * @param publish must reject rather than throw, and end only when its publishes have.
   */
  use<T>(publish: (producer: AnyProducer) => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(this.#borrower.closedError())
    if (this.#uses++ === 0) this.#borrow()
    const result = this.#turn === undefined ? publish(this.#slot!.producer) : this.#inTurn(publish)
    result.then(this.#onEnd, this.#onEnd)
    return result
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#shared.hurry(this.#borrower)
    if (this.#turn !== undefined) await this.#turn
    await this.#shared.leave(this.#borrower)
  }

  #borrow(): void {
    this.#slot = this.#shared.take(this.#borrower)
    if (this.#slot === undefined)
      this.#turn = new Promise((lend) => this.#shared.wait(this.#borrower, lend))
  }

  async #inTurn<T>(publish: (producer: AnyProducer) => Promise<T>): Promise<T> {
    this.#waiting++
    this.#slot = await this.#turn!
    if (--this.#waiting === 0) this.#turn = undefined
    return publish(this.#slot.producer)
  }

  readonly #onEnd = (): void => {
    if (--this.#uses === 0) this.#shared.giveBack(this.#slot!)
  }
}
