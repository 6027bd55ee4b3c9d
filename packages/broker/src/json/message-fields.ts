// Hot: runs for every message whose deduplication id or ordering key is in its fields.

import { JsonPointer } from './json-pointer.ts'
import type { JsonValue } from './json-value.ts'

const QUOTE = 0x22
const COMMA = 0x2c
const BACKSLASH = 0x5c
const SMALL_E = 0x65
const HEADER = 'header:'
/** Shared, like the bytes of a `JsonValue`. */
const scratch = new Uint8Array(4_096)

/**
 * Reads one or several fields of a message, each in its headers or its body.
 *
 * The value of several is one string, with commas between the parts, so that an operator can type
 * it. A backslash precedes each comma and backslash within a part. Stored data depends on this
 * form, because it chooses a message's partition.
 */
export class MessageFields {
  readonly #fields: readonly { readonly isHeader: boolean; readonly pointer: JsonPointer }[]

  /** @param fields such as `json:/id` and `header:source`. */
  constructor(fields: readonly string[]) {
    this.#fields = fields.map((field) => {
      const isHeader = field.startsWith(HEADER)
      const text = isHeader ? `/${field.slice(HEADER.length)}` : field.slice('json:'.length)
      return { isHeader, pointer: new JsonPointer(text) }
    })
  }

  /** Sets `value`. Returns false if any field is missing or an empty string. */
  read(value: JsonValue, bytes: Uint8Array, headers: number, body: number, end: number): boolean {
    const fields = this.#fields
    let joined = scratch
    let length = 0
    for (let i = 0; i < fields.length; i++) {
      const { isHeader, pointer } = fields[i]!
      if (!pointer.find(bytes, isHeader ? headers : body, isHeader ? body : end)) return false
      value.read(bytes, pointer.start, pointer.end)
      if (value.isEmptyString) return false
      if (fields.length === 1) return true
      value.unquoteNumber()
      // For a separator, an escape of every byte, and the closing quote.
      const needed = length + 2 * (value.end - value.start) + 3
      if (needed > joined.length) {
        const larger = new Uint8Array(needed)
        larger.set(joined.subarray(0, length))
        joined = larger
      }
      joined[length] = i === 0 ? QUOTE : COMMA
      length = appendPart(joined, length + 1, value)
    }
    joined[length] = QUOTE
    value.set(joined, 0, length + 1)
    return true
  }
}

/** Returns the offset after the part. */
function appendPart(target: Uint8Array, offset: number, part: JsonValue): number {
  const { bytes, start, end, isString } = part
  const quotes = isString ? 1 : 0
  let length = offset
  for (let at = start + quotes; at < end - quotes; at++) {
    const byte = bytes[at]!
    // The canonical form of 0.25 is 25e-2, which must differ from the text "25e-2".
    if (isString ? byte === COMMA || byte === BACKSLASH : byte === SMALL_E)
      target[length++] = BACKSLASH
    target[length++] = byte
  }
  return length
}
