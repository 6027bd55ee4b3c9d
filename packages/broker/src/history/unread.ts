// Counts the unfinished messages that a channel would lose when it is moved.

import type { AdministeredChannel } from '../channel/interfaces.ts'
import { SETTLED } from '../window/cells.ts'

/** How many messages below `end` are waiting, in flight or deferred. */
export function countUnreadBelow(channel: AdministeredChannel, end: number): number {
  const { window } = channel.view()
  const fresh = countFreshBelow(channel, end)
  return fresh + window.countUnsettledIn(0, end) + window.held.countIn(0, end)
}

/** How many of a channel's unfinished messages are not also unfinished in `source`. */
export function countUnreadMissingFrom(
  channel: AdministeredChannel,
  source: AdministeredChannel,
): number {
  channel.admin.scanBelow(Infinity)
  source.admin.scanBelow(Infinity)
  const { window } = source.view()
  const isFreshHere = freshIn(channel)
  const isFreshInSource = freshIn(source)
  const isMissing = (sequence: number): boolean =>
    window.stateOf(sequence) === SETTLED && !isFreshInSource(sequence)
  let count = countUnsettled(channel, isMissing) + countHeld(channel, isMissing)
  count += countFreshBelow(channel, source.cursor)
  if (channel.cursor < source.cursor) {
    count -= countUnsettled(source, isFreshHere) + countHeld(source, isFreshHere)
  }
  for (const [from, to] of window.droppedAhead.ranges()) {
    for (let sequence = Math.max(from, source.cursor); sequence < to; sequence++) {
      if (isFreshHere(sequence)) count += 1
    }
  }
  return count
}

function freshIn(channel: AdministeredChannel): (sequence: number) => boolean {
  const { window, deferral } = channel.view()
  const { cursor, droppedAhead } = window
  return (sequence) =>
    sequence >= cursor && !deferral.ahead.has(sequence) && droppedAhead.skip(sequence) === sequence
}

/** Messages ahead of the cursor, except the deferred ones that are in the window or finished. */
function countFreshBelow(channel: AdministeredChannel, end: number): number {
  const { log, window, deferral, releasedSequence } = channel.view()
  const from = Math.max(window.cursor, log.firstSequence)
  const to = Math.min(end, releasedSequence)
  if (to <= from) return 0
  channel.admin.scanBelow(Math.min(to, channel.absorbedSequence))
  const gone = window.droppedAhead.countIn(from, to) + deferral.ahead.countIn(from, to)
  return Math.max(0, log.countBetween(from, to) - gone)
}

function countUnsettled(
  channel: AdministeredChannel,
  matches: (sequence: number) => boolean,
): number {
  let count = 0
  channel.view().window.forEachUnsettled((sequence) => {
    if (matches(sequence)) count += 1
  })
  return count
}

function countHeld(channel: AdministeredChannel, matches: (sequence: number) => boolean): number {
  let count = 0
  for (const [from, to] of channel.view().window.held.ranges()) {
    for (let sequence = from; sequence < to; sequence++) if (matches(sequence)) count += 1
  }
  return count
}
