import type { Change, Entry, Range, Store } from './store.ts'

/** A cache that must be kept consistent with the store. */
export interface Observer {
  /** Called after a write, before its promise resolves. */
  changed(changes: readonly Change[]): void
  /** Drops everything, because any key may have changed. */
  forget(): void
}

/** A store that notifies observers of every write. */
export class ObservedStore implements Store {
  readonly #store: Store
  readonly #observers: Observer[] = []
  /** A write failed, and none has succeeded since. The database may still apply the failed write. */
  #isOutcomeUnknown = false

  constructor(store: Store) {
    this.#store = store
  }

  addObservers(...observers: readonly Observer[]): void {
    this.#observers.push(...observers)
  }

  get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.#store.get(keys)
  }

  range(range: Range): Promise<Entry[]> {
    return this.#store.range(range)
  }

  async write(changes: readonly Change[]): Promise<void> {
    try {
      await this.#store.write(changes)
    } catch (error) {
      this.#isOutcomeUnknown = true
      for (const observer of this.#observers) observer.forget()
      throw error
    }
    if (this.#isOutcomeUnknown) for (const observer of this.#observers) observer.forget()
    // An empty write never reaches the database, so it proves nothing.
    if (changes.length > 0) this.#isOutcomeUnknown = false
    for (const observer of this.#observers) observer.changed(changes)
  }

  close(): Promise<void> {
    return this.#store.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
