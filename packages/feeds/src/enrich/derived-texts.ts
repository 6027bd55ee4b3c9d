import { LRUCache } from 'lru-cache'

import { nameOf, TIMELINES } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'

export interface Rendered {
  readonly text: string
  /** The activities and reactions in it to which a reader's own reactions would be added. */
  readonly subjects: readonly string[]
}

interface Derived {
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
export class DerivedTexts implements Observer {
  readonly #texts: LRUCache<string, Derived>
  /** By source. It includes texts that are still being computed. */
  readonly #dependents = new Map<string, Set<Derived>>()

  constructor(maxBytes: number) {
    this.#texts = new LRUCache({
      maxSize: Math.ceil(maxBytes),
      sizeCalculation: ({ key, rendered, sources }) =>
        ENTRY_BYTES + 2 * (key.length + rendered!.text.length) + SOURCE_BYTES * sources.size,
      dispose: (derived) => this.#unlink(derived),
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
    const derived: Derived = { key, sources: new Set(), rendered: undefined, isStale: false }
    try {
      derived.rendered = await compute({
        get: (keys) => {
          for (const one of keys) this.#link(derived, one)
          return store.get(keys)
        },
        range: (range) => {
          this.#link(derived, range.after)
          return store.range(range)
        },
      })
      if (derived.rendered !== undefined && !derived.isStale) this.#texts.set(key, derived)
      return derived.rendered
    } finally {
      // It may also have been too large to keep.
      if (this.#texts.peek(key) !== derived) this.#unlink(derived)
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
    for (const derived of this.#dependents.get(source) ?? []) {
      if (this.#texts.peek(derived.key) === derived) this.#texts.delete(derived.key)
      else this.#unlink(derived)
    }
  }

  #link(derived: Derived, key: string): void {
    if (derived.isStale) return
    const source = nameOf(key)
    derived.sources.add(source)
    this.#dependents.set(source, (this.#dependents.get(source) ?? new Set<Derived>()).add(derived))
  }

  #unlink(derived: Derived): void {
    derived.isStale = true
    for (const source of derived.sources) {
      const others = this.#dependents.get(source)
      others?.delete(derived)
      if (others?.size === 0) this.#dependents.delete(source)
    }
  }
}
