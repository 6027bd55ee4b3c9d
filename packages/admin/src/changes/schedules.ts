// Saves, runs, pauses or deletes a schedule.

import { createHash } from 'node:crypto'

import type { Admin } from '../api/admin.ts'
import { lacksOnlyDeparted } from '../api/departed.ts'
import { AdminError } from '../api/error.ts'
import type { Schedule, ScheduleChange, ScheduleDefinition } from '../api/schedule-types.ts'
import type { AdminResult, TotalResult } from '../api/types.ts'
import { type Coverage, outcomeOf, previewOf } from './report.ts'
import type { Change, RehearsedChange } from './types.ts'

/** Changes whenever the schedule's definition does. */
export function revisionOf(schedule: Schedule): string {
  const { topic, body, key, id, jobName, priority, maxAttempts, retry, maxRunTime } = schedule
  const { cron, zone, every, missed, maxMissed } = schedule
  const job = [topic, body, key, id, jobName, priority, maxAttempts, retry, maxRunTime]
  const text = JSON.stringify([...job, cron, zone, every, missed, maxMissed])
  return createHash('sha256').update(text).digest('base64url').slice(0, 16)
}

/** A schedule lives on one node or in the catalog, so another node that has left is only a note. */
function ofOwner({ nodes, failed, warnings }: AdminResult): Coverage {
  return { nodes, failed, warnings }
}

/** @param expected `none` for a new schedule, or the revision that the user has edited; by default anything is replaced. */
export function savingSchedule(
  admin: Admin,
  name: string,
  definition: ScheduleDefinition,
  expected?: string,
): Change<AdminResult<ScheduleChange>> {
  const check = async (): Promise<Schedule | undefined> => {
    const current = await admin.schedule(name).catch((error: unknown) => {
      if (error instanceof AdminError && error.code === 'SCHEDULE_NOT_FOUND') return undefined
      // A stopped node does not prevent a new schedule, whose result warns of it.
      if (lacksOnlyDeparted(error) && (expected ?? 'none') === 'none') return undefined
      throw error
    })
    const revision = current === undefined ? 'none' : revisionOf(current)
    if (expected === undefined || expected === revision) return current
    const problem =
      expected === 'none'
        ? `there is a schedule ${name} already: edit it, or choose another name`
        : `schedule ${name} has been ${current ? 'changed' : 'deleted'} since you opened it: close the form, and look at it again`
    throw new AdminError('SCHEDULE_CONFLICT', problem)
  }
  return {
    async preview() {
      const current = await check()
      const summary = `${current ? 'Replaces' : 'Creates'} schedule ${name}.`
      return { effect: 'change', summary, notes: current ? originOf(current) : [], gaps: [] }
    },
    async apply() {
      if (expected !== undefined) await check()
      const result = await admin.setSchedule(name, definition)
      const next = result.next[0] === undefined ? '' : ` It is next due at ${result.next[0]}.`
      const outcome = outcomeOf(
        ofOwner(result),
        result.changed
          ? { kind: 'done', summary: `Saved schedule ${name}.${next}` }
          : {
              kind: 'unchanged',
              summary: `Nothing was changed: schedule ${name} is like this already.`,
            },
      )
      return { result, outcome }
    },
  }
}

const VERBS = {
  run: ['Runs', 'Ran', 'Its message is published now. Later runs stay as they are.'],
  pause: ['Pauses', 'Paused', 'Runs that are due during the pause are never published.'],
  unpause: ['Resumes', 'Resumed', 'It goes on at its next due time.'],
} as const

export function actingOnSchedule(
  admin: Admin,
  verb: keyof typeof VERBS,
  name: string,
): Change<TotalResult<Schedule>> {
  const [does, did, effect] = VERBS[verb]
  const already = `schedule ${name} is ${verb === 'pause' ? 'paused already' : 'not paused'}`
  const isInPlace = ({ paused }: Schedule): boolean => verb === (paused ? 'pause' : 'unpause')
  return {
    async preview() {
      const current = await admin.schedule(name)
      if (isInPlace(current))
        return previewOf(ofOwner(current), { kind: 'none', summary: `Nothing to do: ${already}.` })
      return previewOf(ofOwner(current), {
        kind: 'change',
        summary: `${does} schedule ${name}. ${effect}`,
      })
    },
    async apply() {
      const wasInPlace = verb.endsWith('pause') && isInPlace(await admin.schedule(name))
      const result = await admin[`${verb}Schedule`](name)
      const isLate = verb === 'run' && result.requested !== 0
      const outcome = outcomeOf(
        ofOwner(result),
        wasInPlace
          ? { kind: 'unchanged', summary: `Nothing was done: ${already}.` }
          : {
              kind: 'done',
              summary: isLate
                ? `Asked schedule ${name} to run. Its message is not published yet.`
                : `${did} schedule ${name}.`,
            },
      )
      return { result, outcome }
    },
  }
}

export function deletingSchedule(admin: Admin, name: string): RehearsedChange<AdminResult> {
  return {
    dryRun: () => admin.schedule(name),
    async preview() {
      const current = await admin.schedule(name)
      const summary = `Deletes schedule ${name}. Messages that it has published stay in their topic.`
      return previewOf(ofOwner(current), { kind: 'loss', summary, notes: originOf(current) })
    },
    async apply() {
      const result = await admin.deleteSchedule(name)
      const summary = `Deleted schedule ${name}.`
      return { result, outcome: outcomeOf(ofOwner(result), { kind: 'done', summary }) }
    },
  }
}

function originOf({ configured, declared }: Schedule): string[] {
  if (configured)
    return ["it comes from nsqd's configuration file, which applies again at its next start"]
  return declared ? ['an application declares it, so change it in that code too'] : []
}
