// Hot: runs for every message with headers that is delivered.

import { extensionBytesAt, HeaderFinder, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

const NAME = '##ttl'
const FINDER = new HeaderFinder(NAME)
const QUOTED = Buffer.from(`"${NAME}"`)
const LENGTH = QUOTED.length
const LAST = LENGTH - 1
const ZERO = 0x30

/**
 * The shift table of the Boyer-Moore-Horspool search for the header's name: for each byte, how far
 * the search may advance when the name's last position is over that byte.
 */
const SHIFTS = new Uint8Array(256).fill(LENGTH)
for (let i = 0; i < LAST; i++) SHIFTS[QUOTED[i]!] = LAST - i

/** The TTL in the headers of the frame at `offset`, in milliseconds; Infinity if they have none. */
export function ownTtlAt(bytes: Buffer, offset: number): number {
  if (!mentionsTtl(bytes, offset) || !FINDER.findInFrame(bytes, offset)) return Infinity
  let ms = 0
  for (let at = FINDER.start; at < FINDER.end; at++) ms = ms * 10 + bytes[at]! - ZERO
  return ms
}

/**
 * Whether the frame's headers contain the text `"##ttl"`. Most do not, and ruling that out is much
 * cheaper than parsing them.
 */
function mentionsTtl(bytes: Buffer, offset: number): boolean {
  const start = offset + MESSAGE_BODY_OFFSET
  const end = start + extensionBytesAt(bytes, start)
  let at = start + HEADERS_AT + LAST
  while (at < end) {
    const shift = SHIFTS[bytes[at]!]!
    // The usual case has a branch of its own, so that the processor reads on without waiting for the table.
    if (shift === LENGTH) {
      at += LENGTH
      continue
    }
    let matched = 0
    while (matched <= LAST && bytes[at - matched] === QUOTED[LAST - matched]) matched += 1
    if (matched > LAST) return true
    at += shift
  }
  return false
}
