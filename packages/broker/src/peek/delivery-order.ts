// Lists the waiting messages of a channel with `order_by` or `fair_by` in the order in which they would be delivered.

import { Forecast, obstacleOf } from '../channel/order/forecast.ts'
import type { KeyIndex } from '../channel/order/index/key-index.ts'
import { DEFERRED, HELD, IN_FLIGHT, SETTLED, WAITING } from '../window/cells.ts'
import { PAGE_SPAN } from '../window/straggler-page.ts'
import type { WindowView } from '../window/window.ts'
import type { Steps } from '../base/steps.ts'

/** The forecast may pass this many messages for each one that is listed. It passes those that are not waiting, and redeliveries. */
const STEPS_PER_MESSAGE = 16

/** The first messages with cells that matter to the order, each kind oldest first. */
interface Survey {
  readonly redeliveries: number[]
  /** For each key or lane that cannot deliver now, a message that it waits for. */
  readonly inFlight: Map<number, number>
  readonly deferred: Map<number, number>
}

/**
 * Up to `limit` messages: redeliveries, then those that the scheduler would choose, then those that wait for a message in
 * flight, and last those that wait for a deferred one. Leaves out what is not indexed.
 */
export function* listByKey(window: WindowView, index: KeyIndex, limit: number): Steps<number[]> {
  const { redeliveries, inFlight, deferred } = yield* survey(window, index, limit)
  // There is no pause from here on, since the forecast reads the live queues.
  const listed = new Set(redeliveries.filter((sequence) => isRedelivery(window, sequence)))
  const forecast = new Forecast(index)
  let steps = STEPS_PER_MESSAGE * limit
  for (const awaited of [[], inFlight.values(), deferred.values()]) {
    for (const sequence of awaited) {
      if (window.stateOf(sequence) !== SETTLED) forecast.settle(sequence)
    }
    for (; listed.size < limit && steps > 0; steps--) {
      const sequence = forecast.next()
      if (sequence === 0) break
      if (window.stateOf(sequence) === HELD) listed.add(sequence)
    }
  }
  return [...listed]
}

function* survey(window: WindowView, index: KeyIndex, limit: number): Steps<Survey> {
  const found: Survey = { redeliveries: [], inFlight: new Map(), deferred: new Map() }
  const end = Math.max(window.cursor, window.stragglers.end)
  for (let from = window.skipSettled(0); from < end; from = window.skipSettled(from + PAGE_SPAN)) {
    for (const sequence of window.unsettledSequences(from, from + PAGE_SPAN)) {
      if (isRedelivery(window, sequence) && found.redeliveries.push(sequence) === limit)
        return found
      const state = window.stateOf(sequence)
      if (state !== IN_FLIGHT && state !== DEFERRED) continue
      const awaited = state === IN_FLIGHT ? found.inFlight : found.deferred
      const obstacle = awaited.size < limit ? obstacleOf(index, sequence) : 0
      if (obstacle !== 0 && !awaited.has(obstacle)) awaited.set(obstacle, sequence)
    }
    yield
  }
  return found
}

function isRedelivery(window: WindowView, sequence: number): boolean {
  const state = window.stateOf(sequence)
  const hasCells = state === WAITING || (state === HELD && !window.held.has(sequence))
  return hasCells && window.wasDelivered(sequence)
}
