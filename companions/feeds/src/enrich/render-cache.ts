import { LRUCache } from 'lru-cache'

import { nameOf, TIMELINES } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'

export interface Rendered {
  readonly text: string
  /** The activities and reactions in it to which a reader's own reactions would be added. */
  readonly subjects: readonly string[]
}

interface CacheEntry {
  readonly key: string
  /** The names of the keys and lists that were read for it. */
  readonly sources: Set<string>
  rendered: Rendered | undefined
  isStale: boolean
}

/** The approximate memory of one entry, and of each of its sources. */
const ENTRY_BYTES = 400
const SOURCE_BYTES = 300

/** Caches texts that are computed from the store, until anything that was read for them is written. */
export class RenderCache implements Observer {
  readonly #texts: LRUCache<string, CacheEntry>
  /** By source. It includes texts that are still being computed. */
  readonly #dependents = new Map<string, Set<CacheEntry>>()

  constructor(maxBytes: number) {
    this.#texts = new LRUCache({
      maxSize: Math.ceil(maxBytes),
      sizeCalculation: ({ key, rendered, sources }) =>
        ENTRY_BYTES + 2 * (key.length + rendered!.text.length) + SOURCE_BYTES * sources.size,
      dispose: (entry) => this.#unlink(entry),
    })
  }

  cached(key: string): Rendered | undefined {
    return this.#texts.get(key)?.rendered
  }

  /** `compute` must read only through the store that it is given. */
  async derive(
    key: string,
    store: StoreReads,
    compute: (store: StoreReads) => Promise<Rendered | undefined>,
  ): Promise<Rendered | undefined> {
    const entry: CacheEntry = { key, sources: new Set(), rendered: undefined, isStale: false }
    try {
      entry.rendered = await compute({
        get: (keys) => {
          for (const one of keys) this.#link(entry, one)
          return store.get(keys)
        },
        range: (range) => {
          this.#link(entry, range.after)
          return store.range(range)
        },
      })
      if (entry.rendered !== undefined && !entry.isStale) this.#texts.set(key, entry)
      return entry.rendered
    } finally {
      // It may also have been too large to keep.
      if (this.#texts.peek(key) !== entry) this.#unlink(entry)
    }
  }

  changed(changes: readonly Change[]): void {
    if (this.#dependents.size === 0) return
    for (const [key] of changes) {
      if (!key.startsWith(TIMELINES)) this.#invalidate(nameOf(key))
    }
  }

  forget(): void {
    for (const source of this.#dependents.keys()) this.#invalidate(source)
  }

  #invalidate(source: string): void {
    for (const entry of this.#dependents.get(source) ?? []) {
      if (this.#texts.peek(entry.key) === entry) this.#texts.delete(entry.key)
      else this.#unlink(entry)
    }
  }

  #link(entry: CacheEntry, key: string): void {
    if (entry.isStale) return
    const source = nameOf(key)
    entry.sources.add(source)
    this.#dependents.set(source, (this.#dependents.get(source) ?? new Set<CacheEntry>()).add(entry))
  }

  #unlink(entry: CacheEntry): void {
    entry.isStale = true
    for (const source of entry.sources) {
      const others = this.#dependents.get(source)
      others?.delete(entry)
      if (others?.size === 0) this.#dependents.delete(source)
    }
  }
}
