// Shows a declared schedule's record in the form of a named schedule, for the same routes and metrics.

import { mayWrite, PublishFailure, type Topic } from '@tsq/broker'
import { type ScheduleEntry, SCHEDULES } from '@tsq/cluster/catalog'
import type { TopicName } from '@tsq/protocol'

import { definitionOf, nextOf, NO_RUNS, type SavedSchedule } from '../queue/stored.ts'

/** Undefined unless this node runs the schedule, and can read it. */
export function ownEntryOf({ name, parts }: Topic, id: string): ScheduleEntry | undefined {
  const part = parts.find((one) => one.schedules?.has(id) === true && mayWrite(one))
  try {
    const stored = part?.schedules!.find(id)
    return stored && entryOf(name, stored)
  } catch (error) {
    // The runner reports a record that it cannot read.
    if (error instanceof PublishFailure) return undefined
    throw error
  }
}

export function entryOf(topic: TopicName, saved: SavedSchedule): ScheduleEntry {
  const stored = definitionOf(saved)
  const { owed, isPaused = false, tally = NO_RUNS, ...definition } = stored
  const owedMs = owed && nextOf(stored, saved.afterMs)
  return {
    ...SCHEDULES.empty(saved.id as TopicName),
    definition: { topic, ...definition },
    isPaused,
    afterMs: owedMs === undefined ? saved.afterMs : Math.min(owedMs - 1, owed!.untilMs),
    lastDueMs: saved.lastMs || undefined,
    runCount: tally.runs,
    skipped: tally.missed,
    skipCount: tally.outages,
    overlaps: tally.overlaps,
  }
}
