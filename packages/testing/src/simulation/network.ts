// Simulated traffic. A message is a callback that runs at its receiver, so each simulation keeps its own protocol.

import type { Random } from '../random.ts'
import type { Scheduler } from './timeline.ts'

/** Sums of fractional times may be off by this much. */
const ROUNDING_MS = 1e-6

/** Read for each message, so they may change during a run. */
export interface Conditions {
  /** The chance that a packet is lost. */
  loss?(): number
  /** The chance that a packet arrives twice. */
  duplication?(): number
  delayMs(): number
}

/** Carries packets, which may be lost, duplicated and reordered, and connections, which are reliable. */
export class Network {
  readonly #random: Random
  readonly #conditions: Conditions

  constructor(random: Random, conditions: Conditions) {
    this.#random = random
    this.#conditions = conditions
  }

  /** Sends a packet. */
  send(receiver: Scheduler, arrive: () => void): void {
    const conditions = this.#conditions
    if (this.#happens(conditions.loss?.())) return
    const copies = this.#happens(conditions.duplication?.()) ? 2 : 1
    for (let i = 0; i < copies; i++) receiver.after(conditions.delayMs(), arrive)
  }

  /** Opens one direction of a connection. */
  pipe(receiver: Scheduler, blockedMs?: () => number): Pipe {
    return new Pipe(receiver, () => this.#conditions.delayMs(), blockedMs)
  }

  #happens(chance: number | undefined): boolean {
    return chance !== undefined && this.#random.chance(chance)
  }
}

/** One direction of a connection. As with TCP, messages arrive once and in order, whatever their delays. */
export class Pipe {
  readonly #receiver: Scheduler
  readonly #delayMs: () => number
  readonly #blockedMs: (() => number) | undefined
  readonly #inTransit: (() => void)[] = []

  /** @param blockedMs for how much longer the path drops packets. Messages wait for that long, as if retransmitted. */
  constructor(receiver: Scheduler, delayMs: () => number, blockedMs?: () => number) {
    this.#receiver = receiver
    this.#delayMs = delayMs
    this.#blockedMs = blockedMs
  }

  send(arrive: () => void): void {
    this.#inTransit.push(arrive)
    this.#receiver.after(this.#delayMs(), this.#deliver)
  }

  /** Loses what is in transit. */
  clear(): void {
    this.#inTransit.length = 0
  }

  readonly #deliver = (): void => {
    const blockedMs = this.#blockedMs?.() ?? 0
    if (blockedMs > ROUNDING_MS) this.#receiver.after(blockedMs, this.#deliver)
    else this.#inTransit.shift()?.()
  }
}

/** Messages that arrive only on request, for a simulation that chooses their order itself instead of their delays. */
export class HeldMessages {
  readonly #inTransit: (() => void)[] = []

  get count(): number {
    return this.#inTransit.length
  }

  send(arrive: () => void): void {
    this.#inTransit.push(arrive)
  }

  /** Delivers one message, if there is one. @param index 0 for the oldest. */
  deliver(index = 0): void {
    this.#inTransit.splice(index, 1)[0]?.()
  }
}
