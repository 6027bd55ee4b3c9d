import type { TimestampNs } from '@tsq/protocol'

const TWO_16 = 2 ** 16
const TWO_32 = 2 ** 32
const NS_PER_MS = 1_000_000

/**
 * Converts Unix milliseconds to nanoseconds. These need 61 bits, more than a number holds exactly, so the two halves are computed
 * separately. A BigInt would be simpler, but this runs for every message.
 */
export function writeNanoseconds(ms: number, target: TimestampNs): void {
  const wholeMs = Math.floor(ms)
  // ns = upper * 2^16 + lower
  const upper = Math.floor(wholeMs / TWO_16) * NS_PER_MS
  const lower = (wholeMs % TWO_16) * NS_PER_MS + Math.floor((ms - wholeMs) * NS_PER_MS)
  const low = (upper % TWO_16) * TWO_16 + lower
  target.high = Math.floor(upper / TWO_16) + Math.floor(low / TWO_32)
  target.low = low % TWO_32
}
