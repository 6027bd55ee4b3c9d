import { Holes } from '../../log/holes.ts'
import { type Filter, filterOf, formatFilter } from '../../settings/values/filter.ts'
import type { StoredFilters } from '../../storage/stored-state.ts'

const MAX_FILTERS = 16
const MAX_REMOVED_RANGES = 1_000

/**
 * Tells which settled messages a channel has skipped, after its filter has changed. A checkpoint does
 * not say how a message was settled, and the current filter may judge it differently.
 *
 * What exceeds the limits counts as having been the channel's. A lookup reports such a message like
 * one that was emptied: as settled, without saying that a consumer has completed it.
 */
export class FilterHistory {
  /** Oldest first. Each was in effect until the cursor had reached `end`. */
  #former: { readonly filter: Filter; readonly end: number }[] = []
  /** The messages that were waiting when a narrower filter skipped them. */
  readonly #removed = new Holes()

  /** Records the filter that has just been replaced. */
  add(filter: Filter, cursor: number): void {
    if (cursor <= (this.#former.at(-1)?.end ?? 0)) return
    this.#former.push({ filter, end: cursor })
    if (this.#former.length > MAX_FILTERS)
      this.#former.splice(0, 2, { filter: [], end: this.#former[1]!.end })
  }

  addRemoved(sequence: number): void {
    if (sequence >= (this.#former.at(-1)?.end ?? 0)) return
    if (this.#removed.rangeCount < MAX_REMOVED_RANGES) this.#removed.add(sequence, sequence + 1)
  }

  wasRemoved(sequence: number): boolean {
    return this.#removed.skip(sequence) > sequence
  }

  /** Undefined if the current filter has judged the message. */
  filterAt(sequence: number): Filter | undefined {
    return this.#former.find(({ end }) => sequence < end)?.filter
  }

  /** For a replay, in which the current filter judges the messages again. */
  forgetFrom(sequence: number): void {
    for (const { filter, end } of this.#former.splice(0)) this.add(filter, Math.min(end, sequence))
    const earlier = [...this.#removed.inside(0, sequence)]
    this.#removed.clear()
    this.#removed.addSorted(earlier)
  }

  /** Also forgets the messages below `firstSequence`. Undefined if nothing is left. */
  toStored(channel: string, firstSequence: number): StoredFilters | undefined {
    this.#former = this.#former.filter(({ end }) => end > firstSequence)
    this.#removed.dropBelow(firstSequence)
    if (this.#former.length === 0) return undefined
    const former = this.#former.map(({ filter, end }) => ({ filter: formatFilter(filter), end }))
    return { channel, former, removed: this.#removed.ranges() }
  }

  static from({ former, removed }: StoredFilters): FilterHistory {
    const history = new FilterHistory()
    for (const { filter, end } of former) history.add(readFilter(filter), end)
    history.#removed.addSorted(removed)
    return history
  }
}

/** A later release may have written a syntax that this one lacks. */
function readFilter(text: string): Filter {
  try {
    return filterOf(text)
  } catch {
    return []
  }
}
