// Hot: the ids of a numbered batch, which is an MPUB that names only the id of its first message.
//
// They are fallback ids of the variant `c`, which no random UUID has. The four digits `nnnn` are the
// message's index in its batch:
//
//   xxxxxxxx-xxxx-8xxx-cxxx-nnnn74737100
//
// Stored data depends on this form, so it must never change. See docs/dev/delivery.md#numbered-batches.

import { FALLBACK_ID_END, isFallbackId } from './fallback-id.ts'

export const MAX_NUMBERED_MESSAGES = 10_000
/** Each message of a numbered batch must leave this much of `--max-msg-size` for the header that nsqd may add. */
export const NUMBERED_HEADER_BYTES = 80

const VARIANT_AT = 19
const VARIANT = 0x63
const INDEX_AT = 24
const INDEX_DIGITS = 4
const HEX_DIGITS = Buffer.from('0123456789abcdef')
const FIRST_ID = /^[\da-f]{8}-[\da-f]{4}-8[\da-f]{3}-c[\da-f]{3}-000074737100$/

/** The id of a batch's first message. @param digits 18 hexadecimal digits that are unique to the batch. */
export function batchIdOf(digits: string): string {
  const start = `${digits.slice(0, 8)}-${digits.slice(8, 12)}-8${digits.slice(12, 15)}`
  return `${start}-c${digits.slice(15)}-0000${FALLBACK_ID_END}`
}

export function isBatchId(text: string): boolean {
  return FIRST_ID.test(text)
}

/** The id of the message at `index` in a batch. */
export function numberedIdOf(batchId: string, index: number): string {
  const digits = index.toString(16).padStart(INDEX_DIGITS, '0')
  return batchId.slice(0, INDEX_AT) + digits + FALLBACK_ID_END
}

/** Like {@link numberedIdOf}, but changes the id that begins at `start` in place. */
export function writeIdIndex(bytes: Uint8Array, start: number, index: number): void {
  for (let i = 0; i < INDEX_DIGITS; i++)
    bytes[start + INDEX_AT + i] = HEX_DIGITS[(index >> (4 * (INDEX_DIGITS - 1 - i))) & 15]!
}

/** The index in the id from `start` to `end`, without quotes. Returns -1 for an id of another form. */
export function readIdIndex(bytes: Uint8Array, start: number, end: number): number {
  if (bytes[start + VARIANT_AT] !== VARIANT || !isFallbackId(bytes, start, end)) return -1
  let index = 0
  for (let i = 0; i < INDEX_DIGITS; i++) {
    const byte = bytes[start + INDEX_AT + i]!
    const digit = byte <= 0x39 ? byte - 0x30 : byte - 0x57
    if (HEX_DIGITS[digit] !== byte) return -1
    index = 16 * index + digit
  }
  return index
}
