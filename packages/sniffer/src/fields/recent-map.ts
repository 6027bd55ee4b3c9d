/** Roughly the memory of an entry besides its texts. */
const ENTRY_BYTES = 250

/** A map that forgets the entries that were not used for longest. It has two generations, and drops the older whole. */
export class RecentMap<V> {
  /** How many generations it has dropped. */
  drops = 0
  readonly #generationBytes: number
  readonly #bytesOf: (key: string) => number
  #young = new Map<string, V>()
  #old = new Map<string, V>()
  #bytes = 0

  /** @param bytesOf the memory of the value under a key */
  constructor(maxBytes: number, bytesOf: (key: string) => number = () => 0) {
    this.#generationBytes = maxBytes / 2
    this.#bytesOf = bytesOf
  }

  get(key: string): V | undefined {
    const young = this.#young.get(key)
    if (young !== undefined) return young
    const old = this.#old.get(key)
    if (old !== undefined) this.set(key, old)
    return old
  }

  set(key: string, value: V): void {
    if (this.#young.has(key)) {
      this.#young.set(key, value)
      return
    }
    if (this.#bytes >= this.#generationBytes) {
      if (this.#old.size > 0) this.drops += 1
      this.#old = this.#young
      this.#young = new Map()
      this.#bytes = 0
    }
    this.#old.delete(key)
    this.#young.set(detached(key), value)
    this.#bytes += ENTRY_BYTES + key.length + this.#bytesOf(key)
  }
}

/** A copy, because a slice of a string keeps all of that string in memory. */
export function detached(text: string): string {
  return Buffer.from(text).toString()
}
