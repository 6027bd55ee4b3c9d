// Hot. From captured packets to TCP segments.

import { IpReader, type SegmentSink } from './ip.ts'
import { findIp, UNKNOWN_LINK } from './link.ts'
import type { PacketSink } from './packets.ts'

/** Counts the packets of a capture and passes them to the IP reader. */
export class CapturedPackets implements PacketSink {
  readonly secrets: (text: string) => void
  readonly ip: IpReader
  /** Packets so far, and their bytes on the wire. */
  packets = 0
  bytes = 0
  /** Packets that the capture program dropped. */
  lost = 0
  /** The time of the latest packet. */
  lastAt = 0
  /** The number of skipped packets by their unsupported link type. */
  readonly unknownLinks = new Map<number, number>()

  /** @param tunnelled gets the segments inside tunnels */
  constructor(
    segments: SegmentSink,
    tunnelled?: SegmentSink,
    secrets: (text: string) => void = () => {},
  ) {
    this.secrets = secrets
    this.ip = new IpReader(segments, tunnelled)
  }

  packet(
    buffer: Buffer,
    from: number,
    to: number,
    missing: number,
    at: number,
    linkType: number,
  ): void {
    this.packets++
    this.bytes += to - from + missing
    const start = findIp(linkType, buffer, from, to)
    this.lastAt = at
    if (start >= 0) this.ip.packet(buffer, start, to, missing, at)
    else if (start === UNKNOWN_LINK) {
      this.unknownLinks.set(linkType, (this.unknownLinks.get(linkType) ?? 0) + 1)
    }
  }

  dropped(packets: number): void {
    this.lost += packets
  }
}
