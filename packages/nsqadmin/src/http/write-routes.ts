// The changes that nsqadmin 1.3.0 offers.

import { type ClusterInfo, create, httpAddressOf, tombstone } from '@tsq/clusterinfo'
import type { Admin, AdminResult } from '@tsq/clusterinfo/admin'
import { HttpError, type HttpMethod, type HttpRequest, type Route } from '@tsq/daemon'

import type { Action, Actions, Doer } from '../actions/actions.ts'
import { nodeResults } from '../actions/cluster-admin.ts'
import type { ActionResult, Role } from '../api.ts'
import type { Gatekeeper } from '../auth/gatekeeper.ts'
import { channelIn, jsonBody, optionalChannelIn, refuseSelectors, topicIn } from './params.ts'
import { createAt } from './replay-routes.ts'

const ACTIONS = ['pause', 'unpause', 'empty'] as const
type TopicAction = (typeof ACTIONS)[number]

/** What routes that change something need. */
export interface WriteContext {
  readonly cluster: ClusterInfo
  readonly admin: Admin
  readonly gatekeeper: Gatekeeper
  readonly actions: Actions
}

export function writeRoutes(context: WriteContext): Route[] {
  const { gatekeeper } = context
  const route = (
    method: HttpMethod,
    path: string,
    role: Role,
    change: (doer: Doer) => Promise<ActionResult>,
  ): Route => ({
    method,
    path: `/api/${path}`,
    guard: (request) => void gatekeeper.mayChange(request, role),
    handle: (request) => change({ request, identity: gatekeeper.identify(request) }),
  })
  return [
    route('POST', 'topics', 'operator', (doer) => createIn(context, doer)),
    route('POST', 'topics/:topic', 'operator', (doer) =>
      actOn(context, doer, actionIn(doer.request), target(doer.request)),
    ),
    route('POST', 'topics/:topic/:channel', 'operator', (doer) =>
      actOn(context, doer, actionIn(doer.request), target(doer.request)),
    ),
    route('DELETE', 'topics/:topic', 'admin', (doer) =>
      deleteOne(context, doer, target(doer.request)),
    ),
    route('DELETE', 'topics/:topic/:channel', 'admin', (doer) =>
      deleteOne(context, doer, target(doer.request)),
    ),
    route('DELETE', 'nodes/:node', 'admin', (doer) => tombstoneOne(context, doer)),
  ]
}

/** A topic, or a channel of it. */
export interface Target {
  readonly topic: string
  readonly channel: string | undefined
}

function target(request: HttpRequest): Target {
  refuseSelectors(request, [])
  const { params } = request
  return {
    topic: topicIn(params['topic']),
    channel: params['channel'] === undefined ? undefined : channelIn(params['channel']),
  }
}

function createIn(context: WriteContext, doer: Doer): Promise<ActionResult> {
  const { cluster, actions } = context
  const body = jsonBody(doer.request.body)
  refuseSelectors(doer.request, ['topic', 'channel', 'from'])
  const topic = topicIn(body['topic'])
  const channel = optionalChannelIn(body['channel'])
  if (channel !== undefined && body['from'] !== undefined) {
    return createAt(context, doer, { topic, channel }, body['from'])
  }
  const creating: Action = { name: 'create_topic', topic }
  const action: Action =
    channel === undefined
      ? creating
      : { name: 'create_channel', topic, channel, toldBefore: creating }
  const creation = actions.run(doer, action, () => create(cluster, topic, channel))
  if (body['from'] === undefined) return creation
  return creation.then((result) => ({ ...result, warnings: ['from is ignored without a channel'] }))
}

function actionIn(request: HttpRequest): TopicAction {
  const { action: word } = jsonBody(request.body)
  const action = ACTIONS.find((known) => known === word)
  if (action === undefined) throw new HttpError(400, 'INVALID_ACTION')
  return action
}

/** Pauses, unpauses or empties. */
export function actOn(
  { admin, actions }: WriteContext,
  doer: Doer,
  action: TopicAction,
  { topic, channel }: Target,
): Promise<ActionResult> {
  const name = `${action}_${channel === undefined ? 'topic' : 'channel'}`
  return actions.run(doer, { name, topic, channel, isToldAnyway: true }, () =>
    nodeResults(run(admin, action, { topic, channel })),
  )
}

export function deleteOne(
  { admin, cluster, actions }: WriteContext,
  doer: Doer,
  { topic, channel }: Target,
): Promise<ActionResult> {
  const name = `delete_${channel === undefined ? 'topic' : 'channel'}`
  return actions.run(doer, { name, topic, channel }, async () => {
    const { value, warnings } = await nodeResults(run(admin, 'delete', { topic, channel }))
    const lookupds = cluster.lookupds
      .filter(
        (address) => !value.some(({ node, kind }) => node === address && kind === 'nsqlookupd'),
      )
      .map((node) => ({ node, kind: 'nsqlookupd', ok: true }) as const)
    return { value: [...lookupds, ...value], warnings }
  })
}

function run(
  admin: Admin,
  action: TopicAction | 'delete',
  { topic, channel }: Target,
): Promise<AdminResult> {
  return channel === undefined
    ? admin[`${action}Topic`](topic)
    : admin[`${action}Channel`](topic, channel)
}

function tombstoneOne(context: WriteContext, doer: Doer): Promise<ActionResult> {
  const { cluster, actions } = context
  const { params, body } = doer.request
  const topic = topicIn(tombstoneBody(body)['topic'])
  refuseSelectors(doer.request, ['topic'])
  const node = params['node'] ?? ''
  const action: Action = { name: 'tombstone_topic_producer', topic, node }
  return actions.run(doer, action, async () => {
    // Only nodes of the cluster: nobody may make nsqadmin connect to an address of their choice.
    const { value, warnings } = await cluster.nodes()
    if (!value.some((one) => httpAddressOf(one) === node))
      throw new HttpError(404, 'NODE_NOT_FOUND')
    const done = await tombstone(cluster, node, topic)
    return { value: done.value, warnings: [...warnings, ...done.warnings] }
  })
}

function tombstoneBody(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return jsonBody(body)
  } catch {
    throw new HttpError(400, 'INVALID_BODY')
  }
}
