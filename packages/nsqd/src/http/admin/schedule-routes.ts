import type { Steps, TimeSlicer } from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { ScheduleError } from '../../schedules/error.ts'
import type { Schedules, Selector } from '../../schedules/schedules.ts'
import type { ScheduleService } from '../../schedules/service.ts'
import type { ScheduleView } from '../../schedules/view.ts'
import { mayManage } from '../middleware/require-auth.ts'
import { topicParam } from '../params.ts'

/** Room for the largest body, escaped. */
const MAX_DEFINITION_BYTES = 128 * 1024
const STATUS = { INVALID_SCHEDULE: 400, SCHEDULE_NOT_FOUND: 404, SCHEDULE_CONFLICT: 409 } as const

export interface ScheduleHost {
  readonly schedules: ScheduleService
  readonly slicer: TimeSlicer
  readonly options: { readonly httpAuth: boolean }
  readonly replication?: unknown
}

/** Permissions are per topic. So with `--http-auth` a request must name the schedule's topic, and listings have no bodies. */
export function scheduleRoutes(host: ScheduleHost): Route[] {
  const { httpAuth } = host.options

  function route(
    method: Route['method'],
    path: string,
    handle: (schedules: Schedules, request: HttpRequest) => Promise<object | void>,
  ): Route {
    return {
      method,
      path,
      maxBodyBytes: MAX_DEFINITION_BYTES,
      handle: async (request) => {
        try {
          return (await handle(await host.schedules.open(), request)) ?? undefined
        } catch (error) {
          throw httpErrorOf(error as Error, method, host.replication !== undefined)
        }
      },
    }
  }

  function selectorOf(request: HttpRequest): Selector {
    const name = request.query.get('name')
    if (name === undefined) throw new HttpError(400, 'MISSING_ARG_NAME')
    return { name, topic: httpAuth || request.query.has('topic') ? topicParam(request) : undefined }
  }

  function* viewsOf(makers: readonly (() => ScheduleView)[]): Steps<ScheduleView[]> {
    const views: ScheduleView[] = []
    for (const make of makers) {
      views.push(httpAuth ? { ...make(), body: undefined } : make())
      yield
    }
    return views
  }

  return [
    route('GET', '/schedules', async (schedules, { query }) => ({
      cluster: schedules.isShared,
      schedules: await host.slicer.run(viewsOf(await schedules.list(query.get('name')))),
    })),
    route('GET', '/schedule', (schedules, request) => schedules.get(selectorOf(request))),
    route('PUT', '/schedule', async (schedules, request) => {
      const { name } = selectorOf(request)
      const topic = topicParam(request)
      const given = fieldsOf(request)
      if ((given['topic'] ?? topic) !== topic) {
        throw new ScheduleError('INVALID_SCHEDULE', 'the query and the body name different topics')
      }
      if (!httpAuth) return schedules.set({ name }, { ...given, topic })
      const before = (await schedules.list(name))[0]?.().topic
      const replaceable = before !== undefined && mayManage(request, before) ? before : topic
      return schedules.set({ name, topic: replaceable }, { ...given, topic })
    }),
    route('POST', '/schedule/pause', (all, request) => all.setPaused(selectorOf(request), true)),
    route('POST', '/schedule/unpause', (all, request) => all.setPaused(selectorOf(request), false)),
    route('POST', '/schedule/run', (schedules, request) => schedules.run(selectorOf(request))),
    route('POST', '/schedule/delete', (schedules, request) =>
      schedules.delete(selectorOf(request)),
    ),
  ]
}

function fieldsOf({ body }: HttpRequest): Readonly<Record<string, unknown>> {
  let fields: unknown
  try {
    fields = JSON.parse(body.toString())
  } catch {
    // Reported below.
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields)) {
    const message = 'the request body must be a JSON object, such as {"every":"10m","body":"tick"}'
    throw new ScheduleError('INVALID_SCHEDULE', message)
  }
  // Parsing it would round its large numbers.
  if (typeof ((fields as { body?: unknown }).body ?? '') !== 'string') {
    throw new ScheduleError('INVALID_SCHEDULE', 'body must be a string; encode JSON as one')
  }
  return fields as Record<string, unknown>
}

function httpErrorOf(error: Error, method: string, isReplicated: boolean): HttpError {
  if (error instanceof HttpError) return error
  const { message } = error
  if (error instanceof ScheduleError)
    return new HttpError(STATUS[error.code], error.code, {}, message)
  const detail = method === 'GET' ? message : `the change may still take effect - ${message}`
  return new HttpError(503, isReplicated ? 'NOT_REPLICATED' : 'NOT_SAVED', {}, detail)
}
