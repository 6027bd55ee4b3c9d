// The unfinished messages that a channel would lose when it is moved: counting them, and keeping them.

import type { Channel } from '../channel/channel.ts'
import { DROPPED, SETTLED } from '../channel/window/cells.ts'
import { decodeCheckpoint } from '../checkpoint/checkpoint.ts'
import { doAll } from '../steps.ts'

/** Like `Channel.seek`, but unfinished messages below `sequence` stay, with their attempts and delays. */
export function seekKeepingUnread(channel: Channel, sequence: number): void {
  const before = decodeCheckpoint(Buffer.concat(doAll(channel.checkpoint())))!
  const { unsettled } = before
  while (unsettled.length > 0 && unsettled.sequence[unsettled.length - 1]! >= sequence)
    unsettled.length -= 1
  // Empties the channel and starts a new epoch. It then resumes from the part of its checkpoint below `sequence`.
  channel.seek(channel.view().releasedSequence)
  channel.restore({
    ...before,
    epoch: channel.epoch,
    cursor: Math.min(before.cursor, sequence),
    absorbed: Math.min(before.absorbed, sequence),
    dropped: before.dropped.filter((one) => one < sequence),
  })
  channel.absorbFromLog()
  channel.received(channel.pendingCount)
}

/** How many messages below `end` are waiting, in flight or deferred. */
export function countUnreadBelow(channel: Channel, end: number): number {
  return countFreshBelow(channel, end) + countUnsettled(channel, (sequence) => sequence < end)
}

/** How many of a channel's unfinished messages are not also unfinished in `source`. */
export function countUnreadMissingFrom(channel: Channel, source: Channel): number {
  const { log, window } = source.view()
  const deferred = new Set<number>()
  log.forEachDeferred(Math.min(channel.cursor, source.cursor), (sequence) => deferred.add(sequence))
  const freshIn = (one: Channel): ((sequence: number) => boolean) => {
    const { cursor, droppedAhead } = one.view().window
    return (sequence) =>
      sequence >= cursor && !deferred.has(sequence) && droppedAhead.skip(sequence) === sequence
  }
  const isFreshHere = freshIn(channel)
  const isFreshInSource = freshIn(source)
  let count = countUnsettled(channel, (sequence) => {
    const state = window.stateOf(sequence)
    return state === DROPPED || (state === SETTLED && !isFreshInSource(sequence))
  })
  count += countFreshBelow(channel, source.cursor) - countUnsettled(source, isFreshHere)
  for (const [from, to] of window.droppedAhead.ranges()) {
    for (let sequence = Math.max(from, source.cursor); sequence < to; sequence++) {
      if (isFreshHere(sequence)) count += 1
    }
  }
  return count
}

/** Messages ahead of the cursor, except deferred ones: those are in the window or finished. */
function countFreshBelow(channel: Channel, end: number): number {
  const { log, window, releasedSequence } = channel.view()
  const from = Math.max(window.cursor, log.firstSequence)
  const to = Math.min(end, releasedSequence)
  if (to <= from) return 0
  let count = log.countBetween(from, to) - window.droppedAhead.countIn(from, to)
  const subtract = (sequence: number): void => {
    if (sequence < channel.absorbedSequence && log.isThere(sequence)) count -= 1
  }
  log.forEachDeferred(from, subtract, to)
  return count
}

function countUnsettled(channel: Channel, matches: (sequence: number) => boolean): number {
  let count = 0
  channel.view().window.forEachUnsettled((sequence, state) => {
    if (state !== DROPPED && matches(sequence)) count += 1
  })
  return count
}
