import {
  type ClusterInfo,
  httpAddressOf,
  INFO,
  type NodeInfo,
  type NodeResult,
  readAs,
  SourceError,
} from '@tsq/admin'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import type { Plan } from '../../actions/plan.ts'
import { changeRoutes } from '../change-route.ts'
import { type MessageHeaders, messageHeadersIn } from './message-headers.ts'
import { topicIn, jsonBody } from '../params.ts'
import type { WriteContext } from '../context.ts'

/** The default limit of nsqd. A smaller limit of the nsqd still applies. */
const MAX_MESSAGE_BYTES = 1024 * 1024
/** The size of a message in base64, with room for the other fields. */
const MAX_REQUEST_BYTES = 2 * MAX_MESSAGE_BYTES

const TAKEN_ID =
  'nothing was published, because the id is taken by a message with other content; change the header ##id, or add the header ##skip_if_taken with the value true to skip the message; in a queue, ##reuse uses an id again once its job has ended, and ##replace replaces the pending job'

export const PUBLISH_FIELDS = ['topic', 'node', 'body', 'body_base64', 'defer_ms', 'key', 'headers']

/** `POST /api/publish`: one message to one node. */
export function publishRoutes(context: WriteContext): Route[] {
  const declaration = {
    method: 'POST',
    path: '/api/publish',
    role: 'operator',
    maxBodyBytes: MAX_REQUEST_BYTES,
    bodyTooBig: { status: 413, message: 'MESSAGE_TOO_BIG' },
  } as const
  return changeRoutes(context, declaration, (request) => publishing(context, publishIn(request)))
}

function publishing({ cluster }: WriteContext, message: Publish): Plan {
  const { topic, node, warnings: notes } = message
  return {
    action: { name: 'publish', topic, node, isPrivate: true },
    async preview() {
      await nodesFor(cluster, topic, node)
      return {
        effect: 'change',
        summary: `Publishes 1 message to topic ${topic}.`,
        notes,
        gaps: [],
      }
    },
    async apply() {
      const result = await publishTo(cluster, await nodesFor(cluster, topic, node), message)
      return {
        value: [result],
        warnings: [],
        outcome: { status: 'done', summary: `Published to ${result.node}.`, notes, gaps: [] },
        fields: notes.length === 0 ? {} : { warnings: notes },
      }
    },
  }
}

interface Publish {
  readonly topic: string
  readonly node: string | undefined
  readonly body: Buffer
  readonly deferMs: number
  readonly headers: MessageHeaders | undefined
  readonly warnings: readonly string[]
}

function publishIn(request: HttpRequest): Publish {
  const json = jsonBody(request.body)
  const { body, body_base64: base64, defer_ms: deferMs = 0, node } = json
  // The limit is nsqd's.
  if (typeof deferMs !== 'number' || !(deferMs >= 0 && deferMs <= Number.MAX_SAFE_INTEGER)) {
    throw new HttpError(400, 'INVALID_DEFER_MS')
  }
  if (node !== undefined && typeof node !== 'string') throw new HttpError(400, 'INVALID_NODE')
  const bytes = bytesOf(body, base64)
  if (bytes.length === 0) throw new HttpError(400, 'MESSAGE_EMPTY')
  if (bytes.length > MAX_MESSAGE_BYTES) throw new HttpError(413, 'MESSAGE_TOO_BIG')
  const wanted = node === '' ? undefined : node
  const headers = messageHeadersIn(json['key'], json['headers'])
  const unknown = Object.keys(json).filter((name) => !PUBLISH_FIELDS.includes(name))
  return {
    topic: topicIn(json['topic']),
    node: wanted,
    body: bytes,
    deferMs: Math.round(deferMs),
    headers,
    warnings: [
      ...unknown.map((name) => `field "${name}" is ignored`),
      ...(headers?.warnings ?? []),
    ],
  }
}

function bytesOf(body: unknown, base64: unknown): Buffer {
  if (typeof body === 'string' && base64 === undefined) return Buffer.from(body)
  if (typeof base64 === 'string' && body === undefined && /^[\w+/-]*={0,2}$/.test(base64)) {
    return Buffer.from(base64, 'base64')
  }
  throw new HttpError(400, 'INVALID_BODY')
}

/** The requested node, if it belongs to the cluster; otherwise those that have the topic, or else all. */
async function nodesFor(
  cluster: ClusterInfo,
  topic: string,
  wanted: string | undefined,
): Promise<string[]> {
  const all = (await cluster.nodes()).value.filter((node) => node.http_port > 0)
  if (wanted !== undefined) {
    if (all.some((node) => httpAddressOf(node) === wanted)) return [wanted]
    throw new HttpError(404, 'NODE_NOT_FOUND')
  }
  const having = all.filter((node) => hasTopic(node, topic))
  if (all.length === 0) throw new HttpError(404, 'NODE_NOT_FOUND')
  return (having.length > 0 ? having : all).map(httpAddressOf)
}

function hasTopic({ topics }: NodeInfo, name: string): boolean {
  return (topics ?? []).some(({ topic, tombstoned }) => topic === name && !tombstoned)
}

/** NSQ's nsqd would store the message without its headers. @throws {HttpError} 404 `NOT_SUPPORTED` */
async function firstWithHeaders({ api }: ClusterInfo, nodes: readonly string[]): Promise<string> {
  for (const node of nodes) {
    const { features } = await api.get(node, '/info', {}, (json) => readAs(INFO, json))
    if (features.includes('headers')) return node
  }
  throw new HttpError(404, 'NOT_SUPPORTED', {}, "NSQ's nsqd cannot store a key or headers")
}

async function publishTo(
  cluster: ClusterInfo,
  nodes: readonly string[],
  { topic, body, deferMs, headers }: Publish,
): Promise<NodeResult> {
  try {
    const node = headers === undefined ? nodes[0]! : await firstWithHeaders(cluster, nodes)
    const params = { topic, ...(deferMs > 0 ? { defer: String(deferMs) } : {}), ...headers?.params }
    await cluster.api.post(node, '/pub', params, body, headers?.httpHeaders)
    return { node, kind: 'nsqd', ok: true }
  } catch (error) {
    if (error instanceof SourceError && error.serverCode === 'ID_TAKEN')
      throw new HttpError(409, 'ID_TAKEN', {}, TAKEN_ID)
    // Only one node was asked, so its refusal is an error and not a warning.
    if (error instanceof SourceError) throw new HttpError(502, `UPSTREAM_ERROR: ${error.message}`)
    throw error
  }
}
