// Restores the order in which the endpoints saw a connection's segments, and decides which bytes are lost.
//
// A segment is held while earlier bytes are missing, or bytes of the other direction that its sender had already
// received. Bytes that were acknowledged but not captured were lost by the capture, and will not be retransmitted.

import type { HalfStream } from './half-stream.ts'
import { type HeldMemory, type HeldPart, HeldParts } from './held.ts'

/** Captures reorder packets slightly. Acknowledged bytes may still appear within this many packets and microseconds. */
const GRACE_PACKETS = 64
const GRACE_US = 20_000
/** How long to wait for the retransmission of unacknowledged bytes. */
const RETRANSMIT_TIMEOUT_US = 60_000_000
const MAX_HELD_BYTES = 4 << 20
const MAX_ALL_HELD_BYTES = 64 << 20

/** What the connections of a capture share. */
export interface Progress extends HeldMemory {
  /** Packets so far. */
  packets: number
}

/** Whether a direction waits for bytes. */
export function isWaiting({ isEnded, held, acknowledged, finAt, position }: HalfStream): boolean {
  return !isEnded && (held !== undefined || (acknowledged > position && finAt > position))
}

/** Buffers a segment that cannot be delivered yet. Ignores a retransmission. */
export function hold(
  half: HalfStream,
  segment: HeldPart,
  missing: number,
  progress: Progress,
): void {
  const { from, to, bytes, at, after } = segment
  const { position } = half
  const end = to + missing
  if (!half.isFinSeen && end > half.finAt) half.finAt = Infinity
  if (end <= position) return
  const held = (half.held ??= new HeldParts(progress))
  const start = Math.max(from, position)
  // The bytes are borrowed, and a Buffer's own `slice` would not copy them.
  const copy = bytes && new Uint8Array(bytes.subarray(start - from))
  if (start < to) held.add({ from: start, to, bytes: copy, at, after })
  if (missing > 0) held.add({ from: Math.max(start, to), to: end, bytes: undefined, at, after })
}

export function holdsTooMuch({ held }: HalfStream, progress: Progress): boolean {
  return held !== undefined && (held.bytes > MAX_HELD_BYTES || progress.bytes > MAX_ALL_HELD_BYTES)
}

/**
 * Delivers the held segments that have become deliverable.
 *
 * @param isOver whether no more segments will come, so that everything is delivered, with holes
 */
export function settle(
  a: HalfStream,
  b: HalfStream,
  at: number,
  progress: Progress,
  isOver = false,
): void {
  for (;;) {
    while (release(a, b) || release(b, a));
    if (giveUp(a, at, progress, isOver) || giveUp(b, at, progress, isOver)) continue
    // Only segments that contradict each other still wait here.
    if (!isOver || !(force(a) || force(b))) return
  }
}

/** Delivers the held segments that are next in order. */
function release(half: HalfStream, other: HalfStream): boolean {
  const { held } = half
  if (held === undefined) return false
  let part = held.first
  if (part === undefined || !isNext(part, half, other)) return false
  for (; part !== undefined && isNext(part, half, other); part = held.first) deliver(half, part)
  return true
}

function isNext({ from, after }: HeldPart, half: HalfStream, other: HalfStream): boolean {
  return from === half.position && (after <= other.position || other.position >= other.finAt)
}

function deliver(half: HalfStream, { to, bytes, at }: HeldPart): void {
  half.held?.removeFirst()
  if (half.held?.first === undefined) half.held = undefined
  if (bytes === undefined) half.skipTo(to, at, true)
  else half.take(bytes, at)
}

function force(half: HalfStream): boolean {
  const part = half.held?.first
  if (part !== undefined) deliver(half, part)
  return part !== undefined
}

/** Declares a hole, if the bytes that are missing next won't come. */
function giveUp(half: HalfStream, at: number, progress: Progress, isOver: boolean): boolean {
  if (half.isEnded) return false
  const first = half.held?.first
  const known = Math.min(half.finAt, first?.from ?? Infinity)
  const lostTo = Math.min(half.acknowledged, known)
  if (lostTo > half.position) {
    if (half.lossPacket === 0) {
      half.lossPacket = progress.packets
      half.lossTime = at
    }
    const isGraceOver =
      progress.packets - half.lossPacket >= GRACE_PACKETS || at - half.lossTime >= GRACE_US
    if (!isGraceOver && !isOver) return false
    if (lostTo - half.position === 1 && known === Infinity) {
      // A single missing byte at the very end is most likely a FIN that was not captured.
      half.finAt = half.position
    } else {
      half.skipTo(lostTo, first?.at ?? at, false)
    }
    return true
  }
  if (first === undefined || first.from <= half.position) return false
  if (!isOver && at - first.at < RETRANSMIT_TIMEOUT_US) return false
  half.skipTo(first.from, first.at, false)
  return true
}
