import { type Entry, type Range, type StoreReads, textOfRange } from './store.ts'

/**
 * Reads each range once, however many ask for it. All get the same list, and must not change it. It doesn't notice writes, so it is
 * made for one batch and then dropped.
 */
export class SharedRanges implements StoreReads {
  readonly #store: StoreReads
  readonly #ranges = new Map<string, Promise<Entry[]>>()

  constructor(store: StoreReads) {
    this.#store = store
  }

  get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.#store.get(keys)
  }

  range(range: Range): Promise<Entry[]> {
    const bounds = textOfRange(range)
    const entries = this.#ranges.get(bounds) ?? this.#store.range(range)
    this.#ranges.set(bounds, entries)
    return entries
  }
}
