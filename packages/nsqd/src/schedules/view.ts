import type { ResponseBody } from '@tsq/admin/responses'
import type { ScheduleEntry } from '@tsq/cluster/catalog'
import { formatDuration } from '@tsq/protocol'

import { timetableOf } from './definition.ts'
import { doubtsOf } from './doubts.ts'
import { dueTimes } from './timetable.ts'

const NEXT_COUNT = 5

/** A schedule in HTTP responses. Times are ISO 8601. */
export type ScheduleView = ResponseBody<'Schedule'>

const iso = (ms: number): string => new Date(ms).toISOString()

/**
 * @param ownerAt the address of the node that publishes a due time.
 * @param failure of the last step.
 */
export function viewOf(
  entry: ScheduleEntry,
  ownerAt: (dueMs: number) => string | undefined,
  failure: string | undefined,
): ScheduleView {
  const { definition, afterMs, lastDueMs, skipped, overlaps } = entry
  const { topic, body, key, cron, zone, everyMs, missed, maxMissed } = definition!
  const next = nextTimes(entry, NEXT_COUNT)
  const address = ownerAt(next[0] ?? afterMs)
  const warnings = doubtsOf(definition!).map(({ text }) => text)
  return {
    name: entry.name,
    topic,
    body,
    key,
    id: definition!.id,
    job_name: definition!.jobName,
    priority: definition!.priority,
    max_attempts: definition!.maxAttempts,
    retry: definition!.retry,
    max_run_time: definition!.maxRunTime,
    cron,
    zone,
    every: everyMs === undefined ? undefined : formatDuration(everyMs),
    missed,
    max_missed: maxMissed,
    paused: entry.moving?.isPaused ?? entry.isPaused,
    configured: entry.isConfigured,
    owner: address ?? null,
    next: next.map(iso),
    last: lastDueMs === undefined ? null : iso(lastDueMs),
    runs: entry.runCount,
    requested: entry.requests.length,
    skipped: skipped === undefined ? null : { from: iso(skipped[0]), to: iso(skipped[1]) },
    overlaps: overlaps && { count: overlaps[0], last: iso(overlaps[1]) },
    error: failure ?? entry.error ?? null,
    warnings: warnings.length > 0 ? warnings : undefined,
  }
}

/** For a declared schedule whose record cannot be read now. */
export function unknownView(name: string, topic: string, { message }: Error): ScheduleView {
  const progress = { next: [], last: null, runs: 0, requested: 0, skipped: null }
  const error = `its definition and state are unknown: ${message}`
  return { name, topic, paused: false, configured: false, owner: null, ...progress, error }
}

/** Empty while the schedule is paused, or if this node does not know its zone, which the runner reports. */
export function nextTimes(
  { definition, isPaused, afterMs }: ScheduleEntry,
  count: number,
): number[] {
  try {
    return isPaused ? [] : dueTimes(timetableOf(definition!), afterMs, count)
  } catch {
    return []
  }
}
