// Hot. pcap: what tcpdump writes.
//
// file   = magic(4)  version(2+2)  zero(8)  snap-length(4)  link-type(4)  packet*
// packet = seconds(4)  fraction(4)  captured(4)  original(4)  data(captured)

import { CaptureError } from './capture-error.ts'
import type { PacketReader, PacketSink } from './packets.ts'

export const PCAP_HEADER_BYTES = 24
const RECORD_HEADER_BYTES = 16
const MIN_SNAP_LENGTH = 256 << 10

const MICROSECONDS = 0xa1b2c3d4
const NANOSECONDS = 0xa1b23c4d
/** A variant of 1999 with longer records, which nothing writes any more. */
const MODIFIED = 0xa1b2cd34

/** Whether a file that begins with this number, read as little-endian, is a pcap file. */
export function isPcap(magic: number): boolean {
  return [MICROSECONDS, NANOSECONDS, MODIFIED].some(
    (known) => magic === known || magic === swap32(known),
  )
}

export class PcapReader implements PacketReader {
  readonly #sink: PacketSink
  readonly #isSwapped: boolean
  readonly #isNano: boolean
  readonly #longest: number
  readonly #linkType: number
  /** File offset, for error messages. */
  #offset = PCAP_HEADER_BYTES

  /** @param header the first `PCAP_HEADER_BYTES` of the file */
  constructor(header: Buffer, sink: PacketSink) {
    this.#sink = sink
    const magic = header.readUInt32LE(0)
    this.#isSwapped = magic !== MICROSECONDS && magic !== NANOSECONDS && magic !== MODIFIED
    const kind = this.#isSwapped ? swap32(magic) : magic
    if (kind === MODIFIED) {
      throw new CaptureError(
        'the "modified" pcap format is not supported; convert it with "editcap old.pcap new.pcap"',
      )
    }
    this.#isNano = kind === NANOSECONDS
    this.#longest = Math.max(this.#word(header, 16), MIN_SNAP_LENGTH)
    // The upper half says whether packets end with an Ethernet checksum. The IP length excludes that anyway.
    this.#linkType = this.#word(header, 20) & 0xffff
  }

  read(buffer: Buffer, from: number, to: number): number {
    let at = from
    while (to - at >= RECORD_HEADER_BYTES) {
      const captured = this.#word(buffer, at + 8)
      if (captured > this.#longest) {
        throw new CaptureError(
          `damaged at byte ${this.#offset + at - from}: packet length ${captured} exceeds the snapshot length ${this.#longest}`,
        )
      }
      const data = at + RECORD_HEADER_BYTES
      if (to - data < captured) break
      const fraction = this.#word(buffer, at + 4)
      const us = this.#isNano ? Math.floor(fraction / 1_000) : fraction
      const time = this.#word(buffer, at) * 1_000_000 + us
      const missing = Math.max(0, this.#word(buffer, at + 12) - captured)
      this.#sink.packet(buffer, data, data + captured, missing, time, this.#linkType)
      at = data + captured
    }
    this.#offset += at - from
    return at
  }

  #word(buffer: Buffer, at: number): number {
    return this.#isSwapped ? buffer.readUInt32BE(at) : buffer.readUInt32LE(at)
  }
}

function swap32(value: number): number {
  return ((value << 24) | ((value & 0xff00) << 8) | ((value >>> 8) & 0xff00) | (value >>> 24)) >>> 0
}
