import { type Entry, type Range, type StoreReads, textOfRange } from './store.ts'

/**
 * Reads each range only once. Callers share the result and must not modify it. Writes do not invalidate it, so an
 * instance must be used for only one batch.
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
    return this.#ranges.getOrInsertComputed(bounds, () => this.#store.range(range))
  }
}
