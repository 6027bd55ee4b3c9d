// Hot: runs for every message whose deduplication id or ordering key is needed.

import {
  extensionBytesAt,
  fieldsOf,
  frameBytesAt,
  HeaderFinder,
  HEADERS_AT,
  isFallbackId,
  MESSAGE_BODY_OFFSET,
} from '@tsq/protocol'

import { JsonValue } from './json-value.ts'
import { MessageFields } from './message-fields.ts'

/** Returns a canonical JSON value in the form in which a {@link ValueFinder} for `source` finds it. */
export function asFoundBy(source: string, json: Buffer): Buffer {
  if (fieldsOf(source).length === 0) return json
  const value = new JsonValue()
  value.set(json, 0, json.length)
  value.unquoteNumber()
  return Buffer.from(value.bytes.subarray(value.start, value.end))
}

/** Finds the value of a message that a setting such as `dedupe_by` names. */
export class ValueFinder {
  /** The value that was found last. */
  readonly value = new JsonValue()
  /** Whether it is a fallback id that stands in for the value of the fields. */
  isFallback = false
  readonly #header: HeaderFinder | undefined
  readonly #fields: MessageFields | undefined
  readonly #isBody: boolean
  /** Whether the header can be a fallback id, and there are fields to prefer to one. */
  readonly #ranksIds: boolean
  readonly #joinsNumbers: boolean

  /**
   * @param source `body`, fields such as `json:/id` or `header:source,json:/id`, or anything else for the header only.
   * @param header takes precedence over the fields, unless it is `##id` with a fallback id.
   * @param joinsNumbers whether `"7"` is found as `7`. A header is always a string, so it could not
   *   otherwise name a number in the body. Without fields there are no numbers to join.
   */
  constructor(source: string, header: string | undefined, joinsNumbers = true) {
    if (header !== undefined) this.#header = new HeaderFinder(header)
    this.#isBody = source === 'body'
    const fields = fieldsOf(source)
    if (fields.length > 0) this.#fields = new MessageFields(fields)
    this.#ranksIds = header === '##id' && this.#fields !== undefined
    this.#joinsNumbers = joinsNumbers && this.#fields !== undefined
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
        this.isFallback = !this.#fields!.read(value, bytes, headers, body, end)
        if (this.isFallback) value.read(bytes, header.start - 1, header.end + 1)
        return true
      }
      // These headers are always strings, and are found without their quotes.
      value.read(bytes, header.start - 1, header.end + 1)
      if (!value.isEmptyString) return true
    }
    return this.#fields?.read(value, bytes, headers, body, end) === true
  }
}
