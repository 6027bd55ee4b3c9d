// In a synced log, a failed sync refuses the publishes that waited for it. Their messages
// stay in the segment, where they may later read as zeros. That is no loss, but looks like one.
//
// Each refused range is recorded as an empty file, `<from>-<to>.refused`. A disk that has just
// failed to store a segment's content would lose the content of this file too, while its journal
// can often still store a name.

import path from 'node:path'

import type { LogFiles } from '../files.ts'
import type { Range } from '../holes.ts'

const NAME = /^(\d{1,16})-(\d{1,16})\.refused$/

export function isRefusedRangeName(name: string): boolean {
  return NAME.test(name)
}

/** The messages of a log that were written, but whose publishes were refused. */
export class RefusedRanges {
  readonly #files: LogFiles
  readonly #folder: string
  /** Ascending and disjoint. */
  readonly #ranges: Range[] = []

  /** @param names the files in the log's folder. */
  constructor(files: LogFiles, folder: string, names: readonly string[]) {
    this.#files = files
    this.#folder = folder
    for (const name of names) {
      const match = NAME.exec(name)
      if (match !== null) this.#ranges.push([Number(match[1]), Number(match[2])])
    }
    this.#ranges.sort(([a], [b]) => a - b)
  }

  /** No new message may get a lower sequence number. */
  get endSequence(): number {
    return this.#ranges.at(-1)?.[1] ?? 0
  }

  /** How many of the messages `from`…`to` (exclusive) were refused. */
  countIn(from: number, to: number): number {
    let count = 0
    for (const [first, end] of this.#ranges)
      count += Math.max(Math.min(to, end) - Math.max(from, first), 0)
    return count
  }

  /** Consecutive failures share one file. */
  add(from: number, to: number): void {
    if (to <= Math.max(from, this.endSequence)) return
    const last = from <= this.endSequence ? this.#ranges.pop() : undefined
    const range: Range = [last?.[0] ?? from, to]
    this.#ranges.push(range)
    const files = this.#files
    try {
      if (last === undefined) files.close(files.open(this.#fileOf(range), 'append'))
      else files.rename(this.#fileOf(last), this.#fileOf(range))
    } catch {
      // After a restart, these messages count as lost if they cannot be read.
    }
  }

  /** Forgets the ranges that the log has deleted. */
  dropBelow(sequence: number): void {
    while (this.#ranges.length > 0 && this.#ranges[0]![1] <= sequence) {
      try {
        this.#files.remove(this.#fileOf(this.#ranges.shift()!))
      } catch {
        // The next start finds the file again.
      }
    }
  }

  #fileOf([from, to]: Range): string {
    return path.join(this.#folder, `${from}-${to}.refused`)
  }
}
