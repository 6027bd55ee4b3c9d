// Pages are read far more often than they change: what was read before comes without a trip to the store.

import { LRUCache } from 'lru-cache'

import { COUNTS, nameOf, POSTED, REACTION_LISTS, TIMELINES } from './keys.ts'
import type { Observer } from './observed.ts'
import { type Change, type Entry, type Range, type StoreReads, textOfRange } from './store.ts'

/** What a text, a list or a place in a list takes besides its characters. */
const OBJECT_BYTES = 100
/** Parts of one feed that are kept. Readers who ask for others are few. */
const MOST_PARTS = 8
/** Stands for counts that do not exist, which are asked for as often as those that do. */
const ABSENT = '\0'
const CACHED_LISTS = [TIMELINES, POSTED, REACTION_LISTS]

/** Parts of a feed, by their bounds. */
type Parts = Map<string, Entry[]>

/**
 * Keeps in memory what was read of a store, until it is written. It does so by names, the first two words of keys: `activity <id>`,
 * `timeline <feed>`.
 */
export class KeptReads implements StoreReads, Observer {
  readonly #store: StoreReads
  readonly #texts: LRUCache<string, string>
  readonly #parts: LRUCache<string, Parts>
  /** Names that are being read, each with the reading that began last. One that is written leaves. */
  readonly #underWay = new Map<string, object>()

  /** @param mostBytes kept in memory */
  constructor(store: StoreReads, mostBytes: number) {
    const maxSize = Math.ceil(mostBytes / 2)
    this.#store = store
    this.#texts = new LRUCache({ maxSize, sizeCalculation: bytesOf })
    this.#parts = new LRUCache({ maxSize, sizeCalculation: bytesIn })
  }

  changed(changes: readonly Change[]): void {
    if (this.#texts.size + this.#parts.size + this.#underWay.size === 0) return
    for (const [key] of changes) {
      const name = nameOf(key)
      this.#underWay.delete(name)
      if (!this.#texts.delete(name)) this.#parts.delete(name)
    }
  }

  forget(): void {
    this.#underWay.clear()
    this.#texts.clear()
    this.#parts.clear()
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
    const known = this.#parts.get(name)?.get(bounds)
    if (known !== undefined) return known
    const read = () => this.#store.range(range)
    return this.#read([name], read, (entries) => {
      const parts = this.#parts.get(name) ?? []
      this.#parts.set(name, new Map([...[...parts].slice(1 - MOST_PARTS), [bounds, entries]]))
    })
  }

  /** @param keep is called for each name that nobody wrote meanwhile */
  async #read<Found>(
    names: readonly string[],
    read: () => Promise<Found>,
    keep: (found: Found, name: string, at: number) => void,
  ): Promise<Found> {
    const reading = {}
    for (const name of names) this.#underWay.set(name, reading)
    const isLast = (name: string): boolean => this.#underWay.get(name) === reading
    try {
      const found = await read()
      names.forEach((name, at) => isLast(name) && keep(found, name, at))
      return found
    } finally {
      for (const name of names) if (isLast(name)) this.#underWay.delete(name)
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

function bytesIn(parts: Parts): number {
  let bytes = 3 * OBJECT_BYTES
  for (const [bounds, entries] of parts) {
    bytes += 3 * OBJECT_BYTES + bounds.length
    for (const [key, value] of entries) bytes += OBJECT_BYTES + key.length + value.length
  }
  return bytes
}
