// Lists the messages of a channel that are in a certain state. Reads only the channel's window and changes nothing.

import type { ChildCounts } from '@tsq/protocol'

import type { ChannelView } from '../channel/interfaces.ts'
import { DEFERRED, HELD, IN_FLIGHT, WAITING } from '../window/cells.ts'
import { PAGE_SPAN } from '../window/straggler-page.ts'
import type { Steps } from '../base/steps.ts'
import { TimeHeap } from '../channel/queues.ts'

export const PEEK_STATES = ['waiting', 'in_flight', 'deferred'] as const
export type PeekState = (typeof PEEK_STATES)[number]

/** A message without its content. */
export interface Listed {
  readonly sequence: number
  readonly state: PeekState
  /** Deliveries so far. */
  readonly attempts: number
  /** Unix ms at which a deferred message comes due, or one in flight times out. */
  readonly dueMs: number | undefined
  /** The id of the subscriber that has the message in flight; 0 for other states. */
  readonly owner: number
  /** Why its last attempt has failed, if that is known. */
  readonly error?: string | undefined
  readonly progress?: string | undefined
  readonly stopping?: true | undefined
  /** Set for a deferred message that waits for its children. It has no `dueMs`. */
  readonly children?: ChildCounts | undefined
}

/** How many due times are searched without a pause. Those of removed messages stay until they pass. */
const MAX_SEARCHED = 20_000

const CODES: Record<PeekState, readonly number[]> = {
  waiting: [WAITING, HELD],
  in_flight: [IN_FLIGHT],
  deferred: [DEFERRED],
}

/**
 * Lists up to `limit` unsettled messages that are in a state: deferred ones by due time, others oldest first. Leaves out those
 * that wait for the cursor.
 */
export function* listUnsettled(
  view: ChannelView,
  state: PeekState,
  limit: number,
): Steps<Listed[]> {
  const { window } = view
  const codes = CODES[state]
  // Keeps the first `limit` in a heap with the last of them on top, which is why keys are negative.
  const first = new TimeHeap()
  const isTooLate = (key: number): boolean => first.length === limit && key >= -first.peekTime()
  const offer = (key: number, sequence: number): void => {
    if (isTooLate(key)) return
    if (first.length === limit) first.pop()
    first.push(-key, sequence)
  }
  // A parent has no timer by which it could be found.
  const hasTimers = state === 'deferred' && view.families === undefined
  const isFound = hasTimers && searchDeferred(view, isTooLate, offer)
  if (!isFound) first.clear()
  const end = isFound ? 0 : Math.max(window.cursor, window.stragglers.end)
  for (let from = window.skipSettled(0); from < end; from = window.skipSettled(from + PAGE_SPAN)) {
    for (const sequence of window.unsettledSequences(from, from + PAGE_SPAN)) {
      if (!codes.includes(window.stateOf(sequence))) continue
      offer(state === 'deferred' ? window.deadlineOf(sequence) : sequence, sequence)
    }
    if (state !== 'deferred' && first.length === limit) break
    yield
  }
  const held = state === 'waiting' ? Math.min(limit, window.held.count) : 0
  for (let i = 0, at = window.held.next(); i < held; i++, at = window.held.next(at + 1))
    offer(at, at)
  const sequences: number[] = []
  while (first.length > 0) sequences.push(first.pop())
  const offset = view.dueTimes.offsetMs()
  // The channel has kept running between the steps.
  const isStill = (sequence: number): boolean => codes.includes(window.stateOf(sequence))
  return [...new Set(sequences.toReversed())].filter(isStill).map((sequence) => {
    const children = view.families?.countsOf(sequence)
    const isTimed = state !== 'waiting' && children === undefined
    return {
      sequence,
      state,
      attempts: window.attemptsOf(sequence),
      dueMs: isTimed ? Math.round(window.deadlineOf(sequence) + offset) : undefined,
      owner: state === 'in_flight' ? view.messages.subscriberIdOf(sequence) : 0,
      ...(children !== undefined && { children }),
    }
  })
}

/**
 * Offers the deferred messages that come due first, at a cost that does not depend on the number of
 * the others. Returns false if it has given up, because too many removed messages were in the way.
 */
function searchDeferred(
  { window, times }: ChannelView,
  isTooLate: (due: number) => boolean,
  offer: (due: number, sequence: number) => void,
): boolean {
  const offered = new Set<number>()
  let searched = 0
  times.searchDueTimes((due, sequence) => {
    if (++searched > MAX_SEARCHED || isTooLate(due)) return false
    if (window.stateOf(sequence) !== DEFERRED || offered.has(sequence)) return true
    offered.add(sequence)
    offer(window.deadlineOf(sequence), sequence)
    return true
  })
  return searched <= MAX_SEARCHED
}
