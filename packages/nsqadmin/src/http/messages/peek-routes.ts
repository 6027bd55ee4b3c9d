import {
  type ClusterInfo,
  gather,
  httpAddressOf,
  type MessageBody,
  messagesIn,
  PEEKED,
  type SourceError,
  warningMessage,
} from '@tsq/admin'
import { HttpError, HttpReply, type HttpRequest, JSON_TYPE, type Route } from '@tsq/daemon'

import { notReached } from '../../actions/cluster-admin.ts'
import type { MessageState, PeekedMessage, PeekResult } from '../../api.ts'
import type { Gatekeeper } from '../../auth/gatekeeper.ts'
import type { Sampler } from '../../sampler/sampler.ts'
import { readRoute } from '../api-route.ts'
import { integerParam, optionalChannelIn, topicIn } from '../params.ts'

const STATES: readonly MessageState[] = ['waiting', 'in_flight', 'deferred']
const NODES_AT_A_TIME = 32
const BODY_BYTES = 64 * 1024

/** `GET /api/peek`: messages of a channel on every node, without taking them. */
export function peekRoutes(
  cluster: ClusterInfo,
  sampler: Sampler,
  gatekeeper: Gatekeeper,
): Route[] {
  // Viewers may not see message bodies.
  return [
    readRoute(gatekeeper, '/api/peek', 'operator', (request) =>
      peek(cluster, sampler, request).then(losslessReply),
    ),
  ]
}

/** For responses with message headers, whose numbers must not be rounded. */
export function losslessReply(value: object): HttpReply {
  return new HttpReply({ contentType: JSON_TYPE, body: JSON.stringify(value) })
}

async function peek(
  cluster: ClusterInfo,
  sampler: Sampler,
  request: HttpRequest,
): Promise<PeekResult> {
  const { query } = request
  const topic = topicIn(query.get('topic'))
  const channel = optionalChannelIn(query.get('channel'))
  const state = stateParam(request)
  const limit = integerParam(request, 'limit', { min: 1, max: 100, default: 10 })
  const maxBytes = integerParam(request, 'max_bytes', { min: 1, max: BODY_BYTES, default: 4_096 })
  const found = await cluster.topicNodes(topic)
  const wanted = query.get('node') ?? ''
  const addresses = found.value.map(httpAddressOf).filter((one) => wanted === '' || one === wanted)
  const gaps = wanted === '' ? await notReached(cluster, sampler, 'lists', topic) : []
  const notFound = (code: `${'TOPIC' | 'CHANNEL' | 'NODE'}_NOT_FOUND`): HttpError =>
    gaps.length === 0
      ? new HttpError(404, code)
      : new HttpError(502, 'UNREACHABLE', {}, gaps.join('\n'))
  if (addresses.length === 0) throw notFound(wanted === '' ? 'TOPIC_NOT_FOUND' : 'NODE_NOT_FOUND')
  const params = {
    topic,
    ...(channel === undefined ? {} : { channel }),
    state,
    limit: String(limit),
    max_bytes: String(maxBytes),
  }
  const gathered = await gather(
    addresses,
    (node) => cluster.api.get(node, '/peek', params, (json) => messagesIn(PEEKED, json, maxBytes)),
    NODES_AT_A_TIME,
  )
  const unsupported = gathered.errors.filter(isUnsupported).map(({ address }) => address)
  const absent = gathered.errors.filter(isAbsent)
  const errors = gathered.errors.filter((error) => !isUnsupported(error) && !isAbsent(error))
  if (absent.length === addresses.length) throw notFound('CHANNEL_NOT_FOUND')
  const needed = gathered.errors.find(({ serverCode }) => serverCode === 'MISSING_ARG_CHANNEL')
  if (needed !== undefined) throw new HttpError(400, 'INVALID_CHANNEL')
  const lists = gathered.responses.map(({ source, value }) =>
    value.messages.map((one) => peekedOn(source, state, one)),
  )
  const cutShort = gathered.responses
    .filter(({ value }) => !value.complete)
    .map(
      ({ source }) =>
        `the search on ${source} reached its limit or met a read error: there may be more messages`,
    )
  const order = compareBy(state)
  const messages = state === 'waiting' ? merge(lists, order) : lists.flat().toSorted(order)
  return {
    messages: messages.slice(0, limit),
    unsupported,
    message: warningMessage([
      ...found.warnings,
      ...errors.map(({ message }) => message),
      ...cutShort,
      ...gaps,
    ]),
  }
}

/** An nsqd without `/peek` responds with a plain `NOT_FOUND`, unlike for an unknown topic or channel. */
function isUnsupported({ serverCode }: SourceError): boolean {
  return serverCode === 'NOT_FOUND'
}

function isAbsent({ serverCode }: SourceError): boolean {
  return serverCode === 'TOPIC_NOT_FOUND' || serverCode === 'CHANNEL_NOT_FOUND'
}

function stateParam({ query }: HttpRequest): MessageState {
  const text = query.get('state') || 'waiting'
  const state = STATES.find((known) => known === text)
  if (state === undefined) throw new HttpError(400, 'INVALID_ARG_STATE')
  return state
}

function peekedOn(node: string, state: MessageState, message: MessageBody): PeekedMessage {
  const { node: _, due, client, headers, ...rest } = message
  return {
    node,
    ...rest,
    state,
    ...(due ? { due } : {}),
    ...(client ? { client } : {}),
    ...(headers && { headers }),
  }
}

/** Takes the least of the lists' first items each time. That keeps each node's order of delivery, which sorting would not. */
function merge<T>(lists: readonly (readonly T[])[], compare: (a: T, b: T) => number): T[] {
  const merged: T[] = []
  let queues = lists.filter((list) => list.length > 0).map((list) => [...list])
  while (queues.length > 0) {
    const least = queues.reduce((best, one) => (compare(one[0]!, best[0]!) < 0 ? one : best))
    merged.push(least.shift()!)
    queues = queues.filter((queue) => queue.length > 0)
  }
  return merged
}

/** Oldest first; deferred messages by when they come due. */
function compareBy(state: MessageState): (a: PeekedMessage, b: PeekedMessage) => number {
  if (state === 'deferred') return (a, b) => (a.due ?? 0) - (b.due ?? 0)
  return (a, b) => Number(a.timestamp_ns) - Number(b.timestamp_ns)
}
