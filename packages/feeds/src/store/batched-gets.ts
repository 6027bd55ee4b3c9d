import type { Entry, Range, StoreReads } from './store.ts'

interface Batch {
  readonly keys: string[]
  readonly values: Promise<(string | undefined)[]>
}

/** Combines the gets of one tick into one read of the store. */
export class BatchedGets implements StoreReads {
  readonly #store: StoreReads
  #batch: Batch | undefined

  constructor(store: StoreReads) {
    this.#store = store
  }

  async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    const batch = (this.#batch ??= this.#begin())
    const start = batch.keys.length
    batch.keys.push(...keys)
    return (await batch.values).slice(start, start + keys.length)
  }

  range(range: Range): Promise<Entry[]> {
    return this.#store.range(range)
  }

  #begin(): Batch {
    const keys: string[] = []
    // A tick that is scheduled from a microtask runs after all other microtasks.
    const values = new Promise((resolve) => process.nextTick(resolve)).then(() => {
      this.#batch = undefined
      return this.#store.get(keys)
    })
    return { keys, values }
  }
}
