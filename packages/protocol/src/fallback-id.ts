// Hot: runs for every message with `##id` in a topic whose `dedupe_by` is a JSON pointer.
//
// A fallback id is one that a library has made up, so that nsqd can recognize a repeated request. It ranks below
// an id in the body. It is a random UUID of version 8, which RFC 9562 leaves to vendors, with a fixed end:
//
//   xxxxxxxx-xxxx-8xxx-xxxx-xxxx74737100
//
// The mark is part of the id, so it stays with it in the log, in dead letters and in every relay. Stored data
// depends on this form, so it must never change.

const UUID_BYTES = 36
const VERSION_AT = 14
const VERSION = 0x38
/** "tsq" and a zero byte, in hexadecimal. */
export const FALLBACK_ID_END = '74737100'
const END_AT = UUID_BYTES - FALLBACK_ID_END.length

/** Turns a random UUID into a fallback id. */
export function fallbackIdOf(uuid: string): string {
  return `${uuid.slice(0, VERSION_AT)}8${uuid.slice(VERSION_AT + 1, END_AT)}${FALLBACK_ID_END}`
}

/** Whether the id from `start` to `end`, without quotes, is a fallback id. */
export function isFallbackId(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start !== UUID_BYTES || bytes[start + VERSION_AT] !== VERSION) return false
  for (let i = 0; i < FALLBACK_ID_END.length; i++)
    if (bytes[start + END_AT + i] !== FALLBACK_ID_END.charCodeAt(i)) return false
  return true
}
