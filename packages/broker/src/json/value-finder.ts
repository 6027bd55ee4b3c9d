// Hot: runs for every message whose deduplication id or ordering key is needed.

import {
  extensionBytesAt,
  frameBytesAt,
  HeaderFinder,
  HEADERS_AT,
  isFallbackId,
  MESSAGE_BODY_OFFSET,
} from '@tsq/protocol'

import { JsonPointer } from './json-pointer.ts'
import { JsonValue } from './json-value.ts'

const POINTER = 'json:'

/** Returns a canonical JSON value in the form in which a {@link ValueFinder} for `source` finds it. */
export function asFoundBy(source: string, json: Buffer): Buffer {
  if (!source.startsWith(POINTER)) return json
  const value = new JsonValue()
  value.set(json, 0, json.length)
  value.unquoteNumber()
  return Buffer.from(value.bytes.subarray(value.start, value.end))
}

/** Finds the value of a message that a setting such as `dedupe_by` names. */
export class ValueFinder {
  /** The value that was found last. */
  readonly value = new JsonValue()
  /** Whether it is a fallback id that stands in for a value at the pointer. */
  isFallback = false
  readonly #header: HeaderFinder | undefined
  readonly #pointer: JsonPointer | undefined
  readonly #isBody: boolean
  /** Whether the header can be a fallback id, and there is a pointer to prefer to one. */
  readonly #ranksIds: boolean
  readonly #joinsNumbers: boolean

  /**
   * @param source `body`, `json:` followed by a pointer into the body, or anything else for the header only.
   * @param header takes precedence over the pointer, unless it is `##id` with a fallback id.
   * @param joinsNumbers whether `"7"` is found as `7`. A header is always a string, so it could not
   *   otherwise name a number in the body. Without a pointer there are no numbers to join.
   */
  constructor(source: string, header: string | undefined, joinsNumbers = true) {
    if (header !== undefined) this.#header = new HeaderFinder(header)
    this.#isBody = source === 'body'
    if (source.startsWith(POINTER)) this.#pointer = new JsonPointer(source.slice(POINTER.length))
    this.#ranksIds = header === '##id' && this.#pointer !== undefined
    this.#joinsNumbers = joinsNumbers && this.#pointer !== undefined
  }

  /** Like {@link find}, for the message whose frame is at `start`. */
  findInFrame(frames: Buffer, start: number, hasHeaders: boolean): boolean {
    const at = start + MESSAGE_BODY_OFFSET
    const body = hasHeaders ? at + extensionBytesAt(frames, at) : at
    return this.find(
      frames,
      hasHeaders ? at + HEADERS_AT : at,
      body,
      start + frameBytesAt(frames, start),
    )
  }

  /**
   * Searches a message in `bytes`: its JSON headers, possibly empty, from `headers` to `body`, then its body.
   * An empty string counts as missing, because Go writes it for an unset field.
   */
  find(bytes: Uint8Array, headers: number, body: number, end: number): boolean {
    if (!this.#findAsWritten(bytes, headers, body, end)) return false
    if (this.#joinsNumbers) this.value.unquoteNumber()
    return true
  }

  #findAsWritten(bytes: Uint8Array, headers: number, body: number, end: number): boolean {
    const { value } = this
    if (this.#isBody) {
      value.set(bytes, body, end)
      return true
    }
    this.isFallback = false
    const header = this.#header
    if (headers < body && header?.find(bytes, headers, body) === true) {
      if (this.#ranksIds && isFallbackId(bytes, header.start, header.end)) {
        this.isFallback = !this.#findInBody(bytes, body, end)
        if (this.isFallback) value.read(bytes, header.start - 1, header.end + 1)
        return true
      }
      // These headers are always strings, and are found without their quotes.
      value.read(bytes, header.start - 1, header.end + 1)
      if (!value.isEmptyString) return true
    }
    return this.#findInBody(bytes, body, end)
  }

  #findInBody(bytes: Uint8Array, body: number, end: number): boolean {
    const { value } = this
    const pointer = this.#pointer
    if (pointer?.find(bytes, body, end) !== true) return false
    value.read(bytes, pointer.start, pointer.end)
    return !value.isEmptyString
  }
}
