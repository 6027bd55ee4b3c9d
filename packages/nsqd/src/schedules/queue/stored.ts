// A queue's schedule, between the form in which its log stores it and the form that calls show.

import type { StoredSchedule } from '@tsq/broker'
import type { Definition } from '@tsq/cluster/catalog'
import { formatDuration, type ScheduleFields, type ScheduleView } from '@tsq/protocol'

import { timetableOf } from '../definition.ts'
import type { Timetable } from '../timetable.ts'

const DAY_MS = 86_400_000
/** No change of a zone's rules moves a due time further than this. */
const MAX_SHIFT_MS = DAY_MS

/** The only due times up to `untilMs`, when the timing has changed. */
export interface Owed {
  readonly times: readonly number[]
  readonly untilMs: number
}

/** What a declared schedule has done, for operators and metrics. */
export interface Tally {
  readonly runs: number
  /** The due time of the last of these runs. */
  readonly lastMs: number
  /** How often it has left out missed runs, and the first and last due time of the latest of those. */
  readonly outages: number
  readonly missed?: readonly [number, number] | undefined
  /** How many due times were skipped because the id was pending, and the last of them. */
  readonly overlaps?: readonly [count: number, lastMs: number] | undefined
}

export const NO_RUNS: Tally = { runs: 0, lastMs: 0, outages: 0 }

/** Its JSON is part of the format on disk. Equal definitions have equal text, apart from these fields. */
export interface QueueDefinition extends Omit<Definition, 'topic'> {
  readonly owed?: Owed | undefined
  readonly isPaused?: true | undefined
  readonly tally?: Tally | undefined
}

/** A schedule with its progress, as nodes send it to each other. */
export type SavedSchedule = Omit<StoredSchedule, 'wakeMs'>

/** @throws for an invalid pattern or zone. */
export function dueTimesOf(definition: QueueDefinition): Timetable {
  const { owed, isPaused } = definition
  if (isPaused) return () => Infinity
  const next = timetableOf(definition)
  if (owed === undefined) return next
  return (afterMs) => owed.times.find((ms) => ms > afterMs) ?? next(Math.max(afterMs, owed.untilMs))
}

/** The text of what the caller has given. */
export function givenTextOf(definition: QueueDefinition): string {
  return JSON.stringify({ ...definition, owed: undefined, isPaused: undefined, tally: undefined })
}

export function definitionOf({ definition: text, lastMs }: SavedSchedule): QueueDefinition {
  const definition = JSON.parse(text) as QueueDefinition
  // After a crash, only its job may tell of the last run.
  return lastMs > (definition.tally?.lastMs ?? Infinity) ? withRun(definition, lastMs) : definition
}

/** Returns the same object unless the schedule keeps a tally. */
export function withTally(
  definition: QueueDefinition,
  change: (tally: Tally) => Partial<Tally>,
): QueueDefinition {
  const { tally } = definition
  return tally === undefined ? definition : { ...definition, tally: { ...tally, ...change(tally) } }
}

export function withRun(definition: QueueDefinition, lastMs: number): QueueDefinition {
  return withTally(definition, ({ runs }) => ({ runs: runs + 1, lastMs }))
}

/**
 * When a restarted nsqd looks at a schedule again. A distant due time in a zone is looked at early,
 * because an upgrade may bring rules that move it.
 */
export function wakeMsOf({ zone = 'UTC' }: QueueDefinition, dueMs: number, nowMs: number): number {
  return zone !== 'UTC' && dueMs - nowMs > 2 * DAY_MS ? dueMs - MAX_SHIFT_MS : dueMs
}

export function viewOf(stored: StoredSchedule): ScheduleView {
  const definition = definitionOf(stored)
  return {
    id: stored.id,
    definition: fieldsOf(definition),
    next: nextOf(definition, stored.afterMs),
    last: stored.lastMs || undefined,
    skipped: stored.skipped || undefined,
    paused: definition.isPaused,
  }
}

export function fieldsOf(definition: QueueDefinition): ScheduleFields {
  const { body, cron, zone, everyMs, missed, maxMissed, id, key, priority, retry } = definition
  return {
    body,
    cron,
    zone,
    every: everyMs === undefined ? undefined : formatDuration(everyMs),
    missed,
    max_missed: maxMissed,
    id,
    key,
    job_name: definition.jobName,
    priority,
    max_attempts: definition.maxAttempts,
    retry,
    max_run_time: definition.maxRunTime,
  }
}

/** Undefined if there is none, or if this node does not know the zone, which the runner reports. */
export function nextOf(definition: QueueDefinition, afterMs: number): number | undefined {
  try {
    const dueMs = dueTimesOf(definition)(afterMs)
    return dueMs < Infinity ? dueMs : undefined
  } catch {
    return undefined
  }
}
