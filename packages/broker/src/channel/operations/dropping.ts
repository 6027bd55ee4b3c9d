import type { Outcome } from '../messages.ts'
import {
  DEAD_LETTERING,
  DEFERRED,
  DUE,
  HELD,
  IN_FLIGHT,
  SETTLED,
  WAITING,
} from '../../window/cells.ts'
import type { ChannelState } from '../state.ts'
import type { WindowView } from '../../window/window.ts'
import type { Ending } from '../finished/format.ts'

/**
 * Removes waiting messages from a channel. Messages that are in flight or being dead-lettered are
 * not affected.
 *
 * @param sequences of existing messages, ascending. The scan for deferred messages must have
 * covered each message, unless the message is not absorbed yet and the caller knows it to be
 * pending.
 * @param ending what the messages' finished records say; undefined if they get no records.
 * @returns the messages that were removed.
 */
export function dropMessages(
  channel: ChannelState,
  sequences: readonly number[],
  outcome: Outcome,
  ending?: Ending,
): number[] {
  const { window, messages, deferral, redelivery } = channel
  const noteEnding = (sequence: number): void => {
    if (ending === undefined) return
    messages.recorder?.add(sequence, ending)
    messages.watches?.ended(sequence, ending)
  }
  const taken = sequences.filter((sequence) => {
    const state = window.stateOf(sequence)
    if (state === SETTLED) {
      // The message is finished if it is behind the cursor, or is a deferred message that was
      // delivered before the cursor reached it.
      if (sequence < window.cursor || deferral.ahead.has(sequence)) return false
      if (window.droppedAhead.skip(sequence) !== sequence) return false
      noteEnding(sequence)
      messages.discardAhead(sequence, outcome)
      return true
    }
    // During recovery, a message in flight is dropped too: it has a dead letter, so its lease from
    // the last checkpoint has ended.
    if ((state === IN_FLIGHT && outcome !== 'recovered') || state === DEAD_LETTERING) return false
    noteEnding(sequence)
    messages.settle(sequence, outcome)
    if (state === WAITING) redelivery.drop()
    return true
  })
  passDropped(channel)
  return taken
}

/**
 * Moves the cursor past dropped messages now. Without a consumer the cursor would never move, and
 * the log would keep those messages.
 */
function passDropped({ log, window, deferral }: ChannelState): void {
  const { droppedAhead, cursor } = window
  let end = cursor
  for (let at = -1; at !== end;) {
    at = end
    end = Math.min(droppedAhead.skip(log.holes.skip(at)), log.committedSequence)
  }
  if (end > cursor && droppedAhead.countIn(cursor, end) > 0) deferral.jumpTo(end)
}

/** Whether a message is waiting in a channel and can be dropped. */
export function isWaiting(window: WindowView, sequence: number, isDeferred: boolean): boolean {
  const state = window.stateOf(sequence)
  if (state !== SETTLED) return [WAITING, HELD, DEFERRED, DUE].includes(state)
  if (sequence < window.cursor || isDeferred) return false
  return window.droppedAhead.skip(sequence) === sequence
}
