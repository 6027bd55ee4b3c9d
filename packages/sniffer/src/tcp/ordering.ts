// Puts the segments of a connection back into the order in which its ends saw them, and says which bytes will never come.
//
// A segment waits while bytes before it are missing, or bytes of the other direction that its sender had already received. Bytes that were
// acknowledged but are not in the capture were lost by the capture: nobody sends them again.

import type { Half } from './half.ts'
import { type HeldMemory, type HeldPart, HeldParts } from './held.ts'

/** Captures mix up packets a little. Missing bytes may still come within so many packets, and so many microseconds. */
const GRACE_PACKETS = 64
const GRACE_US = 20_000
/** Bytes that nobody acknowledged are waited for so long. */
const PATIENCE_US = 60_000_000
const MAX_HELD_BYTES = 4 << 20
const MAX_ALL_HELD_BYTES = 64 << 20

/** What the connections of a capture share. */
export interface Progress extends HeldMemory {
  /** Packets so far. */
  packets: number
}

/** Whether a direction waits for bytes. */
export function isWaiting({ isEnded, held, acknowledged, finAt, position }: Half): boolean {
  return !isEnded && (held !== undefined || (acknowledged > position && finAt > position))
}

/** Keeps a segment that can't be told yet, or is one that was told already. */
export function hold(half: Half, segment: HeldPart, missing: number, progress: Progress): void {
  const { from, to, bytes, at, after } = segment
  const { position } = half
  const end = to + missing
  if (!half.isFinSeen && end > half.finAt) half.finAt = Infinity
  if (end <= position) {
    // A probe that asks whether the other side is alive repeats the last byte.
    if (end - from > 1) half.repeatedSegments++
    return
  }
  if (from > position) half.earlySegments++
  const held = (half.held ??= new HeldParts(progress))
  const start = Math.max(from, position)
  // The bytes are borrowed, and a Buffer's own `slice` would not copy them.
  const copy = bytes && new Uint8Array(bytes.subarray(start - from))
  const isConflict = start < to && held.add({ from: start, to, bytes: copy, at, after })
  if (isConflict) half.conflicts++
  if (missing > 0) held.add({ from: Math.max(start, to), to: end, bytes: undefined, at, after })
}

export function holdsTooMuch({ held }: Half, progress: Progress): boolean {
  return held !== undefined && (held.bytes > MAX_HELD_BYTES || progress.bytes > MAX_ALL_HELD_BYTES)
}

/**
 * Tells what can be told by now.
 *
 * @param isOver nothing more will come: everything is told, with holes
 */
export function settle(a: Half, b: Half, at: number, progress: Progress, isOver = false): void {
  for (;;) {
    while (release(a, b) || release(b, a));
    if (giveUp(a, at, progress, isOver) || giveUp(b, at, progress, isOver)) continue
    // Only segments that contradict each other still wait here.
    if (!isOver || !(force(a) || force(b))) return
  }
}

/** Tells the held segments whose turn it is. */
function release(half: Half, other: Half): boolean {
  const { held } = half
  if (held === undefined) return false
  let part = held.first
  if (part === undefined || !isNext(part, half, other)) return false
  for (; part !== undefined && isNext(part, half, other); part = held.first) tell(half, part)
  return true
}

function isNext({ from, after }: HeldPart, half: Half, other: Half): boolean {
  return from === half.position && (after <= other.position || other.position >= other.finAt)
}

function tell(half: Half, { to, bytes, at }: HeldPart): void {
  half.held?.removeFirst()
  if (half.held?.first === undefined) half.held = undefined
  if (bytes === undefined) half.skipTo(to, at, true)
  else half.take(bytes, at)
}

function force(half: Half): boolean {
  const part = half.held?.first
  if (part !== undefined) tell(half, part)
  return part !== undefined
}

/** Declares a hole, if the bytes that are missing next won't come. */
function giveUp(half: Half, at: number, progress: Progress, isOver: boolean): boolean {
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
      // A single byte, and nothing after it: most likely a FIN that isn't in the capture.
      half.finAt = half.position
    } else {
      half.skipTo(lostTo, first?.at ?? at, false)
    }
    return true
  }
  if (first === undefined || first.from <= half.position) return false
  if (!isOver && at - first.at < PATIENCE_US) return false
  half.skipTo(first.from, first.at, false)
  return true
}
