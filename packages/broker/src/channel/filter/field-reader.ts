// Hot: reads every message of a topic that has a channel with a filter.

import { extensionBytesAt, frameBytesAt, HeaderFinder, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import { JsonPointer } from '../../json/json-pointer.ts'
import { JsonValue } from '../../json/json-value.ts'
import { HEADER_FIELD, JSON_FIELD } from '../../settings/values/filter.ts'

// What a read finds.
export const NOT_JSON = 0
export const MISSING = 1
/** A value whose bytes are in canonical form. */
export const PLAIN = 2
/** A string with escapes or a number that is not a plain integer, which `JsonValue` must convert. */
export const ENCODED = 3
/** An object or an array. */
export const NESTED = 4

const QUOTE = 0x22
const OPEN_ARRAY = 0x5b
const OPEN_OBJECT = 0x7b
const DIGIT_9 = 0x39
const VALUE = new JsonValue()

/** More than the messages of a usual turn. The cache then takes 768 kB. */
const CACHE_SLOTS = 32_768
/** Keeps the slots of a log's different fields apart. */
const FIELD_STRIDE = 12_517
// The words of a slot. Offsets are relative to the frame.
const FIELD_ID = 0
const RESULT = 1
const START = 2
const END = 3
const SLOT_WORDS = 4

/**
 * The latest results of the whole process. The channels of a topic check each new message one after
 * another, and mostly by the same field, so only the first of them has to parse it.
 */
class ResultCache {
  readonly sequences = new Float64Array(CACHE_SLOTS)
  readonly words = new Int32Array(CACHE_SLOTS * SLOT_WORDS)
  readonly #ids = new WeakMap<object, Map<string, number>>()
  #lastId = 0

  idOf(log: object, field: string): number {
    const ids = this.#ids.get(log) ?? new Map<string, number>()
    this.#ids.set(log, ids)
    if (!ids.has(field)) ids.set(field, ++this.#lastId)
    return ids.get(field)!
  }
}

let sharedCache: ResultCache | undefined

/** Finds one field of a filter in message frames. */
export class FieldReader {
  /** The range of the value that was found last, with its quotes if it is a string. */
  start = 0
  end = 0
  readonly #pointer: JsonPointer | undefined
  readonly #header: HeaderFinder | undefined
  readonly #cache: ResultCache | undefined
  readonly #id: number = 0

  /** @param log if given, results are shared with the other readers of this field in that log. */
  constructor(field: string, log?: object) {
    if (field.startsWith(JSON_FIELD))
      this.#pointer = new JsonPointer(field.slice(JSON_FIELD.length), true)
    else this.#header = new HeaderFinder(field.slice(HEADER_FIELD.length))
    if (log === undefined) return
    this.#cache = sharedCache ??= new ResultCache()
    this.#id = this.#cache.idOf(log, field)
  }

  /** Searches the frame at `offset`. @param sequence matters only if results are shared. */
  read(bytes: Buffer, offset: number, hasHeaders: boolean, sequence: number): number {
    if (this.#cache === undefined) return this.#parse(bytes, offset, hasHeaders)
    const { sequences, words } = this.#cache
    const slot = (sequence + Math.imul(this.#id, FIELD_STRIDE)) & (CACHE_SLOTS - 1)
    const at = slot * SLOT_WORDS
    if (sequences[slot] === sequence && words[at + FIELD_ID] === this.#id) {
      this.start = offset + words[at + START]!
      this.end = offset + words[at + END]!
    } else {
      words[at + RESULT] = this.#parse(bytes, offset, hasHeaders)
      words[at + START] = this.start - offset
      words[at + END] = this.end - offset
      words[at + FIELD_ID] = this.#id
      sequences[slot] = sequence
    }
    return words[at + RESULT]!
  }

  #parse(bytes: Buffer, offset: number, hasHeaders: boolean): number {
    const pointer = this.#pointer
    if (pointer === undefined) return hasHeaders ? this.#parseHeaders(bytes, offset) : MISSING
    const at = offset + MESSAGE_BODY_OFFSET
    const body = hasHeaders ? at + extensionBytesAt(bytes, at) : at
    if (pointer.find(bytes, body, offset + frameBytesAt(bytes, offset)))
      return this.#found(bytes, pointer.start, pointer.end)
    return pointer.wasJson ? MISSING : NOT_JSON
  }

  #parseHeaders(bytes: Buffer, offset: number): number {
    const header = this.#header!
    if (!header.findInFrame(bytes, offset)) return MISSING
    const { start, end } = header
    if (bytes[start - 1] === QUOTE) return this.#found(bytes, start - 1, end + 1)
    return this.#found(bytes, start, end)
  }

  #found(bytes: Buffer, start: number, end: number): number {
    this.start = start
    this.end = end
    if (bytes[start] === OPEN_ARRAY || bytes[start] === OPEN_OBJECT) return NESTED
    // A word such as `true` ends with a letter, and has only one spelling.
    if (bytes[end - 1]! > DIGIT_9) return PLAIN
    VALUE.read(bytes, start, end)
    return VALUE.bytes === bytes ? PLAIN : ENCODED
  }
}
