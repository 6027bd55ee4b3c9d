import {
  HttpError,
  HttpReply,
  type HttpRequest,
  JSON_TYPE,
  type Logger,
  type Route,
} from '@tsq/daemon'
import { parseJson } from '@tsq/daemon/json'

import type { Figures } from '../figures.ts'
import { FeedError, refuse } from '../feed-error.ts'
import { type FeedId, parseFeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import type { Limits } from '../limits.ts'
import type { Queue } from '../queue/queue.ts'
import type { Visits } from '../queue/visits.ts'
import type { RankedFeeds } from '../rank/ranked-feeds.ts'
import type { StoreReads } from '../store/store.ts'
import type { PulledFeeds } from '../timelines/pulled.ts'
import { checkAccess, type Need, type Secrets } from './access.ts'

/** What routes work with. */
export interface Context {
  readonly store: StoreReads
  readonly pulled: PulledFeeds
  readonly visits: Visits
  readonly figures: Figures
  readonly queue: Pick<Queue, 'give'>
  readonly limits: Limits
  readonly groups: Groups
  readonly ranked: RankedFeeds
  readonly secrets: Secrets
  readonly logger: Logger
}

/** Where Stream's clients look for the API. */
export const BASE = '/api/v1.0/'
/** Entries passed over before a page; whoever wants more uses `next`. */
export const MAX_OFFSET = 10_000
const MAX_BODY_BYTES = 4 * 1_024 * 1_024

interface Endpoint {
  readonly method: Route['method']
  /** Behind {@link BASE}. */
  readonly path: string
  readonly resource: Need['resource']
  readonly action: Need['action'] | ((request: HttpRequest) => Need['action'])
  /** Returns the fields of the answer, as JSON: `"results":[…]`. `user` is set if the request has a user's token. */
  readonly answer: (request: HttpRequest, user: string | undefined) => Promise<string>
}

/** A route that answers as Stream does, errors included. */
export function route(context: Context, endpoint: Endpoint): Route {
  const { method, path, resource, action, answer } = endpoint
  return {
    method,
    path: BASE + path,
    maxBodyBytes: MAX_BODY_BYTES,
    handle: async (request) => {
      const startedMs = performance.now()
      const duration = (): string => `"duration":"${(performance.now() - startedMs).toFixed(2)}ms"`
      try {
        const needed = typeof action === 'string' ? action : action(request)
        const need = { resource, action: needed, feed: feedOf(request) }
        const user = await checkAccess(request, context.secrets, need)
        const fields = await answer(request, user)
        const body = `{${fields}${fields === '' ? '' : ','}${duration()}}`
        const status = method === 'POST' ? 201 : 200
        context.figures.answered(status)
        return new HttpReply({ status, contentType: JSON_TYPE, body })
      } catch (error) {
        const reply = errorReply(error, duration(), context.logger, request)
        context.figures.answered(reply.status)
        return reply
      }
    },
  }
}

function errorReply(
  error: unknown,
  duration: string,
  logger: Logger,
  { method, url }: HttpRequest,
): HttpReply {
  const isHttp = error instanceof HttpError
  const isKnown = error instanceof FeedError
  if (!isHttp && !isKnown) logger.error(`HTTP: ${method} ${url} failed`, { err: error })
  const status = isHttp || isKnown ? error.status : 503
  const fields = JSON.stringify({
    detail: isHttp || isKnown ? error.message : 'nsqd or the store does not answer; try again',
    status_code: status,
    code: isKnown ? error.code : isHttp ? 4 : -1,
    exception: isKnown ? error.failure : isHttp ? 'InputException' : 'UnavailableException',
  })
  return new HttpReply({
    status,
    contentType: JSON_TYPE,
    body: `${fields.slice(0, -1)},${duration}}`,
  })
}

/** The feed that the path names. */
export function feedIn(request: HttpRequest): FeedId {
  return feedOf(request) ?? refuse('the path names no feed: write group/user')
}

function feedOf({ params }: HttpRequest): FeedId | undefined {
  const { slug, user } = params
  if (slug === undefined || user === undefined) return undefined
  return (
    parseFeedId(`${slug}:${user}`) ??
    refuse(`${slug}:${user} is no feed: a group has letters, digits and _, a user - too`)
  )
}

/** @throws {FeedError} `InputException` where the body isn't JSON */
export function bodyOf(request: HttpRequest): unknown {
  try {
    return parseJson(request.body.toString())
  } catch {
    return refuse('the body is no JSON')
  }
}

/** A whole number of the query. */
export function numberIn(
  request: HttpRequest,
  name: string,
  fallback: number,
  most = Number.MAX_SAFE_INTEGER,
): number {
  const text = request.query.get(name)
  if (text === undefined || text === '') return fallback
  const value = /^\d+$/.test(text) ? Number(text) : refuse(`${name} ${text} is no whole number`)
  return value <= most ? value : refuse(`${name} ${text} is too much, the limit is ${most}`)
}

export function isYes(text: string | undefined): boolean {
  return /^(1|true)$/i.test(text ?? '')
}
