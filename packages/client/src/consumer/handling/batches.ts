// Decides when waiting messages become a batch. Until then they stay in Deliveries, which keeps
// them from timing out and returns them unread at close.

import { performance } from 'node:perf_hooks'
import { type Alarm, alarmOnEither, type Clock } from '../clock.ts'
import type { Deliveries } from '../deliveries.ts'
import type { Message } from '../message.ts'

/** How long a batch waits for other connections once one of them can deliver no more. */
const EXHAUSTED_WAIT_MS = 20

export interface BatchSettings {
  readonly size: number
  readonly waitMs: number
  readonly brokerClock: Clock | undefined
  /** Whether some connection delivers nothing more until one of its messages is settled. */
  isExhausted(): boolean
  /**
   * Whether a message gets a batch of its own. A call that hangs cannot be split, and costs each
   * of its messages an attempt, so a message's last retry must not depend on the others.
   */
  runsAlone(message: Message): boolean
  onDue(): void
}

export class Batches {
  readonly #deliveries: Deliveries
  readonly #settings: BatchSettings
  #alarm: Alarm | undefined
  /** The oldest waiting message when the alarm was set, and when its batch is due. */
  #oldest: Message | undefined
  #dueAtMs = Infinity

  constructor(deliveries: Deliveries, settings: BatchSettings) {
    this.#deliveries = deliveries
    this.#settings = settings
  }

  /**
   * Starts the next batch if it is full or due; it may turn out empty. Otherwise `onDue` is called
   * when it is due.
   *
   * @param isIdle whether no handler is running, so that nothing will make room for more messages.
   */
  take(nowMs: number, isIdle: boolean): Message[] | undefined {
    const deliveries = this.#deliveries
    const { size } = this.#settings
    const oldest = deliveries.next!
    const isFull = deliveries.waitingCount >= size || this.#settings.runsAlone(oldest)
    if (!isFull && !this.#isDue(oldest, isIdle)) return undefined
    this.reset()
    const batch: Message[] = []
    while (batch.length < size) {
      const { next } = deliveries
      if (batch.length > 0 && next !== undefined && this.#settings.runsAlone(next)) break
      const message = deliveries.take(nowMs)
      if (message === undefined) break
      batch.push(message)
      if (this.#settings.runsAlone(message)) break
    }
    return batch
  }

  reset(): void {
    this.#alarm?.cancel()
    this.#oldest = undefined
    this.#dueAtMs = Infinity
  }

  #isDue(oldest: Message, isIdle: boolean): boolean {
    const settings = this.#settings
    if (oldest !== this.#oldest) this.reset()
    const nowMs = performance.now()
    // Well before Deliveries would return it unread.
    let dueAtMs = oldest.receivedAtMs + Math.min(settings.waitMs, oldest.maxWaitMs / 2)
    if (isIdle && settings.isExhausted()) dueAtMs = Math.min(dueAtMs, nowMs + EXHAUSTED_WAIT_MS)
    if (Math.min(dueAtMs, this.#dueAtMs) <= nowMs) return true
    if (dueAtMs >= this.#dueAtMs) return false
    this.reset()
    this.#oldest = oldest
    this.#dueAtMs = dueAtMs
    this.#alarm = alarmOnEither(settings.brokerClock, dueAtMs - nowMs, () => {
      this.#dueAtMs = -Infinity
      settings.onDue()
    })
    return false
  }
}
