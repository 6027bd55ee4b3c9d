import { ServerError } from '@tsq/client'
import { HttpReply, type HttpRequest, JSON_TYPE, type Logger, type Route } from '@tsq/daemon'

import { requireFeed } from '../activity/activity.ts'
import type { Stamps } from '../activity/ids.ts'
import type { OlderMembers } from '../aggregate/older-members.ts'
import type { Enricher } from '../enrich/enricher.ts'
import { FeedError } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import type { Stats } from '../stats.ts'
import type { Groups } from '../groups.ts'
import type { Limits } from '../limits.ts'
import type { Queue } from '../queue/queue.ts'
import type { ActiveFeedTracker } from '../queue/active-feeds.ts'
import type { RankedFeeds } from '../rank/ranked-feeds.ts'
import type { StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import { authenticateRequest, authorize, type RequiredPermission, type Secrets } from './access.ts'
import { successStatus } from './clients/spellings.ts'
import { errorReply } from './errors.ts'
import { Params } from './params.ts'

/** The dependencies of all routes. */
export interface Context {
  readonly store: StoreReads
  /** Brings the caches up to date with the writes of other processes. */
  readonly catchUp: () => Promise<void> | undefined
  readonly pulled: PulledFeeds
  readonly olderMembers: OlderMembers
  readonly activeFeeds: ActiveFeedTracker
  readonly stats: Stats
  readonly queue: Pick<
    Queue,
    'submit' | 'confirm' | 'confirmIfPossible' | 'apply' | 'admit' | 'requireCurrent'
  >
  readonly stamps: Stamps
  readonly limits: Limits
  readonly groups: Groups
  readonly ranked: RankedFeeds
  readonly enricher: Enricher
  readonly secrets: Secrets
  readonly logger: Logger
}

/** An authorized request. */
export interface Call {
  readonly request: HttpRequest
  readonly params: Params
  /** Set if the request has a user's token. */
  readonly user: string | undefined
}

/** The path prefix that Stream's clients use. */
export const BASE = '/api/v1.0/'
/** Deeper pages are reached through `next`. */
export const MAX_OFFSET = 10_000
export const MAX_BODY_BYTES = 4 * 1_024 * 1_024

export interface Endpoint {
  readonly method: Route['method']
  /** After {@link BASE}, with a final slash. */
  readonly path: string
  readonly resource: RequiredPermission['resource']
  /** By default it follows from the method. */
  readonly action?: (params: Params) => RequiredPermission['action']
  readonly isServerOnly?: boolean
  /**
   * Lets a write start while earlier ones are queued. Its commands must be right whatever those do, and it must
   * {@link recheck} a refusal that rests on the store.
   */
  readonly allowsBacklog?: boolean
  /** Logs refused requests, for clients that do not look at the response. */
  readonly logsRefusals?: boolean
  /** The query parameters that it supports. Others are refused. */
  readonly parameters?: readonly string[]
  /** Returns the fields of the response, as JSON without the braces: `"results":[…]`. */
  readonly handle: (context: Context, call: Call) => Promise<string>
}

/** A route that responds as Stream does, errors included. */
export function route(context: Context, endpoint: Endpoint): Route {
  const { method, path, parameters = [], logsRefusals = false } = endpoint
  const logged = new Set<string>()
  /** Reports each parameter in the response, and once in the log. */
  const warningHeaders = (unused: readonly string[]): Record<string, string> => {
    if (unused.length === 0) return {}
    for (const name of unused.filter((one) => !logged.has(one))) {
      logged.add(name)
      context.logger.warn(`HTTP: parameter ${name} had no effect on a request to ${method} ${path}`)
    }
    return { Warning: `299 - "no effect on this request: ${unused.join(' ')}"` }
  }
  return {
    method,
    path: BASE + path,
    maxBodyBytes: MAX_BODY_BYTES,
    handle: async (request) => {
      const startedMs = performance.now()
      const duration = (): string => `${(performance.now() - startedMs).toFixed(2)}ms`
      let reply: HttpReply
      try {
        const params = new Params(request.url, parameters)
        const fields = await serve(context, endpoint, request, params)
        const body = `{${fields}${fields === '' ? '' : ','}"duration":"${duration()}"}`
        const status = successStatus(request)
        const headers = warningHeaders([...params.unused].toSorted())
        reply = new HttpReply({ status, contentType: JSON_TYPE, body, headers })
      } catch (error) {
        if (logsRefusals && error instanceof FeedError) {
          context.logger.warn(`HTTP: refused ${method} ${path}: ${error.message}`)
        }
        reply = errorReply(feedErrorOf(error, request, context.logger), duration())
      }
      context.stats.countResponse(reply.status)
      return reply
    },
  }
}

async function serve(
  context: Context,
  endpoint: Endpoint,
  request: HttpRequest,
  params: Params,
): Promise<string> {
  const { method, resource, isServerOnly = false, allowsBacklog = method === 'GET' } = endpoint
  const usual = method === 'GET' ? 'read' : method === 'DELETE' ? 'delete' : 'write'
  const action = endpoint.action?.(params) ?? usual
  const feed = request.params['slug'] === undefined ? undefined : feedIn(request)
  const claims = await authenticateRequest(context.secrets, params.text('api_key'), request)
  const user = authorize(claims, { resource, action, feed, isServerOnly }, context.groups)
  await (allowsBacklog ? context.catchUp() : requireCurrent(context))
  return endpoint.handle(context, { request, params, user })
}

/**
 * Waits until reads of the store show all earlier writes.
 *
 * @throws {FeedError} `UnavailableException`
 */
export async function requireCurrent({ queue, catchUp }: Context): Promise<void> {
  await queue.requireCurrent()
  await catchUp()
}

/** Runs a check that reads the store. If it refuses the request, it runs again once the store has all earlier writes. */
export async function recheck<Result>(
  context: Context,
  check: () => Promise<Result>,
): Promise<Result> {
  try {
    return await check()
  } catch (error) {
    if (!(error instanceof FeedError)) throw error
    await requireCurrent(context)
    return check()
  }
}

function feedErrorOf(error: unknown, { method, url }: HttpRequest, logger: Logger): FeedError {
  if (error instanceof FeedError) return error
  const hint = error instanceof ServerError && error.hint !== undefined ? ` (${error.hint})` : ''
  logger.error(`HTTP: ${method} ${url} failed${hint}`, { err: error })
  return new FeedError('UnavailableException', 'nsqd or the store is unavailable; try again')
}

/** The feed that the path names. */
export function feedIn({ params: { slug, user } }: HttpRequest): FeedId {
  return requireFeed(`${slug}:${user}`)
}

/** The fields of a JSON object, for a response that has them at its top level. */
export function withoutBraces(json: string): string {
  return json.slice(1, -1)
}
