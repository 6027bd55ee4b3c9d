// Which messages a log must keep for its schedules. See docs/dev/schedules.md#what-the-log-keeps.

import type { Range } from '../log/holes.ts'
import { SequenceSet } from '../window/sequence-set.ts'

/** What may be deleted once the records up to some point are durable. */
export interface Release {
  /** Includes those records. */
  readonly written: Range
  readonly superseded: readonly number[]
  /** The floor that the last of those records states. */
  readonly floor: number
}

export class KeptRecords {
  /** Each schedule's latest record, and the superseded ones whose successors may not be durable yet. */
  readonly definitions = new SequenceSet()
  /** The records of removals from the floor on. Without them, an older record would bring its schedule back. */
  readonly removals = new SequenceSet()
  /** The jobs that are the only durable proof of their runs. */
  readonly jobs = new SequenceSet()
  /** The floor that the latest record states. */
  floor = 0
  /** Those of `definitions` and `jobs` that the records in {@link #written} supersede. */
  #superseded: number[] = []
  #written: Range | undefined

  get all(): readonly SequenceSet[] {
    return [this.definitions, this.removals, this.jobs]
  }

  /** Whether a message of the range, end exclusive, must stay. */
  keeps(from: number, to: number): boolean {
    return (
      this.definitions.next(from) < to || this.removals.next(from) < to || this.jobs.next(from) < to
    )
  }

  /** The floor that a new record at this sequence number may state. */
  floorAt(sequence: number): number {
    return Math.max(Math.min(this.definitions.next(0), sequence), this.floor)
  }

  /**
   * Keeps a new message, and what it supersedes until the message is durable.
   *
   * @param set one of this object's.
   * @returns a function that takes this back. Later calls must be taken back first.
   */
  add(
    set: SequenceSet,
    sequence: number,
    floor: number,
    superseded: readonly number[],
  ): () => void {
    const [written, before, count] = [this.#written, this.floor, this.#superseded.length]
    set.add(sequence)
    this.floor = Math.max(before, floor)
    this.#written = [written?.[0] ?? sequence, sequence + 1]
    for (const one of superseded) if (one > 0) this.#superseded.push(one)
    return () => {
      set.delete(sequence)
      this.floor = before
      this.#written = written
      this.#superseded.length = count
    }
  }

  /** Undefined if nothing was written since the last call. */
  takeRelease(): Release | undefined {
    const written = this.#written
    if (written === undefined) return undefined
    const superseded = this.#superseded
    this.#written = undefined
    this.#superseded = []
    return { written, superseded, floor: this.floor }
  }

  release({ superseded, floor }: Release): void {
    for (const one of superseded) if (!this.definitions.delete(one)) this.jobs.delete(one)
    const { removals } = this
    for (let one = removals.next(0); one < floor; one = removals.next(one)) removals.delete(one)
  }
}
