// What a NAT leaves unchanged in a packet, besides its sequence numbers.

const TCP_HEADER_BYTES = 20
const END = 0
const PADDING = 1
const TIMESTAMPS = 8
const TIMESTAMPS_BYTES = 10
const IPV4_ADDRESS_BYTES = 8
/** How far the identification field is before the addresses. */
const IPV4_ID_BEFORE = 8

export interface Fingerprint {
  /** The TCP timestamps of its sender and of its receiver; 0 for none. */
  readonly clocks: readonly [number, number]
  /** The identification field of IPv4; 0 for none. */
  readonly id: number
}

/** The parameters are those of `SegmentSink.segment`. */
export function fingerprintOf(
  buffer: Buffer,
  addresses: number,
  addressBytes: number,
  from: number,
  to: number,
): Fingerprint {
  // A reassembled packet has no IP header.
  const hasId = addressBytes === IPV4_ADDRESS_BYTES && addresses >= IPV4_ID_BEFORE
  const id = hasId ? buffer.readUInt16BE(addresses - IPV4_ID_BEFORE) : 0
  const end = Math.min(to, from + (buffer[from + 12]! >> 4) * 4)
  for (let at = from + TCP_HEADER_BYTES; at + TIMESTAMPS_BYTES <= end && buffer[at] !== END;) {
    if (buffer[at] === TIMESTAMPS) {
      return { clocks: [buffer.readUInt32BE(at + 2), buffer.readUInt32BE(at + 6)], id }
    }
    at += buffer[at] === PADDING ? 1 : Math.max(1, buffer[at + 1]!)
  }
  return { clocks: [0, 0], id }
}
