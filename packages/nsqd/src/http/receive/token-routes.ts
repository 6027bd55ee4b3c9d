// The routes by which a consumer responds to messages and renews their leases.

import { maxPostponeMs, type RequeueKind } from '@tsq/broker'
import type { LeaseAction } from '@tsq/cluster'
import { HttpError, HttpReply, JSON_TYPE, type Route } from '@tsq/daemon'
import { formatDuration, truncateReqError } from '@tsq/protocol'

import type { HttpConsumers } from '../../receive/consumers.ts'
import type { ReceiveHost } from '../../receive/host.ts'
import type { Origin } from '../../receive/tokens.ts'
import { reportedFailure } from '../../session/commands/req.ts'
import { paramsOf } from '../params.ts'
import { endpointOf } from '../spec/endpoints.ts'
import { invalidArg } from '../spec/parameter.ts'
import { acceptedBy, Arguments, tokensOf } from './arguments.ts'
import {
  checkLease,
  checkPermitted,
  CONSUMER_ROUTE,
  workerIdOf,
  workerLimitField,
} from './checks.ts'
import { ownActionsOf, PROGRESS_FIELDS, RESULT_FIELDS, sharedActionOf } from './reports.ts'
import { applyAll } from './results.ts'

export const FINISH: LeaseAction = { finish: true }
/** Returns a message that no handler has seen. */
export const GIVE_BACK: LeaseAction = { requeue: { delayMs: 0, how: 'unread' } }

const finish = paramsOf('POST /finish')
const extend = paramsOf('POST /extend')
const requeue = paramsOf('POST /requeue')
const postpone = paramsOf('POST /postpone')
const reject = paramsOf('POST /reject')

const ACTIONS: Readonly<Record<string, (request: Arguments) => LeaseAction>> = {
  '/finish': () => FINISH,
  // Each token has an action of its own.
  '/progress': () => ({}),
  '/extend': (request) => {
    const leaseMs = extend.lease(request)
    const isClosing = extend.stopping(request)
    if (leaseMs === undefined) return { renew: { reclaims: false, isClosing, reportsStops: true } }
    if (isClosing === true || workerIdOf(request) !== '')
      throw invalidArg('lease', 'omitted by a worker, whose leases keep the time of their /receive')
    // A lease's period is its holder's, so all leases that are given this one share a holder.
    const holder = { id: leaseMs.toString(16).padStart(16, '0'), connection: 1, graceMs: Infinity }
    const by = { holder, name: 'HTTP consumer', msgTimeoutMs: leaseMs }
    return { renew: { by, reclaims: false, reportsStops: true } }
  },
  '/requeue': (request) => {
    const givenMs = requeue.delay(request)
    // To a channel, 0 means its backoff.
    const delayMs = givenMs === undefined ? 0 : Math.max(givenMs, 1)
    return { requeue: { delayMs, how: failureOf(request, requeue, false) } }
  },
  '/postpone': (request) => {
    const delayMs = postpone.delay(request) ?? 0
    const excuse = postpone.reason(request)
    const error = truncateReqError(postpone.error(request) ?? '') || undefined
    if (error !== undefined && excuse !== 'unhandled')
      throw invalidArg('error', 'omitted unless reason is unhandled')
    if (excuse !== undefined) {
      if (delayMs > 0)
        throw invalidArg('delay', 'omitted with a reason, since nsqd then chooses it')
      return { requeue: { delayMs, how: { isRejected: false, error, excuse } } }
    }
    return delayMs === 0 ? GIVE_BACK : { requeue: { delayMs, how: 'postponed' } }
  },
  '/reject': (request) => ({ requeue: { delayMs: 0, how: failureOf(request, reject, true) } }),
}

const REPORT_FIELDS: Readonly<Record<string, readonly string[]>> = {
  '/finish': RESULT_FIELDS,
  '/progress': PROGRESS_FIELDS,
}

function failureOf(request: Arguments, params: typeof reject, isRejected: boolean): RequeueKind {
  const stack = params.stack(request) ?? ''
  const error = params.error(request) ?? ''
  // Python's `str(error)` is often empty. A stack is kept only together with an error.
  return reportedFailure(isRejected, error === '' && stack !== '' ? 'failed' : error, stack)
}

export function tokenRoutes(consumers: HttpConsumers): Route[] {
  const { host } = consumers
  return Object.entries(ACTIONS).map(([path, actionOf]) => {
    const fields = REPORT_FIELDS[path] ?? []
    const accepted = acceptedBy(endpointOf({ method: 'POST', path }), ['token', 'tokens'], fields)
    return {
      ...CONSUMER_ROUTE,
      path,
      handle: async (given) => {
        const request = new Arguments(given, accepted)
        finish.cluster(request)
        const action = actionOf(request)
        const inQuery = finish.token(request)
        const forAll = sharedActionOf(request, fields)
        const tokens = tokensOf(request, 'token', inQuery)
        if (tokens === undefined) {
          const detail = 'send {"tokens":["..."]} or token=..., with the tokens from /receive'
          throw new HttpError(400, 'MISSING_ARG_TOKEN', {}, detail)
        }
        for (const { origin } of tokens.groups) {
          checkPermitted(host, request, origin)
          checkTimes(host, origin, action)
        }
        const own = ownActionsOf(request, tokens, forAll)
        if (path === '/progress' && tokens.texts.some((token) => !own?.has(token)))
          throw new HttpError(
            400,
            'MISSING_ARG_PROGRESS_JSON',
            {},
            'give each token its progress, as JSON text',
          )
        const first = tokens.groups[0]?.origin
        const isWorkerRenewal = action.renew !== undefined && workerIdOf(request) !== ''
        const limit = isWorkerRenewal && first ? workerLimitField(host, first) : ''
        const { field, failure } = await applyAll(consumers, tokens, action, own)
        return failure ?? new HttpReply({ contentType: JSON_TYPE, body: `{${field}${limit}}` })
      },
    }
  })
}

/** @throws {HttpError} 400 */
function checkTimes(host: ReceiveHost, origin: Origin, action: LeaseAction): void {
  if (action.renew?.by !== undefined) checkLease(host, origin, action.renew.by.msgTimeoutMs)
  if (action.requeue === undefined) return
  const limitMs = maxPostponeMs(host.options, host.broker.maxDelayOf(origin.topic))
  if (action.requeue.delayMs <= Math.max(limitMs, 1)) return
  const cause = "see the topic's max_delay and nsqd's --max-req-timeout"
  throw invalidArg('delay', `at most ${formatDuration(limitMs)} (${cause})`)
}
