import { DEFERRED, DROPPED, HELD } from '../channel/window/cells.ts'
import { type ChannelPosition, CheckpointEncoder } from './checkpoint.ts'
import { sortInSteps } from './sort-in-steps.ts'
import type { Steps } from '../steps.ts'
import type { Window } from '../channel/window/window.ts'

/** How many messages are encoded per step. */
const STEP = 4_096

/**
 * Encodes a checkpoint in steps, between which the channel keeps running. Encoding a million unsettled messages at once
 * would stop all deliveries for a third of a second.
 *
 * The checkpoint has every message that stays unsettled throughout, in the state that it has when it is encoded. A
 * message that is settled meanwhile may or may not be included. One that is first delivered meanwhile is not, because
 * it is not below the checkpoint's cursor.
 *
 * An ordered channel's checkpoint also keeps those that are settled meanwhile. Otherwise it could list a key's first
 * message and omit the second, which would be replayed as 1, 3.
 *
 * @param position the channel's current position.
 * @param wallOffsetMs to add to a time on the broker's clock to get Unix ms.
 */
export function* encodeInSteps(
  position: ChannelPosition,
  window: Window,
  wallOffsetMs: number,
): Steps<readonly Uint8Array[]> {
  // Captured now: the cursor may pass them between steps, but a restart resumes from the captured cursor.
  const dropped = [...sequencesIn(window.droppedAhead.ranges())]
  const omitted = window.order && droppedIn(window)
  const sequences = yield* sortInSteps(window.unsettledSequences())
  const encoder = new CheckpointEncoder(position, dropped, sequences.length)
  for (let start = 0; start < sequences.length; start += STEP) {
    const end = Math.min(start + STEP, sequences.length)
    let next = start
    const addSettledBelow = (below: number): void => {
      if (omitted === undefined) return
      for (; next < end && sequences[next]! < below; next++) {
        if (!omitted.has(sequences[next]!)) encoder.add(sequences[next]!, 0, 1)
      }
      next += 1
    }
    window.forEachStillUnsettled(sequences, start, end, (sequence, cells, slot) => {
      addSettledBelow(sequence)
      if (cells.state[slot] === DROPPED) return
      const state = cells.state[slot]
      const due = state === DEFERRED || state === HELD ? cells.deadline[slot]! : 0
      const dueMs = due === 0 ? 0 : Math.round(due + wallOffsetMs)
      encoder.add(sequence, dueMs, cells.attempts[slot]!, cells.deliveredAt[slot] !== 0)
    })
    addSettledBelow(Infinity)
    yield
  }
  return encoder.finish()
}

/** The dropped messages that are still linked into a key's queue. */
function droppedIn(window: Window): ReadonlySet<number> {
  const dropped = new Set<number>()
  if (window.order?.droppedCount === 0) return dropped
  window.forEachUnsettled((sequence, state) => {
    if (state === DROPPED) dropped.add(sequence)
  })
  return dropped
}

function* sequencesIn(ranges: readonly [number, number][]): Iterable<number> {
  for (const [from, to] of ranges) for (let at = from; at < to; at++) yield at
}
