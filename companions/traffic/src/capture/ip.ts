// Hot. Extracts TCP segments from IP packets. Only fragments are copied.

import { Fragments } from './fragments.ts'
import { findInTunnel } from './tunnels.ts'

const TCP = 6

const HOP_BY_HOP = 0
const ROUTING = 43
const FRAGMENT = 44
const AUTHENTICATION = 51
const DESTINATION = 60

const IPV4_HEADER_BYTES = 20
const IPV6_HEADER_BYTES = 40
const FRAGMENT_HEADER_BYTES = 8
const MIN_TCP_HEADER_BYTES = 20

/** Maximum nesting of tunnels. */
const MAX_DEPTH = 4

export interface SegmentSink {
  /**
   * `buffer` is valid only during the call.
   *
   * @param addresses offset of the source address, which the destination address follows
   * @param addressBytes size of both addresses together: 8 or 32
   * @param from offset of the TCP header, of which at least the fixed part is present
   * @param missing how many bytes after `to` were not captured
   */
  segment(
    buffer: Buffer,
    addresses: number,
    addressBytes: number,
    from: number,
    to: number,
    missing: number,
    at: number,
  ): void
}

export class IpReader {
  /** TCP segments that were cut off inside their header. */
  truncatedHeaders = 0
  readonly #sink: SegmentSink
  readonly #tunnelled: SegmentSink | undefined
  readonly #fragments = new Fragments()

  /** @param tunnelled gets the segments inside tunnels */
  constructor(sink: SegmentSink, tunnelled?: SegmentSink) {
    this.#sink = sink
    this.#tunnelled = tunnelled
  }

  /** @param missing how many bytes after `to` were not captured */
  packet(buffer: Buffer, from: number, to: number, missing: number, at: number, depth = 0): void {
    const version = from < to ? buffer[from]! >> 4 : 0
    if (version === 4) this.#v4(buffer, from, to, missing, at, depth)
    else if (version === 6) this.#v6(buffer, from, to, missing, at, depth)
  }

  #v4(buffer: Buffer, from: number, to: number, missing: number, at: number, depth: number): void {
    if (to - from < IPV4_HEADER_BYTES) return
    const data = from + (buffer[from]! & 15) * 4
    const length = buffer.readUInt16BE(from + 2)
    // Short frames are padded. With segmentation offload a packet can be too long for the length field, which is then
    // 0.
    const end = length === 0 ? to + missing : from + length
    const protocol = buffer[from + 9]!
    const fragment = buffer.readUInt16BE(from + 6)
    if ((fragment & 0x3fff) === 0) {
      this.#payload(protocol, buffer, from + 12, 8, data, to, end, at, depth)
      return
    }
    if (end > to) return
    const offset = (fragment & 0x1fff) * 8
    const isLast = (fragment & 0x2000) === 0
    const id = buffer.readUInt16BE(from + 4)
    const whole = this.#fragments.add(
      `${id} ${protocol} ${buffer.toString('latin1', from + 12, from + 20)}`,
      buffer.subarray(from + 12, from + 20),
      buffer.subarray(data, end),
      offset,
      isLast,
      at,
    )
    if (whole !== undefined) {
      this.#payload(protocol, whole, 0, 8, 8, whole.length, whole.length, at, depth)
    }
  }

  #v6(buffer: Buffer, from: number, to: number, missing: number, at: number, depth: number): void {
    let data = from + IPV6_HEADER_BYTES
    if (data > to) return
    const length = buffer.readUInt16BE(from + 4)
    const end = length === 0 ? to + missing : data + length
    let protocol = buffer[from + 6]!
    while (isExtension(protocol)) {
      if (data + 8 > to) return
      if (protocol === FRAGMENT) {
        this.#v6Fragment(buffer, from, data, to, end, at, depth)
        return
      }
      const next = buffer[data]!
      data +=
        protocol === AUTHENTICATION ? (buffer[data + 1]! + 2) * 4 : (buffer[data + 1]! + 1) * 8
      protocol = next
    }
    this.#payload(protocol, buffer, from + 8, 32, data, to, end, at, depth)
  }

  #v6Fragment(
    buffer: Buffer,
    from: number,
    header: number,
    to: number,
    end: number,
    at: number,
    depth: number,
  ): void {
    if (end > to) return
    const protocol = buffer[header]!
    const offsetAndFlags = buffer.readUInt16BE(header + 2)
    const whole = this.#fragments.add(
      `${buffer.readUInt32BE(header + 4)} ${buffer.toString('latin1', from + 8, from + 40)}`,
      buffer.subarray(from + 8, from + 40),
      buffer.subarray(header + FRAGMENT_HEADER_BYTES, end),
      offsetAndFlags & 0xfff8,
      (offsetAndFlags & 1) === 0,
      at,
    )
    if (whole !== undefined) {
      this.#payload(protocol, whole, 0, 32, 32, whole.length, whole.length, at, depth)
    }
  }

  /** @param end where the packet ends according to its header: before `to` if padded, after it if truncated */
  #payload(
    protocol: number,
    buffer: Buffer,
    addresses: number,
    addressBytes: number,
    from: number,
    to: number,
    end: number,
    at: number,
    depth: number,
  ): void {
    const capturedEnd = Math.min(to, end)
    if (protocol === TCP) {
      if (capturedEnd - from < MIN_TCP_HEADER_BYTES) {
        this.truncatedHeaders++
        return
      }
      const sink = depth === 0 ? this.#sink : this.#tunnelled!
      sink.segment(buffer, addresses, addressBytes, from, capturedEnd, end - capturedEnd, at)
    } else if (this.#tunnelled !== undefined && depth < MAX_DEPTH) {
      const inner = findInTunnel(protocol, buffer, from, capturedEnd)
      if (inner >= 0) this.packet(buffer, inner, capturedEnd, end - capturedEnd, at, depth + 1)
    }
  }
}

function isExtension(protocol: number): boolean {
  return (
    protocol === HOP_BY_HOP ||
    protocol === ROUTING ||
    protocol === FRAGMENT ||
    protocol === DESTINATION ||
    protocol === AUTHENTICATION
  )
}
