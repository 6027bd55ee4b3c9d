// Converts between a channel's in-memory state and its checkpoint.

import type { SavedChannel } from '../checkpoint/format/contents.ts'
import { Snapshot } from '../checkpoint/snapshot.ts'
import type { Clock } from '../clock.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { DEFERRED, WAITING } from './window/cells.ts'
import { SequenceSet } from './window/sequence-set.ts'
import type { ChannelParts } from './parts.ts'

export function snapshotOf(
  { window, deferral, dueTimes }: ChannelParts,
  { isPaused, epoch }: { readonly isPaused: boolean; readonly epoch: number },
  clock: Clock,
): Snapshot {
  const { cursor } = window
  const offsetMs = dueTimes.offsetMs()
  const writtenMs = Math.floor(clock.now() + offsetMs)
  const position = { cursor, absorbed: deferral.absorbedSequence, isPaused, epoch, writtenMs }
  return new Snapshot(window, position, offsetMs)
}

/** Resumes from a checkpoint. Messages that were in flight are queued for redelivery. */
export function restoreParts(
  { log, window, messages, deferral, dueTimes, redelivery }: ChannelParts,
  saved: SavedChannel,
  clock: Clock,
): void {
  messages.reset(saved.cursor)
  deferral.absorbedSequence = saved.absorbed
  // Skip messages that no longer exist, which count as holes. A crash may have truncated the log.
  for (const [from, to] of saved.dropped.ranges()) {
    window.droppedAhead.addSorted([...log.holes.outside(from, Math.min(to, log.endSequence))])
  }
  // A message whose segment has been deleted was settled after the checkpoint.
  const { firstSequence } = log
  for (const [from, to] of saved.held.slice(firstSequence).ranges()) {
    for (const range of log.holes.outside(from, to)) messages.addHeld(...range)
  }
  const offsetMs = dueTimes.offsetFor(writtenMsOf(saved, log))
  const nowMs = clock.now() + offsetMs
  const waiting = new SequenceSet()
  saved.forEach((sequence, dueMs, attempts, wasDelivered) => {
    if (sequence < firstSequence || !log.isThere(sequence)) return
    messages.add(sequence, dueMs > nowMs ? DEFERRED : WAITING, attempts, wasDelivered)
    if (dueMs > nowMs) dueTimes.defer(sequence, dueMs, offsetMs)
    else waiting.add(sequence)
  })
  redelivery.pushAllFirst(waiting)
}

/** Earlier releases did not store the time. The publish time of the newest message is the best substitute. */
function writtenMsOf(saved: SavedChannel, log: TopicLog): number {
  if (saved.writtenMs !== undefined) return saved.writtenMs
  let hasDueTimes = false
  saved.forEach((_, dueMs) => (hasDueTimes ||= dueMs > 0))
  return hasDueTimes ? ([...log.segmentsBelow(Infinity)].at(-1)?.newestMs() ?? 0) : 0
}

/** Implements `Channel.compacted`. */
export function forgetCompacted(
  { log, window, deferral }: ChannelParts,
  deferred: Holes,
): readonly Range[] {
  const { droppedAhead } = window
  for (const [from, to] of deferred.ranges()) deferral.forget(from, to)
  const gone = new Holes()
  gone.addAll(droppedAhead)
  droppedAhead.subtract(log.holes)
  gone.subtract(droppedAhead)
  return gone.ranges()
}
