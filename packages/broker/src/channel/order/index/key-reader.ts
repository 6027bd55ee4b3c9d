// Hot: runs for every message that is indexed.

import { murmurHash } from '../../../base/murmur-hash.ts'
import { JsonValue } from '../../../json/json-value.ts'
import type { ChannelValues } from '../../../settings/table.ts'
import { ValueFinder } from '../../../json/value-finder.ts'
import type { KeyHash } from './key-records.ts'
import type { LanePolicy } from './lanes.ts'

const QUOTE = 0x22
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/

/** Reads the key that `order_by` or `fair_by` names. */
export class KeyReader {
  /** The hash of the key that was read last; zeros if the message had none. */
  readonly hash: KeyHash = new Int32Array(4)
  readonly #words = new Uint32Array(this.hash.buffer)
  readonly #finder: ValueFinder
  /** Keeps a key as it was written, for people to read. */
  readonly #textFinder: ValueFinder
  readonly #seed: number

  /** @param header takes precedence over a JSON pointer. */
  constructor(source: string, header: string | undefined, seed: number) {
    this.#finder = new ValueFinder(source, header)
    this.#textFinder = new ValueFinder(source, header, false)
    this.#seed = seed
  }

  /** Returns whether the message, whose frame is at `offset`, has a key. Sets {@link hash}. */
  read(bytes: Buffer, offset: number, hasHeaders: boolean): boolean {
    const isFound = this.#finder.findInFrame(bytes, offset, hasHeaders)
    if (isFound) this.#hashValue(this.#finder.value)
    else this.hash.fill(0)
    return isFound
  }

  /** A message's key, without the quotes of a string. Leaves {@link hash} alone, which the index may still need. */
  textOf(frames: Buffer, offset: number, hasHeaders: boolean): string | undefined {
    if (!this.#textFinder.findInFrame(frames, offset, hasHeaders)) return undefined
    const { bytes, start, end } = this.#textFinder.value
    const quotes = bytes[start] === QUOTE ? 1 : 0
    return Buffer.from(bytes.subarray(start + quotes, end - quotes)).toString()
  }

  /** The hash of a JSON string or number. */
  hashOf(json: string): KeyHash {
    const bytes = Buffer.from(json)
    const value = new JsonValue()
    value.read(bytes, 0, bytes.length)
    this.#hashValue(value)
    return this.hash.slice()
  }

  #hashValue({ bytes, start, end }: JsonValue): void {
    murmurHash(bytes, start, end, this.#seed, this.#words)
  }
}

/** The limit and the weights of a channel. A name such as `7` stands for both the string and the number. */
export function lanePolicyOf(settings: ChannelValues, reader: KeyReader | undefined): LanePolicy {
  if (reader === undefined) return { maxInFlight: Infinity, weightOf: () => 1 }
  const weights = settings.fairWeights.flatMap(([name, weight]) => {
    const forms = JSON_NUMBER.test(name) ? [name, JSON.stringify(name)] : [JSON.stringify(name)]
    return forms.map((json) => ({ hash: reader.hashOf(json), weight }))
  })
  return {
    maxInFlight: settings.maxPerKey || Infinity,
    weightOf: (key) => {
      for (const { hash, weight } of weights) {
        if (hash[0] === key[0] && hash[1] === key[1] && hash[2] === key[2]) return weight
      }
      return 1
    },
  }
}
