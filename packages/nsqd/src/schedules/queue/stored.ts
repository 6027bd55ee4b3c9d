// A queue's schedule, between the form in which its log stores it and the form that calls show.

import type { StoredSchedule } from '@tsq/broker'
import type { Definition } from '@tsq/cluster/catalog'
import { formatDuration, type ScheduleView } from '@tsq/protocol'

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

/** Its JSON is part of the format on disk. Equal definitions have equal text, apart from `owed`. */
export type QueueDefinition = Omit<Definition, 'topic'> & { readonly owed?: Owed | undefined }

/** @throws for an invalid pattern or zone. */
export function dueTimesOf(definition: QueueDefinition): Timetable {
  const { owed } = definition
  const next = timetableOf(definition)
  if (owed === undefined) return next
  return (afterMs) => owed.times.find((ms) => ms > afterMs) ?? next(Math.max(afterMs, owed.untilMs))
}

/** The text of what the caller has given. */
export function givenTextOf(definition: QueueDefinition): string {
  return JSON.stringify({ ...definition, owed: undefined })
}

export function definitionOf({ definition }: StoredSchedule): QueueDefinition {
  return JSON.parse(definition) as QueueDefinition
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
  const { body, cron, zone, everyMs, missed, maxMissed, id, key, priority, retry } = definition
  return {
    id: stored.id,
    definition: {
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
    },
    next: nextOf(definition, stored.afterMs),
    last: stored.lastMs || undefined,
    skipped: stored.skipped || undefined,
  }
}

/** Undefined if there is none, or if this node does not know the zone, which the runner reports. */
function nextOf(definition: QueueDefinition, afterMs: number): number | undefined {
  try {
    const dueMs = dueTimesOf(definition)(afterMs)
    return dueMs < Infinity ? dueMs : undefined
  } catch {
    return undefined
  }
}
