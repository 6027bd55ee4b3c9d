import { IN_FLIGHT } from '../../window/cells.ts'

interface RunsHost {
  stateOf(sequence: number): number
  requestTurn(): void
  /** Removes a message whose stopped run has ended, unless the run has finished it. */
  cancel(sequence: number): void
}

/**
 * What is known of the messages in flight beyond their state: their progress, and whether they are to
 * stop. Only the stops are saved. See docs/dev/results.md.
 */
export class Runs {
  /** JSON text, by sequence number. */
  readonly #progress = new Map<number, string>()
  readonly #stopped = new Set<number>()
  /** The stopped runs that have left flight since the last turn. */
  #ended: number[] = []
  readonly #host: RunsHost

  constructor(host: RunsHost) {
    this.#host = host
  }

  get isEmpty(): boolean {
    return this.#progress.size === 0 && this.#stopped.size === 0
  }

  /** The messages that must not run again. */
  get stopped(): ReadonlySet<number> {
    return this.#stopped
  }

  progressOf(sequence: number): string | undefined {
    return this.#progress.get(sequence)
  }

  setProgress(sequence: number, json: string): void {
    this.#progress.set(sequence, json)
  }

  /** Cancels a message as soon as it is not in flight. After a restart it may have left flight already. */
  stop(sequence: number): void {
    this.#stopped.add(sequence)
    if (this.#host.stateOf(sequence) !== IN_FLIGHT) this.leftFlight(sequence)
  }

  /** Called in the middle of a change of state, so the cancellation is left to {@link endRuns}. */
  leftFlight(sequence: number): void {
    this.#progress.delete(sequence)
    if (!this.#stopped.has(sequence)) return
    this.#ended.push(sequence)
    this.#host.requestTurn()
  }

  /** Must be called before the deliveries of each turn. */
  endRuns(): void {
    if (this.#ended.length === 0) return
    for (const sequence of this.#ended.splice(0)) {
      if (this.#host.stateOf(sequence) === IN_FLIGHT) continue
      this.#host.cancel(sequence)
      this.#stopped.delete(sequence)
    }
  }
}
