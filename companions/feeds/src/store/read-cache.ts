import { LRUCache } from 'lru-cache'

import { COUNTS, nameOf, POSTED, REACTION_LISTS, TIMELINES } from './keys.ts'
import type { Observer } from './observed.ts'
import { type Change, type Entry, type Range, type StoreReads, textOfRange } from './store.ts'

/** The approximate overhead of a string, list or list element. */
const OBJECT_BYTES = 100
/** Cached ranges per feed. Few readers ask for others. */
const MAX_RANGES = 8
/** Caches the absence of reaction counts, which is as common as their presence. */
const ABSENT = '\0'
const CACHED_LISTS = [TIMELINES, POSTED, REACTION_LISTS]

/** The cached ranges of one feed, by their bounds. */
type Ranges = Map<string, Entry[]>

/**
 * A read-through cache of the store, since pages are read far more often than they change. A write invalidates by name,
 * which is the first two words of a key: `activity <id>`, `timeline <feed>`.
 */
export class ReadCache implements StoreReads, Observer {
  readonly #store: StoreReads
  readonly #texts: LRUCache<string, string>
  readonly #ranges: LRUCache<string, Ranges>
  /** The latest in-flight read of each name. A write removes the name, so that the stale result is not cached. */
  readonly #inFlight = new Map<string, object>()

  constructor(store: StoreReads, maxBytes: number) {
    const maxSize = Math.ceil(maxBytes / 2)
    this.#store = store
    this.#texts = new LRUCache({ maxSize, sizeCalculation: bytesOf })
    this.#ranges = new LRUCache({ maxSize, sizeCalculation: bytesIn })
  }

  changed(changes: readonly Change[]): void {
    if (this.#texts.size + this.#ranges.size + this.#inFlight.size === 0) return
    for (const [key] of changes) {
      const name = nameOf(key)
      this.#inFlight.delete(name)
      if (!this.#texts.delete(name)) this.#ranges.delete(name)
    }
  }

  forget(): void {
    this.#inFlight.clear()
    this.#texts.clear()
    this.#ranges.clear()
  }

  async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    const known = keys.map((key) => this.#texts.get(key))
    const missing = keys.filter((_, at) => known[at] === undefined)
    if (missing.length === 0) return known.map((text) => (text === ABSENT ? undefined : text))
    const read = () => this.#store.get(missing)
    const found = await this.#read(missing, read, (texts, name, at) => {
      const text = texts[at] ?? (name.startsWith(COUNTS) ? ABSENT : undefined)
      if (text !== undefined && name === nameOf(name)) this.#texts.set(name, text)
    })
    let next = 0
    return known.map((text) => (text === ABSENT ? undefined : (text ?? found[next++])))
  }

  async range(range: Range): Promise<Entry[]> {
    const { after, before } = range
    const name = nameOf(after)
    const isOfOneFeed = name !== after && before.startsWith(name)
    const isPage = isOfOneFeed && CACHED_LISTS.some((prefix) => name.startsWith(prefix))
    if (!isPage) return this.#store.range(range)
    const bounds = textOfRange(range)
    const known = this.#ranges.get(name)?.get(bounds)
    if (known !== undefined) return known
    const read = () => this.#store.range(range)
    return this.#read([name], read, (entries) => {
      const ranges = this.#ranges.get(name) ?? []
      this.#ranges.set(name, new Map([...[...ranges].slice(1 - MAX_RANGES), [bounds, entries]]))
    })
  }

  /** @param keep called for each name that was not written during the read */
  async #read<Found>(
    names: readonly string[],
    read: () => Promise<Found>,
    keep: (found: Found, name: string, at: number) => void,
  ): Promise<Found> {
    const reading = {}
    for (const name of names) this.#inFlight.set(name, reading)
    const isLast = (name: string): boolean => this.#inFlight.get(name) === reading
    try {
      const found = await read()
      names.forEach((name, at) => isLast(name) && keep(found, name, at))
      return found
    } finally {
      for (const name of names) if (isLast(name)) this.#inFlight.delete(name)
    }
  }
}

function bytesOf(text: string, key: string): number {
  return (
    OBJECT_BYTES +
    (text === ABSENT ? 2 * key.length : 0) +
    text.length * (/[\u0100-\uffff]/.test(text) ? 2 : 1)
  )
}

function bytesIn(ranges: Ranges): number {
  let bytes = 3 * OBJECT_BYTES
  for (const [bounds, entries] of ranges) {
    bytes += 3 * OBJECT_BYTES + bounds.length
    for (const [key, value] of entries) bytes += OBJECT_BYTES + key.length + value.length
  }
  return bytes
}
