// Converts between a channel's in-memory state and its checkpoint.

import type { ChannelCheckpoint } from '../checkpoint/checkpoint.ts'
import { encodeInSteps } from '../checkpoint/checkpoint-steps.ts'
import type { Clock } from '../clock.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Steps } from '../steps.ts'
import { WAITING } from './window/cells.ts'
import type { ChannelParts } from './parts.ts'

export function checkpointOf(
  { window, deferral, dueTimes }: ChannelParts,
  { isPaused, epoch }: { readonly isPaused: boolean; readonly epoch: number },
  clock: Clock,
): Steps<readonly Uint8Array[]> {
  const { cursor } = window
  const offsetMs = dueTimes.offsetMs()
  const writtenMs = Math.floor(clock.now() + offsetMs)
  const position = { cursor, absorbed: deferral.absorbedSequence, isPaused, epoch, writtenMs }
  return encodeInSteps(position, window, offsetMs)
}

/** Resumes from a checkpoint. Messages that were in flight are queued for redelivery. */
export function restoreParts(
  { log, window, deferral, dueTimes, redelivery }: ChannelParts,
  checkpoint: ChannelCheckpoint,
  clock: Clock,
): void {
  window.reset(checkpoint.cursor)
  for (const sequence of checkpoint.dropped) {
    // Skip messages that no longer exist, which count as holes. A crash may have truncated the log.
    const isThere = sequence < log.endSequence && log.isThere(sequence)
    if (isThere) window.droppedAhead.add(sequence, sequence + 1)
  }
  deferral.absorbedSequence = checkpoint.absorbed
  const { unsettled } = checkpoint
  const offsetMs = dueTimes.offsetFor(writtenMsOf(checkpoint, log))
  const nowMs = clock.now() + offsetMs
  window.order?.begin()
  for (let i = 0; i < unsettled.length; i++) {
    const sequence = unsettled.sequence[i]!
    // Its segment has been deleted, so it was settled after the checkpoint.
    if (sequence < log.firstSequence || !log.isThere(sequence)) continue
    const wasDelivered = unsettled.wasDelivered[i] === 1
    window.addStraggler(sequence, WAITING, unsettled.attempts[i]!, wasDelivered)
    const dueMs = unsettled.dueMs[i]!
    if (dueMs > nowMs) dueTimes.defer(sequence, dueMs, offsetMs)
    else redelivery.pushFirst(sequence)
  }
}

/** Earlier releases did not store the time. The publish time of the newest message is the best substitute. */
function writtenMsOf({ writtenMs, unsettled }: ChannelCheckpoint, log: TopicLog): number {
  if (writtenMs !== undefined) return writtenMs
  const hasDueTimes = unsettled.dueMs.subarray(0, unsettled.length).some((dueMs) => dueMs > 0)
  return hasDueTimes ? ([...log.segmentsBelow(Infinity)].at(-1)?.newestMs() ?? 0) : 0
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
