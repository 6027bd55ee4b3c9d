import { Combiner } from './combiner.ts'
import type { Entry, Range, StoreReads } from './store.ts'

const MAX_KEYS = 10_000

/** Combines the gets of one tick into few reads of the store. */
export class BatchedGets implements StoreReads {
  readonly #store: StoreReads
  readonly #gets: Combiner<readonly string[], (string | undefined)[]>

  constructor(store: StoreReads) {
    this.#store = store
    this.#gets = new Combiner(async (lists) => {
      const values = await store.get(lists.flat())
      let end = 0
      return lists.map(({ length }) => values.slice(end, (end += length)))
    }, MAX_KEYS)
  }

  get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.#gets.add(keys, keys.length)
  }

  range(range: Range): Promise<Entry[]> {
    return this.#store.range(range)
  }
}
