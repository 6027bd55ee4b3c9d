// With `track_ids`, an operator who discards waiting messages frees their ids, as cancelling each
// would. Otherwise publishing them again would be a duplicate of messages that were never handled.

import type { ChannelLog } from '../channel/channel-log.ts'
import { keepsIds } from '../dedupe/id-keepers.ts'
import type { TrackedPart } from '../dedupe/pending-ids.ts'
import { Holes, type Range } from '../log/holes.ts'
import { PublishFailure, whenStored } from '../log/outcomes.ts'
import type { Intake } from './intake.ts'

interface EmptiedPart extends TrackedPart {
  readonly intake: Intake
}

/** Frees the ids of messages that no channel has received. */
export function freeUnreleasedIds(part: EmptiedPart, from: number, to: number): void {
  if (hasIds(part) && from < to) part.removals.free([[from, to]])
}

/**
 * Frees the ids of the messages that a topic's first queue does not get, so that adding them again is no duplicate.
 * `track_ids` may still be off.
 *
 * @param start where the queue's channel was asked to begin.
 */
export function freeMissedIds({ intake, log, removals, traits }: EmptiedPart, start: number): void {
  if (!traits.appliesTopicSettings) return
  // A later `dedupe_by` or `dedupe_for` would also find the ids of history.
  const oldest = Math.min(intake.oldestRecentSequence, log.firstSequence)
  const first = Math.max(start, log.firstSequence)
  if (oldest < first) removals.free([[oldest, first]])
  if (intake.oldestRecentSequence < Infinity)
    removals.free([...log.holes.inside(first, log.endSequence)])
}

/**
 * Calls `discard`, which empties, moves or deletes a channel. Frees the ids of the messages that were
 * waiting there before and are gone after. They are saved in `topic.json` before the channel's next checkpoint.
 *
 * It frees none if another channel {@link keepsIds}. That one may have handled the messages, and
 * a repeated publish would reach it again.
 */
export function freeDiscardedIds(
  part: EmptiedPart,
  channel: ChannelLog,
  discard: () => void,
): void {
  if (!hasIds(part) || !isOnlyChannel(part, channel)) {
    discard()
    return
  }
  const gone = waitingIn(channel)
  discard()
  if (part.channels.has(channel.name)) {
    // The scan for deferred messages has yet to cover a replay, whose messages are all waiting.
    const replayed = new Holes()
    replayed.add(channel.cursor, Infinity)
    gone.subtract(replayed)
    gone.subtract(listedAsWaitingIn(channel))
  }
  part.removals.free(gone.ranges())
}

function hasIds({ intake, traits }: EmptiedPart): boolean {
  return intake.tracked !== undefined && traits.appliesTopicSettings
}

function isOnlyChannel(part: EmptiedPart, channel: ChannelLog): boolean {
  if (!keepsIds(part, channel)) return false
  return part.channels.values().every((one) => one === channel || !keepsIds(part, one))
}

/** Unread messages are taken as ranges, so their number does not matter. */
function waitingIn(channel: ChannelLog): Holes {
  channel.admin.scanBelow(Infinity)
  const { window, deferral, releasedSequence } = channel.view()
  const waiting = new Holes()
  waiting.addSorted([...window.droppedAhead.outside(window.cursor, releasedSequence)])
  // A deferred message may be running or finished although the cursor has not reached it.
  const deferred = new Holes()
  deferred.addSorted([...deferral.ahead.ranges()])
  waiting.subtract(deferred)
  waiting.addSorted(listedAsWaitingIn(channel).ranges())
  return waiting
}

/** A handler that is running continues, so its id must keep a second run from starting beside it. */
function listedAsWaitingIn(channel: ChannelLog): Holes {
  const { window } = channel.view()
  const listed = window.held.slice()
  window.forEachUnsettled((sequence) => {
    if (!channel.admin.isRunning(sequence)) listed.add(sequence)
  })
  const ranges = new Holes()
  ranges.addSorted([...listed.ranges()])
  return ranges
}

/**
 * Resolves to whether the records `from`…`to` (exclusive) of cancellations or freed ids are stored.
 *
 * @param freed the messages whose ids are free only by these records.
 */
export async function whenRecorded(
  part: EmptiedPart,
  from: number,
  to: number,
  freed: readonly Range[] = [],
): Promise<boolean> {
  if (from === to) return true
  try {
    await whenStored(part.intake, from, to)
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    return false
  }
  // Drop the records, which would count in the depth of a topic that is paused or has no channel.
  // Compaction removes dropped messages, so `topic.json` must list the freed ids from now on.
  if (to > part.releasedSequence && part.kind === 'own' && !part.isExiting) {
    part.removals.free(freed)
    part.log.holes.add(Math.max(from, part.releasedSequence), to)
    part.moves.whenSynced(() => part.saver.saveState())
  }
  return true
}
