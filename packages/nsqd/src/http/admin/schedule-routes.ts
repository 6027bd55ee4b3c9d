import type { Steps, TimeSlicer } from '@tsq/broker'
import { bodyText, HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { declaredIn } from '../../schedules/declared/names.ts'
import type { ScheduleDirectory } from '../../schedules/directory.ts'
import { ScheduleError } from '../../schedules/error.ts'
import { unreadFieldWarnings } from '../../schedules/headers.ts'
import type { Selector } from '../../schedules/schedules.ts'
import type { ScheduleService } from '../../schedules/service.ts'
import type { ScheduleView } from '../../schedules/view.ts'
import { checkScheduleKey } from '../../schedules/unused-key.ts'
import { wildcardWarning } from '../../schedules/wildcards.ts'
import type { KeyHost } from '../../session/unused-keys.ts'
import { mayDeclare } from '../middleware/require-auth.ts'
import { paramsOf } from '../params.ts'
import { missingArg } from '../spec/parameter.ts'

/** Room for the largest body, escaped. */
const MAX_DEFINITION_BYTES = 128 * 1024
const STATUS = {
  INVALID_SCHEDULE: 400,
  SCHEDULE_NOT_FOUND: 404,
  SCHEDULE_CONFLICT: 409,
  TOO_MANY_SCHEDULES: 409,
} as const

const listing = paramsOf('GET /schedules')
const showing = paramsOf('GET /schedule')
const setting = paramsOf('PUT /schedule')

export interface ScheduleHost extends KeyHost {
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
    handle: (schedules: ScheduleDirectory, request: HttpRequest) => Promise<object | void>,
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

  function onSchedule(
    method: 'GET' | 'POST',
    path: string,
    params: typeof showing,
    handle: (schedules: ScheduleDirectory, selector: Selector) => Promise<object | void>,
  ): Route {
    return route(method, path, (schedules, request) => {
      const selector = { name: params.name(request), topic: params.topic(request) }
      if (httpAuth && selector.topic === undefined) throw missingArg('topic')
      return handle(schedules, selector)
    })
  }

  function action(
    name: 'pause' | 'unpause' | 'run' | 'delete',
    handle: (schedules: ScheduleDirectory, selector: Selector) => Promise<object | void>,
  ): Route {
    return onSchedule('POST', `/schedule/${name}`, paramsOf(`POST /schedule/${name}`), handle)
  }

  function withOrigin(view: ScheduleView): ScheduleView {
    const topic = host.broker.find(view.topic)
    const isDeclared = topic && declaredIn(topic).some(({ names }) => names.has(view.name))
    return isDeclared ? { ...view, declared: true } : view
  }

  function* viewsOf(makers: readonly (() => ScheduleView)[]): Steps<ScheduleView[]> {
    const views: ScheduleView[] = []
    for (const make of makers) {
      const view = withOrigin(make())
      views.push(httpAuth ? { ...view, body: undefined } : view)
      yield
    }
    return views
  }

  return [
    route('GET', '/schedules', async (schedules, request) => ({
      cluster: schedules.isShared,
      schedules: await host.slicer.run(viewsOf(await schedules.list(listing.name(request)))),
    })),
    onSchedule('GET', '/schedule', showing, (schedules, selector) =>
      schedules.get(selector).then(withOrigin),
    ),
    route('PUT', '/schedule', async (schedules, request) => {
      const name = setting.name(request)
      const topic = setting.topic(request)
      const given = fieldsOf(request)
      if ((given['topic'] ?? topic) !== topic) {
        throw new ScheduleError('INVALID_SCHEDULE', 'the query and the body name different topics')
      }
      await checkScheduleKey(host, topic, name, given)
      const set = async (selector: Selector): Promise<ScheduleView> => {
        const view = await schedules.set(selector, { ...given, topic })
        const added = [
          ...unreadFieldWarnings(view, host.broker.find(topic)),
          ...(view.changed ? wildcardWarning(view.cron) : []),
        ]
        return added.length > 0 ? { ...view, warnings: [...(view.warnings ?? []), ...added] } : view
      }
      if (!httpAuth) return set({ name })
      const before = (await schedules.list(name))[0]?.().topic
      const replaceable = before !== undefined && mayDeclare(request, before) ? before : topic
      return set({ name, topic: replaceable })
    }),
    action('pause', (schedules, selector) => schedules.setPaused(selector, true)),
    action('unpause', (schedules, selector) => schedules.setPaused(selector, false)),
    action('run', (schedules, selector) => schedules.run(selector)),
    action('delete', async (schedules, selector) => void (await schedules.delete(selector))),
  ]
}

function fieldsOf({ body }: HttpRequest): Readonly<Record<string, unknown>> {
  const text = bodyText(body, 'INVALID_SCHEDULE')
  let fields: unknown
  try {
    fields = JSON.parse(text)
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

export function httpErrorOf(error: Error, method: string, isReplicated: boolean): HttpError {
  if (error instanceof HttpError) return error
  const { message } = error
  if (error instanceof ScheduleError)
    return new HttpError(STATUS[error.code], error.code, {}, message)
  const detail = method === 'GET' ? message : `the change may still take effect - ${message}`
  return new HttpError(503, isReplicated ? 'NOT_REPLICATED' : 'NOT_SAVED', {}, detail)
}
