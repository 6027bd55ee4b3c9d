// Makes a node answer for the whole cluster if a request has `cluster=true`.
// See docs/dev/calls-across-nodes.md#any-node-answers-for-the-cluster.

import type { Broker } from '@tsq/broker'
import { HttpError, HttpReply, type HttpRequest, type Route } from '@tsq/daemon'
import type { HttpErrorCode } from '@tsq/daemon/error-codes'

import { Cluster, type Nodes } from '../../jobs/cluster/nodes.ts'
import { OFFERS_PATH } from '../../shared-topics/offers.ts'
import type { HttpHost } from '../host.ts'
import { adapted } from '../jobs/adapting.ts'
import { endpointOf } from '../spec/endpoints.ts'
import { forCluster } from '../spec/parameters.ts'
import { type ClusterRoute, scopeOf, takesCluster } from '../spec/scopes.ts'
import { strict } from '../spec/strict.ts'
import {
  atHolder,
  changeSettings,
  createChannel,
  declare,
  empty,
  here,
  move,
  remove,
} from './changes.ts'
import { settleDead } from './dead-letters.ts'
import { Inquiry } from './inquiry.ts'
import { cancel, count, find, promote, replace, rerun } from './job-routes.ts'
import { listDead, listKeys, listPages, peek } from './lists.ts'
import { joinMembers } from './members.ts'
import { stats } from './stats.ts'

/** @param route acts on this node alone. */
type Handler = (inquiry: Inquiry, host: HttpHost, route: Route) => Promise<object | undefined>
/** @param nodes those that may have jobs of the request's topic. */
type JobHandler = (inquiry: Inquiry, nodes: Nodes, broker: Broker) => Promise<object>

const JOB_HANDLERS = {
  'GET /channel/counts': count,
  'GET /message': find,
  'POST /message/cancel': cancel,
  'POST /message/promote': promote,
  'POST /message/rerun': rerun,
  'POST /message/replace': replace,
} satisfies Partial<Record<ClusterRoute, JobHandler>>

const HANDLERS: Readonly<Record<Exclude<ClusterRoute, keyof typeof JOB_HANDLERS>, Handler>> = {
  'GET /peek': peek,
  'GET /channel/messages': listPages,
  'GET /channel/keys': listKeys,
  'POST /topic/empty': empty,
  'POST /channel/empty': empty,
  'GET /dead/list': listDead,
  'POST /dead/return': (inquiry) => settleDead(inquiry, 'returned'),
  'POST /dead/drop': (inquiry) => settleDead(inquiry, 'dropped'),
  'GET /stats': stats,
  'POST /topic/create': here,
  'POST /topic/delete': remove,
  'POST /topic/pause': atHolder,
  'POST /topic/unpause': atHolder,
  'GET /topic/settings': atHolder,
  'PUT /topic/settings': changeSettings,
  'POST /channel/create': createChannel,
  'POST /channel/delete': remove,
  'POST /channel/pause': atHolder,
  'POST /channel/unpause': atHolder,
  'POST /channel/seek': move,
  'PUT /channel/declare': declare,
  'GET /schedules': here,
  'GET /schedule': here,
  'PUT /schedule': here,
  'POST /schedule/pause': here,
  'POST /schedule/unpause': here,
  'POST /schedule/run': here,
  'POST /schedule/delete': here,
}

/**
 * The `request_id` of a change that Admin sends to every node itself, with `cluster=true` for the
 * catalog. It adds up their responses, so no node may answer for the others.
 */
const SENT_TO_EVERY_NODE =
  /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}-(?:topic|create|settings|undo|move|pause|unpause|empty|delete)/
const ELSEWHERE = 'only this node was asked, and other nodes may have it: add cluster=true'

/** @param routes act on this node alone. Their guards must be added afterwards. */
export function withClusterScope(routes: readonly Route[], host: HttpHost): Route[] {
  // Nodes of 0.9.0 also ask for `/info`, and send their requests for single messages this way.
  const offered = routes.filter(
    (one) => takesCluster(nameOf(one)) || ['/info', OFFERS_PATH].includes(one.path),
  )
  const membersFor = joinMembers(host, offered)
  const cluster = new Cluster(host)
  return routes.map((route) => {
    const name = nameOf(route)
    if (!takesCluster(name)) return route
    // Replicated nodes share their schedules, whatever the topic.
    const isSchedule = route.path.startsWith('/schedule')
    const handle: Route['handle'] = (request) => {
      const topic = isSchedule ? undefined : request.query.get('topic')
      const inquiry = new Inquiry(request, membersFor(topic, request))
      return isAboutJobs(name)
        ? JOB_HANDLERS[name](inquiry, cluster.nodesOf(topic ?? ''), host.broker)
        : HANDLERS[name](inquiry, host, route)
    }
    const wide = strict(adapted({ ...route, handle }))
    return {
      ...route,
      handle: (request) => {
        if (wantsCluster(request, route)) return wide.handle(request)
        return isPartial(host, route, request)
          ? markAsPartial(route, request)
          : route.handle(request)
      },
    }
  })
}

function isAboutJobs(name: string): name is keyof typeof JOB_HANDLERS {
  return Object.hasOwn(JOB_HANDLERS, name)
}

function nameOf({ method, path }: Route): string {
  return `${method} ${path}`
}

function wantsCluster(request: HttpRequest, route: Route): boolean {
  const parameter = endpointOf(route).optional!['cluster']!
  try {
    const given = request.query.get('cluster')
    if (given === undefined || parameter.parse(given, 'cluster', request) !== true) return false
    return !SENT_TO_EVERY_NODE.test(request.query.get('request_id') ?? '')
  } catch (error) {
    if (parameter === forCluster) throw error
    // A route that reads the parameter itself refuses it in NSQ's order of checks.
    return false
  }
}

/** Whether other nodes may have more than the response to a request without `cluster=true` shows. */
function isPartial(
  { broker, lookupds, replication }: HttpHost,
  route: Route,
  request: HttpRequest,
): boolean {
  if (replication === undefined && !lookupds.hasDiscovery) return false
  // NSQ's routes keep their responses, unless the request has a parameter that NSQ lacks.
  if (/^\/(?:topic|channel)\/(?:create|delete|empty)$/.test(route.path))
    return request.query.has('dry_run') || request.query.has('from')
  if (route.path === '/stats') return false
  if (route.path === '/message/replace')
    return broker.find(request.query.get('topic') ?? '')?.router === undefined
  const scope = scopeOf(nameOf(route))
  if (scope === 'shared') return replication === undefined
  return scope === 'gathered' || route.path === '/channel/seek'
}

async function markAsPartial(route: Route, request: HttpRequest): Promise<object | undefined> {
  try {
    const response = (await route.handle(request)) as object | undefined
    if (!(response instanceof HttpReply)) return response && { ...response, scope: 'node' }
    return response.with({}, `${(response.body as string).slice(0, -1)},"scope":"node"}`)
  } catch (error) {
    if (!(error instanceof HttpError) || error.status !== 404) throw error
    const detail = error.detail === undefined ? ELSEWHERE : `${error.detail}; ${ELSEWHERE}`
    throw new HttpError(404, error.message as HttpErrorCode, error.headers, detail)
  }
}
