// Moves a schedule from one node without replication to another.

import { readAs } from '../../responses/fields.ts'
import { SCHEDULE, type ScheduleBody, SCHEDULES } from '../../responses/schedules.ts'
import { type Operation, refusal } from '../operation.ts'

export type LocalSchedule = Pick<ScheduleBody, 'name' | 'topic' | 'configured'>

/** The schedules that end with this node. */
export async function localSchedules(
  { transport }: Operation,
  node: string,
): Promise<readonly LocalSchedule[]> {
  const json = await transport.request(node, { method: 'GET', path: '/schedules', params: {} })
  const { cluster: isShared, schedules } = readAs(SCHEDULES, json)
  return isShared ? [] : schedules
}

/**
 * Sets the schedule on `to` before it deletes it on `from`, so that a failure never loses it. A run
 * that is due between these two requests is published twice.
 *
 * @param exists whether `to` has a schedule of this name, as after an interrupted move.
 * @param dryRun only checks that it can be moved.
 * @throws {SourceError}
 */
export async function moveSchedule(
  operation: Operation,
  { name, topic }: LocalSchedule,
  from: string,
  to: string,
  exists: boolean,
  dryRun = false,
): Promise<void> {
  const { transport } = operation
  const params = { name, topic }
  // With --http-auth, only this route shows the body.
  const read = async (node: string): Promise<ScheduleBody> =>
    readAs(SCHEDULE, await transport.request(node, { method: 'GET', path: '/schedule', params }))
  const schedule = await read(from)
  const body = definitionOf(schedule)
  const conflict = (why: string): Error =>
    refusal(from, 'SCHEDULE_CONFLICT', `schedule ${name} ${why}`)
  if (schedule.requested > 0) throw conflict('has a manual run that is not published yet')
  if (exists && definitionOf(await read(to)) !== body)
    throw conflict(`has another definition on ${to}: set it again, or delete one of them`)
  if (dryRun) return
  if (!exists) await transport.request(to, { method: 'PUT', path: '/schedule', params, body })
  if (schedule.paused) await operation.post(to, '/schedule/pause', params)
  await operation.post(from, '/schedule/delete', params)
}

function definitionOf(schedule: ScheduleBody): string {
  const { body, key, job_name, cron, zone, every, missed, max_missed } = schedule
  const { id, priority, max_attempts, retry, max_run_time } = schedule
  const job = { id, job_name, priority, max_attempts, retry, max_run_time }
  return JSON.stringify({ body, key, ...job, cron, zone, every, missed, max_missed })
}
