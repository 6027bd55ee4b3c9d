// Where a channel stands in its topic's log, as checkpoints keep it.

import type { ChannelCheckpoint } from '../checkpoint/checkpoint.ts'
import { encodeInSteps } from '../checkpoint/checkpoint-steps.ts'
import type { Clock } from '../clock.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { Steps } from '../steps.ts'
import { WAITING } from './window/cells.ts'
import type { ChannelParts } from './parts.ts'

export function checkpointOf(
  { window, deferral }: ChannelParts,
  { isPaused, epoch }: { readonly isPaused: boolean; readonly epoch: number },
  clock: Clock,
): Steps<readonly Uint8Array[]> {
  const { cursor } = window
  const place = { cursor, absorbed: deferral.absorbedSequence, isPaused, epoch }
  return encodeInSteps(place, window, clock.wallMs() - clock.now())
}

/**
 * Goes on from a checkpoint. What was in flight then waits to be delivered again.
 *
 * @returns whether a message waits as long as one can, so that its due time may be wrong.
 */
export function restoreParts(
  { log, window, deferral, times, again }: ChannelParts,
  checkpoint: ChannelCheckpoint,
  clock: Clock,
  { maxReqTimeoutMs }: { readonly maxReqTimeoutMs: number },
): boolean {
  window.reset(checkpoint.cursor)
  for (const sequence of checkpoint.dropped) {
    // Those that are gone count as such already, or will: a kill may have taken the end of the log.
    const isThere = sequence < log.endSequence && log.isThere(sequence)
    if (isThere) window.droppedAhead.add(sequence, sequence + 1)
  }
  deferral.absorbedSequence = checkpoint.absorbed
  const now = clock.now()
  const { unsettled } = checkpoint
  let waitsLongest = false
  window.order?.begin()
  for (let i = 0; i < unsettled.length; i++) {
    const sequence = unsettled.sequence[i]!
    // Its segment has been deleted, so it was settled after the checkpoint.
    if (sequence < log.firstSequence || !log.isThere(sequence)) continue
    const wasDelivered = unsettled.wasDelivered[i] === 1
    window.addStraggler(sequence, WAITING, unsettled.attempts[i]!, wasDelivered)
    const waitMs = deferral.msUntil(unsettled.dueMs[i]!)
    if (waitMs > 0) times.defer(sequence, now + waitMs)
    else again.pushFirst(sequence)
    if (waitMs === maxReqTimeoutMs) waitsLongest = true
  }
  return waitsLongest
}

/** Implements `Channel.compacted`. */
export function forgetCompacted(
  { log, window, deferral }: ChannelParts,
  deferred: Holes,
): readonly Range[] {
  const { cursor, droppedAhead } = window
  deferral.aheadCount -= Math.min(deferred.countIn(cursor, Infinity), deferral.aheadCount)
  const gone = new Holes()
  gone.addAll(droppedAhead)
  droppedAhead.subtract(log.holes)
  gone.subtract(droppedAhead)
  return gone.ranges()
}
