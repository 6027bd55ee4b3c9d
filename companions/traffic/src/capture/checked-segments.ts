// Hot when checksum verification is enabled.

import type { SegmentSink } from './ip.ts'

const TCP = 6

/**
 * Drops segments with a bad TCP checksum. With checksum offload, outgoing segments are often captured before the
 * network card has filled it in.
 */
export class CheckedSegments implements SegmentSink {
  readonly #sink: SegmentSink
  /** Number of dropped segments. */
  wrong = 0

  constructor(sink: SegmentSink) {
    this.#sink = sink
  }

  segment(
    buffer: Buffer,
    addresses: number,
    addressBytes: number,
    from: number,
    to: number,
    missing: number,
    at: number,
  ): void {
    // A truncated segment cannot be verified.
    if (missing === 0 && !hasValidChecksum(buffer, addresses, addressBytes, from, to)) this.wrong++
    else this.#sink.segment(buffer, addresses, addressBytes, from, to, missing, at)
  }
}

/** The ones' complement sum of the pseudo-header and the segment, checksum included, must be 0xffff. */
function hasValidChecksum(
  buffer: Buffer,
  addresses: number,
  addressBytes: number,
  from: number,
  to: number,
): boolean {
  const length = to - from
  let sum = TCP + length + sumOf(buffer, addresses, addresses + addressBytes)
  sum += sumOf(buffer, from, to)
  while (sum > 0xffff) sum = (sum % 0x10000) + Math.floor(sum / 0x10000)
  return sum === 0xffff
}

function sumOf(buffer: Buffer, from: number, to: number): number {
  let sum = 0
  const even = to - ((to - from) % 2)
  for (let at = from; at < even; at += 2) sum += (buffer[at]! << 8) | buffer[at + 1]!
  return even < to ? sum + (buffer[even]! << 8) : sum
}
