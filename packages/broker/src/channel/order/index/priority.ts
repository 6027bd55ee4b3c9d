// Hot with `priorities`: runs for every message with headers that is indexed.

import { HeaderFinder, MAX_PRIORITY, parseInteger } from '@tsq/protocol'

const FINDER = new HeaderFinder('##priority')
const MINUS = 0x2d
const ZERO = 0x30

/** The priority in the headers of the frame at `offset`: 0 if they have none, and NaN if it is invalid. */
export function priorityAt(bytes: Buffer, offset: number): number {
  if (!FINDER.findInFrame(bytes, offset)) return 0
  const isNegative = bytes[FINDER.start] === MINUS
  const start = FINDER.start + (isNegative ? 1 : 0)
  let value = 0
  for (let at = start; at < FINDER.end; at++) {
    const digit = bytes[at]! - ZERO
    if (digit < 0 || digit > 9)
      return parsePriority(bytes.toString('latin1', FINDER.start, FINDER.end))
    value = value * 10 + digit
  }
  if (start >= FINDER.end || value > MAX_PRIORITY) return Number.NaN
  return isNegative ? 0 - value : value
}

/** For every spelling, such as `-1.0`. Plain digits are read above without allocating a string. */
function parsePriority(text: string): number {
  const value = parseInteger(text) ?? Infinity
  return Math.abs(value) > MAX_PRIORITY ? Number.NaN : value
}
