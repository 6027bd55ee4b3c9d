// What a schedule does next, including the policies for missed runs.

import type { Definition, ScheduleEntry } from '@tsq/cluster/catalog'

import { timetableOf } from './definition.ts'
import { lastDue, type Timetable } from './timetable.ts'

/** A run that is later than this is missed. A failover or a restart takes less, and so costs no run. */
export const GRACE_MS = 60_000

export interface Plan {
  /** Undefined if there is nothing to publish, only due times to skip. */
  readonly dueMs: number | undefined
  readonly isManual: boolean
  /** The first and the last due time to skip. */
  readonly skipped: readonly [number, number] | undefined
}

/** The oldest due time that is neither published nor skipped; Infinity if there is none. */
export function nextDueMs({ definition, isPaused, afterMs }: ScheduleEntry): number {
  return definition === undefined || isPaused ? Infinity : timetableOf(definition)(afterMs)
}

/** Whether its progress is in the future, because a clock was ahead or is behind now. */
export function isAhead({ afterMs }: Pick<ScheduleEntry, 'afterMs'>, nowMs: number): boolean {
  return afterMs > nowMs + GRACE_MS
}

/** Why a schedule that is ahead leaves out due times. Undefined if it leaves out none. */
export function clockProblem(entry: ScheduleEntry, nowMs: number): string | undefined {
  if (!isAhead(entry, nowMs) || entry.isPaused || entry.definition === undefined) return undefined
  try {
    if (nextDueMs({ ...entry, afterMs: nowMs }) > entry.afterMs) return undefined
  } catch {
    // The runner reports a zone that this node does not know.
    return undefined
  }
  return `a clock was wrong or is wrong now: due times up to ${new Date(entry.afterMs).toISOString()} count as done. If the time is right now, pause and unpause the schedule`
}

/** Undefined if nothing is due. */
export function planOf(entry: ScheduleEntry, nowMs: number): Plan | undefined {
  const { definition, requests, activeMs } = entry
  if (definition === undefined) return undefined
  if (requests.length > 0) return { dueMs: requests[0], isManual: true, skipped: undefined }
  const firstMs = nextDueMs(entry)
  return firstMs > nowMs ? undefined : planDue(definition, firstMs, activeMs, nowMs)
}

/**
 * @param firstMs the oldest due time that is neither published nor skipped. It must have come.
 * @param activeMs when the schedule last published.
 * @param timetable the due times, if they are not those of the definition.
 */
export function planDue(
  definition: Omit<Definition, 'topic'>,
  firstMs: number,
  activeMs: number,
  nowMs: number,
  timetable?: Timetable,
): Plan {
  const isMissed = nowMs - Math.max(firstMs, activeMs) > GRACE_MS
  if (!isMissed) return { dueMs: firstMs, isManual: false, skipped: undefined }
  const next = timetable ?? timetableOf(definition)
  const dueMs = oldestKept(definition, next, firstMs, nowMs)
  const lastSkipped = (): number => lastDue(next, firstMs, dueMs === undefined ? nowMs : dueMs - 1)
  return {
    dueMs,
    isManual: false,
    skipped: dueMs === firstMs ? undefined : [firstMs, lastSkipped()],
  }
}

/** The oldest of the due times from `firstMs` to now that are still published after downtime. */
function oldestKept(
  { missed, maxMissed = 1 }: Omit<Definition, 'topic'>,
  next: Timetable,
  firstMs: number,
  nowMs: number,
): number | undefined {
  let keptMs = lastDue(next, firstMs, nowMs)
  if (missed === 'skip') return nowMs - keptMs <= GRACE_MS ? keptMs : undefined
  // A step forward is much cheaper than one back, but there may be millions.
  const times = [firstMs]
  while (times.at(-1)! < keptMs && times.length < 2 * maxMissed) times.push(next(times.at(-1)!))
  if (times.at(-1) === keptMs) return times.at(-maxMissed) ?? firstMs
  for (let kept = 1; kept < maxMissed; kept++) keptMs = lastDue(next, firstMs, keptMs - 1)
  return keptMs
}
