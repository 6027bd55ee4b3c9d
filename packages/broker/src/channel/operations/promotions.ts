// A promotion ends one particular delay. Opening a log repeats the promotions whose records it finds,
// so it must tell that delay from a later one, such as the backoff after the promoted job has failed.

import { DEFERRED, WAITING } from '../../window/cells.ts'
import type { ChannelState } from '../state.ts'

/** The value of {@link EndedDelay.dueMs} for the delay that a message was published with. */
export const OWN_DELAY = 0
/** A checkpoint stores a due time in whole milliseconds, and converts it between two clocks. */
const TOLERANCE_MS = 2

/** Identifies the delay of a message in one channel. */
export interface EndedDelay {
  /** The channel's epoch. After a seek, a message has its own delay again. */
  readonly epoch: number
  /** {@link OWN_DELAY} if the message was never delivered, and otherwise its due time in Unix ms. */
  readonly dueMs: number
}

/** The {@link EndedDelay.dueMs} of a deferred message. */
export function delayOf({ window, dueTimes }: ChannelState, sequence: number): number {
  if (!window.wasDelivered(sequence)) return OWN_DELAY
  return Math.round(window.deadlineOf(sequence) + dueTimes.offsetMs())
}

/**
 * Ends a delay if the message still has it, and returns whether it had.
 *
 * @param promotedAt when the delay was ended first, on the broker's clock. With `order_by`, that
 * time is the message's place within its key.
 */
export function endDelayAgain(
  channel: ChannelState,
  sequence: number,
  dueMs: number,
  promotedAt: number,
): boolean {
  const { window, messages } = channel
  const state = window.stateOf(sequence)
  if (state === WAITING && dueMs === OWN_DELAY && !window.wasDelivered(sequence)) {
    // The delay has run out by itself while the log was closed.
    if (window.deadlineOf(sequence) <= promotedAt) return false
    messages.cameDueAt(sequence, promotedAt)
    return true
  }
  if (state !== DEFERRED || Math.abs(delayOf(channel, sequence) - dueMs) > TOLERANCE_MS)
    return false
  messages.defer(sequence, Math.min(window.deadlineOf(sequence), promotedAt))
  return true
}
