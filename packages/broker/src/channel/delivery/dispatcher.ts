// Hot: runs for every slice that is delivered.

import { isIdle, type Subscriber } from '../consumers/subscriber.ts'
import type { Delivery } from './delivery.ts'
import type { Isolation } from './isolation.ts'
import type { KeyScheduler } from '../order/key-scheduler.ts'
import { bringNearestForward } from './locality.ts'
import type { ChannelState } from '../state.ts'
import { FOR_HELD } from '../wakeups.ts'
import type { RateLimit } from '../rate/rate.ts'

/** Distributes a channel's messages among its ready subscribers. */
export class Dispatcher {
  readonly #state: ChannelState
  readonly #delivery: Delivery
  readonly #prefersNear: boolean
  readonly #onChanged: () => void
  readonly #ready: Subscriber[] = []
  /**
   * Whether the next share consists of redeliveries. Redeliveries alternate with new messages while
   * there are both.
   */
  #redeliversNext = false
  /** Whether the last call of {@link run} left messages undelivered. */
  #hasBacklog = false

  /**
   * @param prefersNear whether nearby subscribers go first while no messages are waiting.
   * @param onChanged called when the channel needs a new checkpoint.
   */
  constructor(
    state: ChannelState,
    delivery: Delivery,
    prefersNear: boolean,
    onChanged: () => void,
  ) {
    this.#state = state
    this.#delivery = delivery
    this.#prefersNear = prefersNear
    this.#onChanged = onChanged
  }

  get hasReady(): boolean {
    return this.#ready.length > 0
  }

  /** Adds a subscriber to the ready list if it has capacity. */
  list(subscriber: Subscriber): void {
    if (subscriber.isListed || subscriber.room() <= 0) return
    subscriber.isListed = true
    this.#ready.push(subscriber)
  }

  forget(subscriber: Subscriber): void {
    const listed = this.#ready.indexOf(subscriber)
    if (listed !== -1) this.#ready.splice(listed, 1)
    subscriber.isListed = false
  }

  /**
   * Dispatches the available messages below `released`.
   *
   * @param keys undefined without `order_by`, `fair_by` and `priorities`.
   * @param rate undefined without a rate limit.
   */
  run(
    released: number,
    keys: KeyScheduler | undefined,
    rate: RateLimit | undefined,
    isolation: Isolation,
  ): void {
    const { redelivery, wakeups } = this.#state
    const suspects = redelivery.suspectCount
    if (suspects === 0 && !isolation.isActive) {
      this.#distribute(released, keys, rate)
    } else {
      const hasChanged = this.#isolate(keys, rate, isolation)
      const reserved: Subscriber[] = []
      for (const subscriber of this.#ready.splice(0)) {
        if (isolation.isReserved(subscriber)) reserved.push(subscriber)
        else this.#ready.push(subscriber)
      }
      try {
        this.#distribute(released, keys, rate)
      } finally {
        for (const subscriber of reserved) this.#ready.push(subscriber)
      }
      if (hasChanged) wakeups.requestTurn()
    }
    // The number of suspects has changed, so request another turn: a new suspect needs a
    // subscriber, or a reserved subscriber may be free again.
    if (redelivery.suspectCount !== suspects) wakeups.requestTurn()
  }

  /** An estimate of how many messages {@link run} could deliver to idle subscribers. */
  countDeliverable(
    released: number,
    keys: KeyScheduler | undefined,
    rate: RateLimit | undefined,
  ): number {
    const { window, wakeups, redelivery, held } = this.#state
    const unread = Math.max(released - window.cursor, 0)
    const chosen = keys?.readyCount ?? (wakeups.isWaitingForDisk(FOR_HELD) ? 0 : held.count)
    const canDeliver =
      chosen + redelivery.suspectCount > 0 ||
      (keys === undefined && redelivery.isDue(held.position())) ||
      (unread > 0 && wakeups.mayMoveCursor && (keys?.canDeliverAtCursor ?? held.count === 0))
    return canDeliver ? Math.min(chosen + unread + redelivery.length, rate?.room(0) ?? Infinity) : 0
  }

  /**
   * Gives each idle subscriber one suspect, and drains a busy subscriber if suspects are left.
   * Returns whether a reservation changed.
   */
  #isolate(
    keys: KeyScheduler | undefined,
    rate: RateLimit | undefined,
    isolation: Isolation,
  ): boolean {
    const { redelivery } = this.#state
    let hasChanged = false
    const isAllowed = keys?.allowsDelivery ?? true
    for (const subscriber of isolation.inTurn(this.#ready)) {
      // A round of regular messages follows each suspect, so that many suspects do not stall the
      // channel.
      if (isolation.release(subscriber)) {
        hasChanged = true
        continue
      }
      if (redelivery.suspectCount === 0 || subscriber.room() <= 0) continue
      isolation.drain(subscriber, redelivery)
      if (!isAllowed || !isIdle(subscriber) || rate?.room(1) === 0) continue
      const before = subscriber.inFlight
      this.#delivery.deliverSuspect(subscriber)
      this.#onChanged()
      const delivered = subscriber.inFlight - before
      rate?.take(delivered)
      if (delivered === 0) continue
      isolation.reserve(subscriber)
      hasChanged = true
    }
    return hasChanged
  }

  /** How many of the waiting messages the ready subscribers could take. */
  #roomFor(waiting: number): number {
    let room = 0
    for (let i = 0; i < this.#ready.length && room < waiting; i++)
      room += Math.max(this.#ready[i]!.room(), 0)
    return Math.min(room, waiting)
  }

  #distribute(released: number, keys: KeyScheduler | undefined, rate: RateLimit | undefined): void {
    const { window, wakeups, redelivery, messages, held } = this.#state
    const prefersNear = this.#prefersNear && !this.#hasBacklog
    let mayDeliverHeld = true
    while (this.#ready.length > 0) {
      // Without a key scheduler, held messages are delivered in log order, and so before all unread
      // messages.
      const heldCount = keys === undefined ? held.count : 0
      const position = heldCount > 0 ? held.position() : window.cursor
      const canRedeliver = keys === undefined && redelivery.isDue(position)
      const canDeliverFresh =
        heldCount > 0
          ? mayDeliverHeld
          : window.cursor < released && wakeups.mayMoveCursor && (keys?.canDeliverAtCursor ?? true)
      const chosen = keys?.readyCount ?? 0
      if (!canRedeliver && !canDeliverFresh && chosen === 0) break
      const waiting =
        chosen || Math.max(released - window.cursor, 0) + heldCount + redelivery.length
      const allowed = rate === undefined ? Infinity : rate.room(this.#roomFor(waiting))
      if (allowed === 0) break
      const near = prefersNear ? bringNearestForward(this.#ready) : this.#ready.length
      const subscriber = this.#ready.shift()!
      const room = subscriber.room()
      if (room <= 0) {
        subscriber.isListed = false
        continue
      }
      const share = Math.min(room, Math.ceil(waiting / near), allowed)
      const before = messages.inFlightCount
      const isOverdue = redelivery.hasUrgent() || redelivery.nextTurn() <= position
      let mayContinue = true
      if (keys !== undefined) {
        if (canDeliverFresh) this.#delivery.deliverInOrder(subscriber, share, released, keys)
        else mayContinue = this.#delivery.deliverByKey(subscriber, share, keys)
        keys.lookahead.delivered(messages.inFlightCount - before)
        this.#onChanged()
      } else if (canRedeliver && (!canDeliverFresh || this.#redeliversNext || isOverdue)) {
        this.#redeliversNext = false
        this.#delivery.redeliver(subscriber, share)
        this.#onChanged()
      } else if (heldCount > 0) {
        this.#redeliversNext = true
        mayDeliverHeld = this.#delivery.deliverHeld(subscriber, share)
        this.#onChanged()
      } else {
        this.#redeliversNext = true
        if (this.#delivery.deliverFresh(subscriber, share, released)) this.#onChanged()
      }
      rate?.take(messages.inFlightCount - before)
      if (subscriber.room() > 0) this.#ready.push(subscriber)
      else subscriber.isListed = false
      if (!mayContinue) break
    }
    this.#hasBacklog =
      redelivery.length + (keys?.readyCount ?? held.count) > 0 || window.cursor < released
  }
}
