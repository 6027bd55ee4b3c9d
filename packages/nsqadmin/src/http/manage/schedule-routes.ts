import { warningMessage } from '@tsq/admin'
import { AdminError, type Schedule, type ScheduleDefinition } from '@tsq/admin/api'
import { actingOnSchedule, deletingSchedule, revisionOf, savingSchedule } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { messageOf } from '../../actions/cluster-admin.ts'
import { type Plan, planOf, withWarnings } from '../../actions/plan.ts'
import type { ScheduleRow, Schedules } from '../../api.ts'
import { readRoute } from '../api-route.ts'
import { changeRoutes } from '../change-route.ts'
import type { WriteContext } from '../context.ts'
import { strictBody, topicIn } from '../params.ts'

const PATH = '/api/schedules/:name'
const FIELDS = [
  'topic',
  'body',
  'key',
  'id',
  'job_name',
  'priority',
  'max_attempts',
  'retry',
  'max_run_time',
  'replace',
  'if_revision',
  'cron',
  'zone',
  'every',
  'missed',
  'max_missed',
]

/** `/api/schedules`. Only operators see the bodies, as they do those of messages. */
export function scheduleRoutes(context: WriteContext): Route[] {
  const { gatekeeper, admin } = context
  return [
    readRoute(gatekeeper, '/api/schedules', 'viewer', () => list(context)),
    readRoute(gatekeeper, PATH, 'operator', async (request): Promise<ScheduleRow> => {
      const schedule = await admin.schedule(nameIn(request))
      return {
        ...rowOf(schedule),
        revision: revisionOf(schedule),
        body: schedule.body,
        key: schedule.key,
        id: schedule.id,
        job_name: schedule.jobName,
        priority: schedule.priority,
        max_attempts: schedule.maxAttempts,
        retry: schedule.retry,
        max_run_time: schedule.maxRunTime,
      }
    }),
    ...changeRoutes(context, { method: 'PUT', path: PATH, role: 'operator' }, (request) =>
      saving(context, request),
    ),
    ...changeRoutes(context, { method: 'POST', path: PATH, role: 'operator' }, (request) => {
      const { action } = strictBody(request, ['action'])
      if (action !== 'pause' && action !== 'unpause' && action !== 'run') {
        throw new HttpError(400, 'INVALID_ACTION', {}, 'action must be pause, unpause or run')
      }
      return acting(context, nameIn(request), action)
    }),
    ...changeRoutes(context, { method: 'DELETE', path: PATH, role: 'admin' }, (request) =>
      acting(context, nameIn(request), 'delete'),
    ),
  ]
}

function nameIn({ params }: HttpRequest): string {
  return params['name'] ?? ''
}

async function list({ admin }: WriteContext): Promise<Schedules> {
  try {
    const result = await admin.listSchedules()
    return { schedules: result.schedules.map(rowOf), message: messageOf(result) }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return { schedules: [], message: warningMessage([error.message]) }
  }
}

function rowOf(schedule: Schedule): ScheduleRow {
  const { name, topic, cron, zone, every, missed, maxMissed, owner, error, last } = schedule
  const { paused, configured, replicated, runs, overlaps } = schedule
  return {
    name,
    topic,
    cron,
    zone,
    every,
    missed,
    max_missed: maxMissed,
    paused,
    configured,
    declared: schedule.declared,
    replicated,
    owner,
    next: schedule.next.map((time) => Date.parse(time)),
    last: last === undefined ? undefined : Date.parse(last),
    runs,
    overlaps: overlaps && { count: overlaps.count, last: Date.parse(overlaps.last) },
    error,
  }
}

function saving({ admin }: WriteContext, request: HttpRequest): Plan {
  const name = nameIn(request)
  const {
    job_name: jobName,
    max_attempts: maxAttempts,
    max_run_time: maxRunTime,
    max_missed: maxMissed,
    replace = true,
    if_revision: revision,
    ...given
  } = strictBody(request, FIELDS)
  const topic = topicIn(given['topic'])
  if (typeof given['body'] !== 'string') {
    throw new HttpError(400, 'INVALID_BODY', {}, 'body must be a string')
  }
  if (typeof replace !== 'boolean') {
    throw new HttpError(400, 'INVALID_BODY', {}, 'replace must be true or false')
  }
  if (revision !== undefined && typeof revision !== 'string') {
    throw new HttpError(400, 'INVALID_BODY', {}, 'if_revision must be a string')
  }
  // nsqd validates the rest.
  const definition = {
    ...given,
    topic,
    body: given['body'],
    jobName,
    maxAttempts,
    maxRunTime,
    maxMissed,
  } as ScheduleDefinition
  const action = { name: 'set_schedule', topic, detail: name, isPrivate: true } as const
  const expected = replace ? revision : 'none'
  return planOf(action, savingSchedule(admin, name, definition, expected))
}

async function acting(
  { admin }: WriteContext,
  name: string,
  verb: 'pause' | 'unpause' | 'run' | 'delete',
): Promise<Plan> {
  // If it is missing, the action itself reports that.
  const { topic = '' } = (await admin.schedule(name).catch(() => undefined)) ?? {}
  const action = { name: `${verb}_schedule`, topic, detail: name, isPrivate: true } as const
  if (verb === 'delete') return planOf(action, deletingSchedule(admin, name))
  return planOf(action, actingOnSchedule(admin, verb, name), {
    amend: (done, result) =>
      verb === 'run' && result.requested !== 0
        ? withWarnings(done, ['the message is not published yet'])
        : done,
  })
}
