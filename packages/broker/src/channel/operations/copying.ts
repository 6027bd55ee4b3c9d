// Gives a channel the position of another. It copies whole arrays, which takes a twentieth of the time of a checkpoint.

import { isParentTime, PARENT_DUE_MS } from '../../log/parents.ts'
import type { ChannelState } from '../state.ts'
import { DEFERRED, WAITING } from '../../window/cells.ts'
import { SequenceSet } from '../../window/sequence-set.ts'

/**
 * Copies the state of a channel below `end`. Messages in flight become waiting ones.
 *
 * @returns a function that puts it into an empty channel, which may be the same one. Call it once, and at once.
 */
export function copyBelow(source: ChannelState, end: number): (target: ChannelState) => void {
  const { window: from } = source
  const cursor = Math.min(from.cursor, end)
  const stragglers = from.stragglers.copyBelow(end)
  for (const sequence of from.unsettledSequences(from.floor, cursor)) {
    const slot = from.find(sequence)
    stragglers.addFrom(sequence, from.cells, slot)
  }
  const held = from.held.slice(0, end)
  const dropped = [...from.droppedAhead.inside(cursor, end)]
  const dueTimes = source.times.copyDueTimes()
  const known = source.deferral.knownBelow(end)
  return (target) => {
    const { window, messages, redelivery } = target
    const waiting = new SequenceSet()
    const parents: number[] = []
    stragglers.forEach((sequence, slot, { state, deadline }) => {
      if (state[slot] === DEFERRED && isParentTime(deadline[slot]!)) parents.push(sequence)
      if (state[slot] === DEFERRED) return
      state[slot] = WAITING
      waiting.add(sequence)
    })
    messages.reset(cursor)
    messages.takeOver(stragglers, waiting)
    for (const [first, last] of held.ranges()) messages.addHeld(first, last)
    window.droppedAhead.addSorted(dropped)
    redelivery.pushAllFirst(waiting)
    target.times.resumeFrom(dueTimes)
    for (const parent of parents) messages.defer(parent, PARENT_DUE_MS)
    target.dueTimes.correctLike(source.dueTimes)
    target.deferral.resumeFrom(known)
  }
}
