import { warningMessage } from '@tsq/admin'
import {
  AdminError,
  lacksOnlyDeparted,
  type Schedule,
  type ScheduleDefinition,
} from '@tsq/admin/api'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import type { Actor } from '../../actions/actions.ts'
import { messageOf, nodeResults } from '../../actions/cluster-admin.ts'
import type { ActionResult, ScheduleRow, Schedules } from '../../api.ts'
import { changeRoute, readRoute } from '../api-route.ts'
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
  'cron',
  'zone',
  'every',
  'missed',
  'max_missed',
]
const METHODS = { pause: 'pauseSchedule', unpause: 'unpauseSchedule', run: 'runSchedule' } as const

/** `/api/schedules`. Only operators see the bodies, as they do those of messages. */
export function scheduleRoutes(context: WriteContext): Route[] {
  const { gatekeeper, admin } = context
  return [
    readRoute(gatekeeper, '/api/schedules', 'viewer', () => list(context)),
    readRoute(gatekeeper, PATH, 'operator', async (request): Promise<ScheduleRow> => {
      const schedule = await admin.schedule(nameIn(request))
      return {
        ...rowOf(schedule),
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
    changeRoute(gatekeeper, 'PUT', PATH, 'operator', (actor) => set(context, actor)),
    changeRoute(gatekeeper, 'POST', PATH, 'operator', (actor) => {
      const { action } = strictBody(actor.request, ['action'])
      if (action !== 'pause' && action !== 'unpause' && action !== 'run') {
        throw new HttpError(400, 'INVALID_ACTION', {}, 'action must be pause, unpause or run')
      }
      return act(context, actor, action)
    }),
    changeRoute(gatekeeper, 'DELETE', PATH, 'admin', (actor) => act(context, actor, 'delete')),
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
    replicated,
    owner,
    next: schedule.next.map((time) => Date.parse(time)),
    last: last === undefined ? undefined : Date.parse(last),
    runs,
    overlaps: overlaps && { count: overlaps.count, last: Date.parse(overlaps.last) },
    error,
  }
}

function set({ admin, actions }: WriteContext, actor: Actor): Promise<ActionResult> {
  const name = nameIn(actor.request)
  const {
    job_name: jobName,
    max_attempts: maxAttempts,
    max_run_time: maxRunTime,
    max_missed: maxMissed,
    replace = true,
    ...given
  } = strictBody(actor.request, FIELDS)
  const topic = topicIn(given['topic'])
  if (typeof given['body'] !== 'string') {
    throw new HttpError(400, 'INVALID_BODY', {}, 'body must be a string')
  }
  if (typeof replace !== 'boolean') {
    throw new HttpError(400, 'INVALID_BODY', {}, 'replace must be true or false')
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
  return actions.run(actor, { name: 'set_schedule', topic, detail: name, isPrivate: true }, () =>
    nodeResults(replace ? admin.setSchedule(name, definition) : create(admin, name, definition)),
  )
}

async function create(
  admin: WriteContext['admin'],
  name: string,
  definition: ScheduleDefinition,
): ReturnType<typeof admin.setSchedule> {
  try {
    await admin.schedule(name)
  } catch (error) {
    // A stopped node does not prevent a new schedule, whose result warns of it.
    const isAbsent = error instanceof AdminError && error.code === 'SCHEDULE_NOT_FOUND'
    if (!isAbsent && !lacksOnlyDeparted(error)) throw error
    return admin.setSchedule(name, definition)
  }
  throw new AdminError(
    'SCHEDULE_CONFLICT',
    `there is a schedule ${name} already: edit it, or choose another name`,
  )
}

async function act(
  { admin, actions }: WriteContext,
  actor: Actor,
  verb: keyof typeof METHODS | 'delete',
): Promise<ActionResult> {
  const name = nameIn(actor.request)
  // If it is missing, the action itself reports that.
  const { topic = '' } = (await admin.schedule(name).catch(() => undefined)) ?? {}
  const action = { name: `${verb}_schedule`, topic, detail: name, isPrivate: true }
  return actions.run(actor, action, async () => {
    if (verb === 'delete') return nodeResults(admin.deleteSchedule(name))
    const result = await admin[METHODS[verb]](name)
    const isLate = verb === 'run' && result.requested > 0
    const warnings = [...result.warnings, ...(isLate ? ['the message is not published yet'] : [])]
    return nodeResults(Promise.resolve({ ...result, warnings }))
  })
}
