// Hot: runs for every publish with an id to an ordered partition. See docs/dev/partitions.md#ids-across-keys.

import { murmurHash } from '../base/murmur-hash.ts'
import type { JsonValue } from '../json/json-value.ts'
import { ValueFinder } from '../json/value-finder.ts'
import type { IdTable } from './id-table.ts'

const HASH_WORDS = 4
const HASH_BYTES = 16
export const KEY_BYTES = 8
const NO_KEY = -1
/** The same for all readers, so that a publish is searched for its key once. */
const KEY_SEED = 0

/** Reads the key of a message, and combines it with an id. */
export class PairReader {
  /** 52 bits of the last key's hash. Never 0. Only the keys of one id must be told apart. */
  key = NO_KEY
  readonly #finder: ValueFinder
  readonly #seed: number
  /** The hash of an id, followed by a key. */
  readonly #pair = new Uint8Array(HASH_BYTES + KEY_BYTES)
  readonly #hash = new Uint32Array(this.#pair.buffer, 0, HASH_WORDS)
  readonly #pairKey = new Float64Array(this.#pair.buffer, HASH_BYTES, 1)

  constructor(orderBy: string, seed: number) {
    this.#finder = new ValueFinder(orderBy, '##key')
    this.#seed = seed
  }

  /** Sets {@link key} from a message. Its headers end where its body begins. */
  read(source: Buffer, headers: number, body: number, end: number): void {
    this.key = NO_KEY
    if (!this.#finder.find(source, headers, body, end)) return
    const { value } = this.#finder
    murmurHash(value.bytes, value.start, value.end, KEY_SEED, this.#hash)
    this.key = this.#hash[0]! * 2 ** 20 + (this.#hash[1]! >>> 12) + 1
  }

  /** Looks up the pair of an id and a key. `table.set` may follow. */
  findIn(table: IdTable, id: JsonValue, key: number): number {
    murmurHash(id.bytes, id.start, id.end, this.#seed, this.#hash)
    this.#pairKey[0] = key
    return table.find(this.#pair, 0, this.#pair.length)
  }
}
