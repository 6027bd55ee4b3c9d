// Collections with a limit on their size, for entries that are cheap to compute or learn again.
// They cost nothing per lookup, because they do not track which entries were used. Where losing
// all entries at once would hurt, use `lru-cache` instead.

/** A map that empties itself when a new key would take it beyond `maxSize` entries. */
export class CappedMap<K, V> extends Map<K, V> {
  readonly #maxSize: number

  constructor(maxSize: number) {
    super()
    this.#maxSize = maxSize
  }

  override set(key: K, value: V): this {
    if (this.size >= this.#maxSize && !this.has(key)) this.clear()
    return super.set(key, value)
  }

  // The inherited methods insert without calling `set`.
  override getOrInsert(key: K, value: V): V {
    return this.getOrInsertComputed(key, () => value)
  }

  override getOrInsertComputed(key: K, compute: (key: K) => V): V {
    if (!this.has(key)) this.set(key, compute(key))
    return this.get(key)!
  }
}

/** A set that empties itself when a new value would take it beyond `maxSize` values. */
export class CappedSet<T> extends Set<T> {
  readonly #maxSize: number

  constructor(maxSize: number) {
    super()
    this.#maxSize = maxSize
  }

  override add(value: T): this {
    if (this.size >= this.#maxSize && !this.has(value)) this.clear()
    return super.add(value)
  }
}
