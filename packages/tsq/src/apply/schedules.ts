// Converts schedules between the topology file and Admin.

import type { ScheduleDefinition } from '@tsq/admin/api'
import { parseDefinition } from '@tsq/nsqd/schedule-definition'
import { formatDuration } from '@tsq/protocol'

/** A schedule's fields by their names in the file, in the canonical form in which nsqd reports them. */
export type ScheduleFields = Readonly<Record<string, string | number>>

/** Admin's name for each field. */
const FIELDS: Readonly<Record<string, keyof ScheduleDefinition>> = {
  topic: 'topic',
  cron: 'cron',
  zone: 'zone',
  every: 'every',
  body: 'body',
  key: 'key',
  id: 'id',
  job_name: 'jobName',
  priority: 'priority',
  max_attempts: 'maxAttempts',
  retry: 'retry',
  max_run_time: 'maxRunTime',
  missed: 'missed',
  max_missed: 'maxMissed',
}

/** @throws if nsqd would refuse it. */
export function parseSchedule(given: Readonly<Record<string, unknown>>): ScheduleFields {
  const { everyMs, ...others } = parseDefinition(given, Infinity, Date.now())
  return fieldsOf({ ...others, every: everyMs && formatDuration(everyMs) })
}

export function fieldsOf(
  schedule: Readonly<Partial<Record<keyof ScheduleDefinition, string | number | undefined>>>,
): ScheduleFields {
  const fields: Record<string, string | number> = {}
  for (const [name, inAdmin] of Object.entries(FIELDS)) {
    const value = schedule[inAdmin]
    if (value !== undefined) fields[name] = value
  }
  return fields
}

export function definitionOf(fields: ScheduleFields): ScheduleDefinition {
  const entries = Object.entries(fields).map(([name, value]) => [FIELDS[name], value])
  return Object.fromEntries(entries) as ScheduleDefinition
}
