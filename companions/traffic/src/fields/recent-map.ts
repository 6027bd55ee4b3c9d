import { LRUCache } from 'lru-cache'

/** Roughly the memory of an entry besides its texts. */
const ENTRY_BYTES = 250

/** An LRU cache that is limited by memory, and whose keys may be slices of large texts. */
export class RecentMap<V extends {}> {
  /** How many entries it has evicted. */
  drops = 0
  readonly #cache: LRUCache<string, V>

  /** @param bytesOf the memory of the value under a key */
  constructor(maxBytes: number, bytesOf: (key: string) => number = () => 0) {
    this.#cache = new LRUCache<string, V>({
      maxSize: maxBytes,
      sizeCalculation: (_, key) => ENTRY_BYTES + key.length + bytesOf(key),
      dispose: (_value, _key, reason) => void (this.drops += Number(reason === 'evict')),
    })
  }

  get(key: string): V | undefined {
    return this.#cache.get(key)
  }

  set(key: string, value: V): void {
    this.#cache.set(this.#cache.has(key) ? key : detached(key), value)
  }
}

/** A copy, because a slice of a string keeps all of that string in memory. */
export function detached(text: string): string {
  return Buffer.from(text).toString()
}
