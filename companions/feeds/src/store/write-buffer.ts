import type { Change, Store } from './store.ts'

/** A write buffer over a store. Reads see the buffered changes, which the caller writes in one batch. */
export class WriteBuffer {
  readonly #store: Store
  readonly #values = new Map<string, string | undefined>()
  readonly #changed = new Set<string>()

  constructor(store: Store) {
    this.#store = store
  }

  /** Loads keys for later calls of {@link get}. */
  async load(keys: readonly string[]): Promise<void> {
    const missing = [...new Set(keys)].filter((key) => !this.#values.has(key))
    if (missing.length === 0) return
    const values = await this.#store.get(missing)
    for (const [at, key] of missing.entries()) this.#values.set(key, values[at])
  }

  get(key: string): string | undefined {
    if (!this.#values.has(key)) throw new Error(`${key} was not loaded`)
    return this.#values.get(key)
  }

  /** Without a value the key is deleted. */
  set(key: string, value: string | undefined): void {
    this.#values.set(key, value)
    this.#changed.add(key)
  }

  setAll(changes: readonly Change[]): void {
    for (const [key, value] of changes) this.set(key, value)
  }

  /** The keys with this prefix that were set, and that a range of the store would therefore miss. */
  changedKeys(prefix: string): string[] {
    return [...this.#changed].filter((key) => key.startsWith(prefix))
  }

  changes(): Change[] {
    return [...this.#changed].map((key) => [key, this.#values.get(key)])
  }
}
