// Live tail of a topic: authorizes the viewer and selects the nodes that can be tailed without loss.

import type { ConnectionOptions as TlsOptions } from 'node:tls'

import {
  type ClusterInfo,
  featuresOf,
  httpAddressOf,
  type NodeInfo,
  tcpAddressOf,
  type TopicStats,
} from '@tsq/admin'
import {
  HttpError,
  type HttpRequest,
  type HttpStream,
  crossSiteError,
  type Logger,
  type Route,
} from '@tsq/daemon'

import { asHttpError } from '../../actions/actions.ts'
import type { Audit } from '../../actions/audit.ts'
import type { Gatekeeper } from '../../auth/gatekeeper.ts'
import { absencesOf } from '../../sampler/absences.ts'
import type { Sampler } from '../../sampler/sampler.ts'
import type { EventStreams } from '../event-stream.ts'
import { integerParam, topicIn } from '../params.ts'
import { Tail } from './tail.ts'

const MAX_FILTER_LENGTH = 256
const MAX_NODES = 100

interface TailContext {
  readonly cluster: ClusterInfo
  readonly sampler: Sampler
  readonly gatekeeper: Gatekeeper
  readonly audit: Audit
  /** Tails have a limit of their own, because each costs a channel on every node. */
  readonly tails: EventStreams
  readonly logger: Logger
  /** For connections to nsqds with TLS; false to use none. */
  readonly tls: TlsOptions | false
  /** For AUTH, if an nsqd asks for it; empty for none. */
  readonly secret: string
}

/** `GET /api/tail?topic=[&filter=][&rate=]`: server-sent events `message`, `skipped` and `problem`. */
export function tailRoutes(context: TailContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/api/tail',
      guard: (request) => {
        // It creates a channel, so it is checked like a change.
        const crossSite = crossSiteError(request)
        if (crossSite !== undefined) throw crossSite
        const { role } = context.gatekeeper.mayRead(request, 'operator')
        if (role !== undefined && context.gatekeeper.isReadOnly) {
          throw new HttpError(403, 'READ_ONLY')
        }
      },
      handle: (request) =>
        open(context, request).catch((error: unknown) => {
          throw asHttpError(error)
        }),
    },
  ]
}

async function open(context: TailContext, request: HttpRequest): Promise<HttpStream> {
  const { cluster, gatekeeper, audit, tails, logger, tls, secret } = context
  const topic = topicIn(request.query.get('topic'))
  const filter = request.query.get('filter') ?? ''
  if (filter.length > MAX_FILTER_LENGTH) throw new HttpError(400, 'INVALID_ARG_FILTER')
  const rate = integerParam(request, 'rate', { min: 1, max: 100, default: 20 })
  const nodes = (await cluster.topicNodes(topic)).value.filter((node) => node.tcp_port > 0)
  if (nodes.length === 0) throw new HttpError(404, 'TOPIC_NOT_FOUND')
  if (nodes.length > MAX_NODES) throw new HttpError(409, 'TOO_MANY_NODES')
  const stats = await cluster.stats(nodes, { topic })
  const watching = (await featuresOf(cluster, topic)).value
    .filter(({ features }) => features.includes('watching'))
    .map(({ node }) => node)
  const { safe, unchecked } = tailableNodes(topic, nodes, stats.value, watching)
  const addresses = safe.map(tcpAddressOf)
  const { user } = gatekeeper.identify(request)
  const isAuthorized = (): boolean => gatekeeper.mayStillRead(request, 'operator')
  const stream = tails.stream((viewer) => {
    for (const node of unchecked) {
      const text = `${httpAddressOf(node)} is excluded from the tail: cannot confirm that ${topic} has a channel there`
      viewer.send('problem', { message: text })
    }
    for (const { node } of absencesOf(context.sampler)) {
      if (!nodes.some((one) => httpAddressOf(one) === node))
        viewer.send('problem', { message: `${node} is away, and is not tailed when it returns` })
    }
    const target = { topic, addresses, tls, secret }
    const tail = new Tail(viewer, { ...target, filter, rate, logger, isAuthorized })
    return () => tail.close()
  })
  audit.add({
    time: Date.now(),
    user,
    remote: request.peer,
    action: 'tail',
    topic,
    ok: true,
    message: '',
  })
  return stream
}

/**
 * Finds the nodes that can be tailed without loss. The first channel of a topic gets all messages that the topic
 * has kept, and they would be lost with the tail. So a node is safe only if it reported that the topic has a channel
 * there, or that it has the topic and channels that only watch. Subscribing to any other node could take messages or
 * create the topic.
 *
 * @param watching the HTTP addresses of the nodes with such channels.
 * @throws {HttpError} 409 `TOPIC_HAS_NO_CHANNEL` when a node has none, or no node is safe.
 */
export function tailableNodes(
  topic: string,
  nodes: readonly NodeInfo[],
  stats: readonly TopicStats[],
  watching: readonly string[] = [],
): { readonly safe: readonly NodeInfo[]; readonly unchecked: readonly NodeInfo[] } {
  const own = stats.filter((one) => one.topic_name === topic)
  const bare = own.find((one) => (one.channels ?? []).length === 0 && !watching.includes(one.node))
  const responded = new Set(own.map(({ node }) => node))
  const safe = nodes.filter((node) => responded.has(httpAddressOf(node)))
  if (bare !== undefined || safe.length === 0) {
    const where = bare?.node ?? 'any reachable node'
    throw new HttpError(409, `TOPIC_HAS_NO_CHANNEL on ${where}: a tail would consume its backlog`)
  }
  return { safe, unchecked: nodes.filter((node) => !safe.includes(node)) }
}
