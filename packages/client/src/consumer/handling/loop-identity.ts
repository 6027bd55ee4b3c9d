// Tells whether the body of a `for await` loop is awaiting the code that is running now.
//
// A stack trace names the function that contains the loop, but not which call of it. So if one
// function runs the loops of several consumers, the others must be ruled out: a loop that has moved
// on since is not waiting for anything.

import { asyncStack, definitionOf } from './async-stack.ts'

const runningLoops = new Set<LoopIdentity>()

export class LoopIdentity {
  readonly #definition: string | undefined
  readonly #isInBody: () => boolean
  /** Grows whenever the loop's body ends. */
  #turns = 0
  /**
   * Whether another loop of the same function has exited. That call may go on indefinitely, and
   * cannot be ruled out.
   */
  #isAmbiguous = false
  #hasClosedItself = false

  constructor(frame: NodeJS.CallSite | undefined, isInBody: () => boolean) {
    this.#definition = definitionOf(frame)
    this.#isInBody = isInBody
  }

  onStart(): void {
    runningLoops.add(this)
  }

  onTurn(): void {
    this.#turns++
  }

  onExit(): void {
    this.#turns++
    if (!runningLoops.delete(this) || this.#hasClosedItself) return
    for (const other of this.#others()) other.#isAmbiguous = true
  }

  /** Whether another loop of the same function is in its body. */
  get hasBusyTwin(): boolean {
    return this.#others().some((other) => other.#isInBody())
  }

  /**
   * Returns a test of whether this loop is awaiting the function that calls the test. Undefined if
   * it cannot be.
   */
  watchCall(): (() => boolean) | undefined {
    if (this.#definition === undefined || this.#isAmbiguous || !this.#isOnStack()) return undefined
    const suspects = this.#others()
      .filter((other) => other.#isInBody())
      .map((other) => [other, other.#turns] as const)
    return () => {
      const isAwaiting =
        suspects.every(([other, turns]) => other.#turns > turns) && this.#isOnStack()
      this.#hasClosedItself ||= isAwaiting
      return isAwaiting
    }
  }

  #isOnStack(): boolean {
    return asyncStack().some((frame) => definitionOf(frame) === this.#definition)
  }

  #others(): LoopIdentity[] {
    return [...runningLoops].filter((one) => one !== this && one.#definition === this.#definition)
  }
}
