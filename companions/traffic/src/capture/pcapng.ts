// Hot. pcapng: what dumpcap and Wireshark write.
//
// file  = block*
// block = type(4)  length(4)  body  padding to 4  length(4)
//
// A section header begins a section, which has its own byte order and its own interfaces.

import { CaptureError } from './capture-error.ts'
import { MAX_PACKET_BYTES, type PacketReader, type PacketSink } from './packets.ts'

export const SECTION_HEADER = 0x0a0d0d0a
const BYTE_ORDER = 0x1a2b3c4d
const INTERFACE = 1
const OLD_PACKET = 2
const SIMPLE_PACKET = 3
const STATISTICS = 5
const ENHANCED_PACKET = 6
const SECRETS = 10

/** A secrets type. */
const TLS_KEY_LOG = 0x544c534b

const OPTION_TIME_RESOLUTION = 9
const OPTION_TIME_OFFSET = 14
const OPTION_DROPPED = 5

const MIN_BLOCK_BYTES = 12
const ENHANCED_HEADER_BYTES = 20

interface Interface {
  readonly linkType: number
  readonly snapLength: number
  /** Converts a timestamp to microseconds since 1970. */
  readonly timeOf: (high: number, low: number) => number
  /** The count in the latest statistics block. */
  dropped: number
}

export class PcapngReader implements PacketReader {
  readonly #sink: PacketSink
  #isBigEndian = false
  #interfaces: Interface[] = []
  #offset = 0
  /** Simple packets have no time of their own. */
  #lastTime = 0

  constructor(sink: PacketSink) {
    this.#sink = sink
  }

  read(buffer: Buffer, from: number, to: number): number {
    let at = from
    while (to - at >= MIN_BLOCK_BYTES) {
      const type = this.#word(buffer, at)
      // This type reads the same in both byte orders. The block sets the byte order for its section.
      if (type === SECTION_HEADER) this.#beginSection(buffer, at, at - from)
      const length = this.#word(buffer, at + 4)
      if (length < MIN_BLOCK_BYTES || length > MAX_PACKET_BYTES || length % 4 !== 0) {
        this.#fail(at - from, `invalid block length ${length}`)
      }
      if (to - at < length) break
      const end = at + length - 4
      if (this.#word(buffer, end) !== length) {
        this.#fail(at - from, 'the two lengths of a block differ')
      }
      this.#block(type, buffer, at + 8, end, at - from)
      at += length
    }
    this.#offset += at - from
    return at
  }

  #beginSection(buffer: Buffer, at: number, offset: number): void {
    this.#isBigEndian = buffer.readUInt32BE(at + 8) === BYTE_ORDER
    if (!this.#isBigEndian && buffer.readUInt32LE(at + 8) !== BYTE_ORDER) {
      this.#fail(offset, 'a section without a byte order')
    }
    this.#interfaces = []
  }

  #block(type: number, buffer: Buffer, from: number, to: number, offset: number): void {
    if (type === ENHANCED_PACKET || type === OLD_PACKET) {
      if (to - from < ENHANCED_HEADER_BYTES) this.#fail(offset, 'a packet without a header')
      // The obsolete packet block has a 16-bit interface id, followed by a drop count.
      const id = type === OLD_PACKET ? this.#half(buffer, from) : this.#word(buffer, from)
      const source = this.#interface(id, offset)
      const time = source.timeOf(this.#word(buffer, from + 4), this.#word(buffer, from + 8))
      this.#lastTime = time
      const captured = this.#word(buffer, from + 12)
      const original = this.#word(buffer, from + 16)
      const data = from + ENHANCED_HEADER_BYTES
      this.#packet(buffer, data, to, captured, original, time, source, offset)
    } else if (type === SIMPLE_PACKET) {
      if (to - from < 4) this.#fail(offset, 'a packet without a header')
      const source = this.#interface(0, offset)
      const original = this.#word(buffer, from)
      const captured = Math.min(original, source.snapLength || original, to - from - 4)
      this.#packet(buffer, from + 4, to, captured, original, this.#lastTime, source, offset)
    } else if (type === INTERFACE) {
      if (to - from < 8) this.#fail(offset, 'an interface without a link type')
      this.#interfaces.push(this.#describe(buffer, from, to))
    } else if (type === STATISTICS && to - from >= 12) {
      this.#countDrops(this.#interface(this.#word(buffer, from), offset), buffer, from + 12, to)
    } else if (type === SECRETS && to - from >= 8 && this.#word(buffer, from) === TLS_KEY_LOG) {
      const end = Math.min(to, from + 8 + this.#word(buffer, from + 4))
      this.#sink.secrets?.(buffer.toString('latin1', from + 8, end))
    }
  }

  #packet(
    buffer: Buffer,
    from: number,
    end: number,
    captured: number,
    original: number,
    time: number,
    { linkType }: Interface,
    offset: number,
  ): void {
    const to = from + captured
    if (to > end) this.#fail(offset, 'a packet longer than its block')
    this.#sink.packet(buffer, from, to, Math.max(0, original - captured), time, linkType)
  }

  #interface(id: number, offset: number): Interface {
    return this.#interfaces[id] ?? this.#fail(offset, `unknown interface ${id}`)
  }

  #describe(buffer: Buffer, from: number, to: number): Interface {
    const resolution = this.#option(OPTION_TIME_RESOLUTION, buffer, from + 8, to)
    const offset = this.#option(OPTION_TIME_OFFSET, buffer, from + 8, to)
    const toUs = timeReader(resolution < 0 ? 6 : buffer[resolution]!)
    const offsetUs = offset < 0 ? 0 : this.#long(buffer, offset) * 1_000_000
    return {
      linkType: this.#half(buffer, from),
      snapLength: this.#word(buffer, from + 4),
      timeOf: offsetUs === 0 ? toUs : (high, low) => toUs(high, low) + offsetUs,
      dropped: 0,
    }
  }

  #countDrops(source: Interface, buffer: Buffer, from: number, to: number): void {
    const at = this.#option(OPTION_DROPPED, buffer, from, to)
    if (at < 0) return
    const dropped = this.#long(buffer, at)
    if (dropped > source.dropped) this.#sink.dropped(dropped - source.dropped)
    source.dropped = dropped
  }

  /** Returns the offset of an option's value; -1 if it is absent. */
  #option(wanted: number, buffer: Buffer, from: number, to: number): number {
    let at = from
    while (to - at >= 4) {
      const length = this.#half(buffer, at + 2)
      if (at + 4 + length > to) return -1
      if (this.#half(buffer, at) === wanted) return at + 4
      at += 4 + length + (-length & 3)
    }
    return -1
  }

  #half(buffer: Buffer, at: number): number {
    return this.#isBigEndian ? buffer.readUInt16BE(at) : buffer.readUInt16LE(at)
  }

  #word(buffer: Buffer, at: number): number {
    return this.#isBigEndian ? buffer.readUInt32BE(at) : buffer.readUInt32LE(at)
  }

  #long(buffer: Buffer, at: number): number {
    return Number(this.#isBigEndian ? buffer.readBigInt64BE(at) : buffer.readBigInt64LE(at))
  }

  #fail(offset: number, found: string): never {
    throw new CaptureError(`damaged at byte ${this.#offset + offset}: ${found}`)
  }
}

/**
 * A 64-bit timestamp does not fit into a number, so its halves are scaled separately.
 *
 * @param resolution n for units of 10⁻ⁿ s; with the highest bit, 2⁻ⁿ s
 */
function timeReader(resolution: number): Interface['timeOf'] {
  const HIGH = 2 ** 32
  if (resolution >= 0x80) {
    const lowUs = 1_000_000 / 2 ** (resolution - 0x80)
    const highUs = HIGH * lowUs
    return (high, low) => Math.floor(high * highUs) + Math.floor(low * lowUs)
  }
  if (resolution <= 6) {
    const us = 10 ** (6 - resolution)
    return (high, low) => (high * HIGH + low) * us
  }
  const unitsPerUs = 10 ** (resolution - 6)
  const whole = Math.floor(HIGH / unitsPerUs)
  const rest = HIGH % unitsPerUs
  return (high, low) => high * whole + Math.floor((high * rest + low) / unitsPerUs)
}
