// Seeded packet loss, duplication, reordering and resegmentation.

import { Random } from '@tsq/testing'

import { ACK, FIN, type Segment, SYN } from './conversation.ts'

export interface Damage {
  /** Shares of all packets. */
  readonly lost?: number
  readonly twice?: number
  /** The maximum reordering distance, in packets. */
  readonly shuffledWithin?: number
}

export function damaged<T>(packets: readonly T[], seed: number, damage: Damage): T[] {
  const random = new Random(seed)
  const { lost = 0, twice = 0, shuffledWithin = 0 } = damage
  return packets
    .flatMap((packet) => {
      if (random.chance(lost)) return []
      return random.chance(twice) ? [packet, packet] : [packet]
    })
    .map((packet, position) => ({ packet, position: position + random.next() * shuffledWithin }))
    .toSorted((a, b) => a.position - b.position)
    .map(({ packet }) => packet)
}

/** Splits segments at random points, with overlaps, as retransmissions may. */
export function recut(segments: readonly Segment[], seed: number): Segment[] {
  const random = new Random(seed)
  return segments.flatMap((segment) => {
    const { bytes, flags, sequence } = segment
    if (bytes.length === 0 || flags & (SYN | FIN)) return [segment]
    const parts: Segment[] = []
    let reached = 0
    while (reached < bytes.length) {
      const from = Math.max(0, reached - random.below(20))
      const to = Math.min(bytes.length, reached + random.between(1, 400))
      parts.push({
        ...segment,
        flags: ACK,
        sequence: (sequence + from) >>> 0,
        bytes: bytes.subarray(from, to),
      })
      reached = to
    }
    return parts
  })
}
