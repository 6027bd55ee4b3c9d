// Hot: every publish and every answer.

import { Awaited } from './awaited.ts'
import type { CommandName } from '../command-names.ts'

/** After such a pause no question is open any more. */
const QUIET = 1_000_000
/** A client that never had two questions open, in so many, always waits for its answers. */
const ENOUGH = 10

/**
 * Finds the command that a response belongs to. nsqd responds in order, but after missing bytes an unknown number of
 * earlier commands is still open. Until the next pause, each response is then paired with the oldest known command,
 * without a latency. That pairing is right from the first moment at which the client has no command open.
 */
export class Questions {
  /** Its columns belong to whoever has a position. */
  readonly awaited = new Awaited()
  #isInStep: boolean
  #isPipelined = false
  #asked = 0
  #mostOpen = 0
  /** When the client or nsqd last spoke; infinite where that is not known. */
  #lastAt = Number.POSITIVE_INFINITY

  /** @param isWhole whether everything so far was seen. */
  constructor(isWhole: boolean) {
    this.#isInStep = isWhole
  }

  /** @param topic where it publishes to. Returns the position in `awaited`, or -1. */
  ask(command: CommandName, topic: string, at: number): number {
    const isPause = at - this.#lastAt > QUIET
    const alwaysWaits = this.#asked >= ENOUGH && this.#mostOpen === 1
    this.#lastAt = at
    if (!this.#isInStep && (isPause || alwaysWaits)) this.settle()
    const position = this.awaited.push(command, topic, this.#isInStep ? at : Number.NaN)
    if (position === -1) this.lose()
    if (this.awaited.size > 1) this.#isPipelined = true
    if (!this.#isInStep) return position
    this.#asked += 1
    this.#mostOpen = Math.max(this.#mostOpen, this.awaited.size)
    return position
  }

  /** Whether the next response may belong to another command than the one it is paired with. */
  get isInDoubt(): boolean {
    return !this.#isInStep && (this.#isPipelined || this.awaited.size === 0)
  }

  /** The position of the command that this answers; -1 where it is not known. */
  answer(at: number): number {
    this.#lastAt = at
    return this.awaited.shift()
  }

  /** It is known that no question is open. */
  settle(): void {
    this.awaited.clear()
    this.#isInStep = true
  }

  /** Questions or answers are missing. */
  lose(): void {
    this.awaited.clear()
    this.#isInStep = false
    this.#lastAt = Number.POSITIVE_INFINITY
  }
}
