// The changes that nsqadmin 1.3.0 offers.

import { discarding, pausing } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { type Done, type Plan, planOf } from '../../actions/plan.ts'
import type { BulkRequest } from '../../api.ts'
import { withKind } from '../../sampler/queues.ts'
import { changeRoutes } from '../change-route.ts'
import type { Target, WriteContext } from '../context.ts'
import { channelIn, jsonBody, optionalChannelIn, refuseSelectors, topicIn } from '../params.ts'
import { creation, tombstoning } from './registrations.ts'
import { creationAt } from './replay-routes.ts'

const ACTIONS = ['pause', 'unpause', 'empty'] as const
const TARGET_PATHS = ['/api/topics/:topic', '/api/topics/:topic/:channel']

export function writeRoutes(context: WriteContext): Route[] {
  return [
    ...changeRoutes(context, { method: 'POST', path: '/api/topics', role: 'operator' }, (request) =>
      creationIn(context, request),
    ),
    ...TARGET_PATHS.flatMap((path) => [
      ...changeRoutes(context, { method: 'POST', path, role: 'operator' }, (request) =>
        planFor(context, actionIn(request), targetIn(request)),
      ),
      ...changeRoutes(context, { method: 'DELETE', path, role: 'admin' }, (request) =>
        planFor(context, 'delete', targetIn(request)),
      ),
    ]),
    ...changeRoutes(
      context,
      { method: 'DELETE', path: '/api/nodes/:node', role: 'admin' },
      (request) => {
        const topic = topicIn(tombstoneBody(request.body)['topic'])
        refuseSelectors(request, ['topic'])
        return tombstoning(context, topic, request.params['node'] ?? '')
      },
    ),
  ]
}

function targetIn(request: HttpRequest): Target {
  refuseSelectors(request, [])
  const { params } = request
  return {
    topic: topicIn(params['topic']),
    channel: params['channel'] === undefined ? undefined : channelIn(params['channel']),
  }
}

function creationIn(context: WriteContext, request: HttpRequest): Plan {
  const body = jsonBody(request.body)
  refuseSelectors(request, ['topic', 'channel', 'from'])
  const topic = topicIn(body['topic'])
  const channel = optionalChannelIn(body['channel'])
  const plan = creation(context, { topic, channel })
  if (body['from'] === undefined) return plan
  if (channel !== undefined) return creationAt(context, topic, channel, body['from'])
  const fields = { warnings: ['from is ignored without a channel'] }
  return { ...plan, apply: async () => ({ ...(await plan.apply()), fields }) }
}

function actionIn(request: HttpRequest): (typeof ACTIONS)[number] {
  const { action: word } = jsonBody(request.body)
  const action = ACTIONS.find((known) => known === word)
  if (action === undefined) throw new HttpError(400, 'INVALID_ACTION')
  return action
}

export function planFor(context: WriteContext, verb: BulkRequest['action'], given: Target): Plan {
  const { admin, cluster, sampler } = context
  const target = withKind(sampler, given)
  const name = `${verb}_${given.channel === undefined ? 'topic' : 'channel'}` as const
  const action = { name, ...given, notifiesOnFailure: verb !== 'delete' }
  if (verb === 'pause' || verb === 'unpause') return planOf(action, pausing(admin, verb, target))
  const plan = planOf(action, discarding(admin, verb, target))
  if (verb === 'empty') return plan
  return { ...plan, apply: async () => withLookupds(await plan.apply(), cluster.lookupds) }
}

/** Admin lists only the nsqlookupds that have failed. */
function withLookupds(done: Done, lookupds: readonly string[]): Done {
  const others = lookupds
    .filter((one) => !done.value.some(({ node, kind }) => node === one && kind === 'nsqlookupd'))
    .map((node) => ({ node, kind: 'nsqlookupd', ok: true }) as const)
  return { ...done, value: [...others, ...done.value] }
}

function tombstoneBody(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return jsonBody(body)
  } catch {
    throw new HttpError(400, 'INVALID_BODY')
  }
}
