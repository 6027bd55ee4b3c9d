// The runs that a schedule still owes after its timing has changed. See docs/dev/schedules.md#a-change-of-the-timing.

import { timetableOf } from '../definition.ts'
import { planDue } from '../plan.ts'
import type { Timetable } from '../timetable.ts'
import { dueTimesOf, type Owed, type QueueDefinition } from './stored.ts'

/**
 * The due times after `doneMs` that have come, and that both definitions have. Undefined if there are none.
 * The policy for missed runs limits their number.
 */
export function owedAfterChange(
  former: QueueDefinition,
  definition: QueueDefinition,
  doneMs: number,
  nowMs: number,
): Owed | undefined {
  let formerNext: Timetable
  try {
    formerNext = dueTimesOf(former)
  } catch {
    // A schedule whose zone this node does not know has no due times, and a change must be able to repair it.
    return undefined
  }
  const firstMs = formerNext(doneMs)
  if (firstMs > nowMs) return undefined
  const { dueMs = Infinity } = planDue(definition, firstMs, 0, nowMs, formerNext)
  const next = timetableOf(definition)
  const times: number[] = []
  for (let ms = dueMs; ms <= nowMs; ms = formerNext(ms)) if (next(ms - 1) === ms) times.push(ms)
  return times.length > 0 ? { times, untilMs: nowMs } : undefined
}
