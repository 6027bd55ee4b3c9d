// Hot: runs for every message of a topic, in each channel with a filter.

import { JsonValue } from '../../json/json-value.ts'
import { type Condition, type Filter, JSON_LITERAL } from '../../settings/values/filter.ts'
import { ENCODED, FieldReader, NESTED, NOT_JSON, PLAIN } from './field-reader.ts'

const QUOTE = 0x22
/** Of all JSON values, only `null` begins with it. */
const SMALL_N = 0x6e
const VALUE = new JsonValue()

/** What a condition has found in the messages that reached it. */
export interface FieldCounts {
  readonly field: string
  readonly found: number
  /** How many of the found values the condition lists. */
  readonly listed: number
  readonly missing: number
  /** Objects and arrays, which only a lone `*` matches. */
  readonly nested: number
  readonly notJson: number
}

/** Tests message frames against a filter, for channels and for the searches with `where`. */
export class Matcher {
  readonly #tests: readonly ConditionTest[]

  /** @param log see {@link FieldReader}. */
  constructor(filter: Filter, log?: object) {
    this.#tests = filter.map((condition) => new ConditionTest(condition, log))
  }

  /** One entry per condition. They are tested in order, up to the first that fails. */
  get fields(): readonly FieldCounts[] {
    return this.#tests
  }

  /** @param sequence required if the matcher has a log. */
  matches(bytes: Buffer, offset: number, hasHeaders: boolean, sequence = 0): boolean {
    const tests = this.#tests
    for (let i = 0; i < tests.length; i++)
      if (!tests[i]!.passes(bytes, offset, hasHeaders, sequence)) return false
    return true
  }
}

class ConditionTest implements FieldCounts {
  readonly field: string
  found = 0
  listed = 0
  missing = 0
  nested = 0
  notJson = 0
  readonly #reader: FieldReader
  readonly #isNegated: boolean
  readonly #listsAnyValue: boolean
  /** In canonical form. Strings have their quotes. */
  readonly #values: Uint8Array[] = []
  /** Without quotes. */
  readonly #prefixes: Uint8Array[] = []

  constructor({ field, isNegated, values }: Condition, log: object | undefined) {
    this.field = field
    this.#reader = new FieldReader(field, log)
    this.#isNegated = isNegated
    this.#listsAnyValue = values.some(({ text, kind }) => kind === 'prefix' && text === '')
    for (const { text, kind } of values) {
      const string = canonical(JSON.stringify(text))
      if (kind === 'prefix') this.#prefixes.push(string.slice(1, -1))
      else this.#values.push(string)
      if (kind === 'any' && JSON_LITERAL.test(text)) this.#values.push(canonical(text))
    }
  }

  passes(bytes: Buffer, offset: number, hasHeaders: boolean, sequence: number): boolean {
    const result = this.#reader.read(bytes, offset, hasHeaders, sequence)
    if (result !== PLAIN && result !== ENCODED && !(result === NESTED && this.#listsAnyValue)) {
      if (result === NOT_JSON) this.notJson += 1
      else if (result === NESTED) this.nested += 1
      else this.missing += 1
      return this.#isNegated
    }
    this.found += 1
    const { start, end } = this.#reader
    const isListed =
      result === PLAIN
        ? this.#hasValue(bytes, start, end) || this.#hasPrefix(bytes, start, end)
        : result === NESTED || this.#listsEncoded(bytes, start, end)
    if (isListed) this.listed += 1
    return isListed !== this.#isNegated
  }

  #listsEncoded(bytes: Buffer, start: number, end: number): boolean {
    VALUE.read(bytes, start, end)
    if (this.#hasValue(VALUE.bytes, VALUE.start, VALUE.end)) return true
    // The canonical form of 0.25 is 25e-2, so a prefix is compared with a number as it is written.
    if (bytes[start] !== QUOTE) return this.#hasPrefix(bytes, start, end)
    return this.#hasPrefix(VALUE.bytes, VALUE.start, VALUE.end)
  }

  #hasValue(bytes: Uint8Array, start: number, end: number): boolean {
    const values = this.#values
    for (let i = 0; i < values.length; i++)
      if (values[i]!.length === end - start && isAt(bytes, start, values[i]!)) return true
    return false
  }

  #hasPrefix(bytes: Uint8Array, start: number, end: number): boolean {
    const prefixes = this.#prefixes
    if (prefixes.length === 0 || bytes[start] === SMALL_N) return false
    const quote = bytes[start] === QUOTE ? 1 : 0
    const length = end - start - 2 * quote
    for (let i = 0; i < prefixes.length; i++)
      if (prefixes[i]!.length <= length && isAt(bytes, start + quote, prefixes[i]!)) return true
    return false
  }
}

/** Compares from the end, since the names of events often begin alike. */
function isAt(bytes: Uint8Array, start: number, wanted: Uint8Array): boolean {
  for (let i = wanted.length - 1; i >= 0; i--) if (bytes[start + i] !== wanted[i]) return false
  return true
}

function canonical(json: string): Uint8Array {
  const bytes = new Uint8Array(Buffer.from(json))
  if (/^[a-z]/.test(json)) return bytes
  VALUE.read(bytes, 0, bytes.length)
  return new Uint8Array(VALUE.bytes.subarray(VALUE.start, VALUE.end))
}
