import type { Change, Entry, Range, Store } from './store.ts'

/** An in-memory store for tests. */
export class MemoryStore implements Store {
  readonly #values = new Map<string, string>()
  /** Sorted by UTF-8 bytes. */
  readonly #keys: string[] = []

  async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return keys.map((key) => this.#values.get(key))
  }

  async range({ after, before, limit, isBackward = false }: Range): Promise<Entry[]> {
    const first = lowerBound(this.#keys, (key) => byBytes(key, after) > 0)
    const end = lowerBound(this.#keys, (key) => byBytes(key, before) >= 0)
    const found = isBackward
      ? this.#keys.slice(Math.max(first, end - limit), end).toReversed()
      : this.#keys.slice(first, Math.min(end, first + limit))
    return found.map((key) => [key, this.#values.get(key)!])
  }

  async write(changes: readonly Change[]): Promise<void> {
    for (const [key, value] of changes) {
      const isPresent = this.#values.has(key)
      if (value === undefined) {
        if (isPresent) this.#keys.splice(this.#indexOf(key), 1)
        this.#values.delete(key)
      } else {
        if (!isPresent) this.#keys.splice(this.#indexOf(key), 0, key)
        this.#values.set(key, value)
      }
    }
  }

  async close(): Promise<void> {}

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #indexOf(key: string): number {
    return lowerBound(this.#keys, (other) => byBytes(other, key) >= 0)
  }
}

/** Compares by UTF-8 bytes. JavaScript's UTF-16 order differs between surrogates and U+E000 to U+FFFF. */
function byBytes(left: string, right: string): number {
  const length = Math.min(left.length, right.length)
  for (let at = 0; at < length; at++) {
    const difference = rank(left.charCodeAt(at)) - rank(right.charCodeAt(at))
    if (difference !== 0) return difference
  }
  return left.length - right.length
}

function rank(unit: number): number {
  if (unit < 0xd800) return unit
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800
}

/** Binary search for the first index at which the predicate is true. */
function lowerBound(keys: readonly string[], predicate: (key: string) => boolean): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (predicate(keys[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}
