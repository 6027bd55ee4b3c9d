import { hostPort, type HttpClient } from '@tsq/daemon'
import {
  type ChannelName,
  errorCodeIn,
  isEphemeralName,
  parseChannelName,
  type TopicName,
} from '@tsq/protocol'

import type { LookupdInfo } from './lookupd-info.ts'

/** The HTTP API of one nsqlookupd. HTTPS is used if TLS is wanted and the nsqlookupd offers it. */
export interface LookupdApi {
  readonly client: HttpClient
  readonly info: LookupdInfo
  readonly wantsTls: boolean
  readonly signal: AbortSignal
}

function urlOf({ info, wantsTls }: LookupdApi, path: string): URL {
  const isSecure = wantsTls && info.httpsPort > 0
  const host = hostPort(info.broadcastAddress, isSecure ? info.httpsPort : info.httpPort)
  return new URL(`${isSecure ? 'https' : 'http'}://${host}${path}`)
}

/** A proxy's 404 says nothing about what nsqlookupd has. */
function isNotFound(status: number, text: string): boolean {
  return status === 404 && errorCodeIn(text) !== undefined
}

async function getJson({ client, signal }: LookupdApi, url: URL): Promise<unknown> {
  const { status, text } = await client.request(url, { method: 'GET', signal })
  if (status !== 200) throw new Error(`${url.href} returned ${status} ${text.slice(0, 200)}`)
  return JSON.parse(text)
}

/**
 * Asks an nsqlookupd for the channels of a topic. Leaves out ephemeral ones, which are created by their consumers.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryChannels(api: LookupdApi, topic: TopicName): Promise<ChannelName[]> {
  const url = urlOf(api, '/channels')
  url.searchParams.set('topic', topic)
  const response = await getJson(api, url)
  const isObject = typeof response === 'object' && response !== null
  const names: unknown = isObject && 'channels' in response ? response.channels : undefined
  if (!Array.isArray(names)) throw new Error(`${url.href} returned no list of channels`)
  return names
    .map((name: unknown) => (typeof name === 'string' ? parseChannelName(name) : undefined))
    .filter((name) => name !== undefined)
    .filter((name) => !isEphemeralName(name))
}

/** A channel on a running node. */
export interface LiveChannel {
  readonly topic: string
  readonly channel: string
  /** `host:port` of its HTTP API. */
  readonly node: string
}

/**
 * The channels that connected nodes have registered. `/channels` would also list those that every node has deleted.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryLiveChannels(api: LookupdApi): Promise<LiveChannel[]> {
  const all = (await getJson(api, urlOf(api, '/debug'))) as Readonly<
    Record<string, readonly Pick<ListedNode, 'broadcast_address' | 'http_port'>[]>
  >
  return Object.entries(all).flatMap(([key, nodes]) => {
    const [kind, topic = '', channel = ''] = key.split(':')
    if (kind !== 'channel') return []
    return nodes.map((one) => ({
      topic,
      channel,
      node: hostPort(one.broadcast_address, one.http_port),
    }))
  })
}

/** A topic, or one of its channels. */
export interface Names {
  readonly topic: TopicName
  readonly channel?: ChannelName
}

/**
 * Deletes a topic or a durable channel from an nsqlookupd. Returns whether it had the name.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function deleteName(
  api: LookupdApi,
  { topic, channel }: Names,
  isDryRun: boolean,
): Promise<boolean> {
  const isFound = async (method: 'GET' | 'POST', path: string): Promise<boolean> => {
    const url = urlOf(api, path)
    url.search = new URLSearchParams({ topic, ...(channel && { channel }) }).toString()
    const { status, text } = await api.client.request(url, { method, signal: api.signal })
    if (status === 200 || isNotFound(status, text)) return status === 200
    throw new Error(`${url.href} returned ${status} ${text.slice(0, 200)}`)
  }
  const isKnown =
    channel === undefined
      ? await isFound('GET', '/lookup')
      : (await queryChannels(api, topic)).includes(channel)
  if (isKnown && !isDryRun)
    await isFound('POST', channel === undefined ? '/topic/delete' : '/channel/delete')
  return isKnown
}

/**
 * Tells an nsqlookupd that a node is gone for good. Returns whether it knew the node.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function forgetNode(api: LookupdApi, node: string): Promise<boolean> {
  const url = urlOf(api, '/departed/forget')
  url.searchParams.set('node', node)
  const { status, text } = await api.client.request(url, { method: 'POST', signal: api.signal })
  // An nsqlookupd without the route remembers no nodes.
  if (isNotFound(status, text)) return false
  if (status !== 200) throw new Error(`${url.href} returned ${status} ${text.slice(0, 200)}`)
  return (JSON.parse(text) as { found?: unknown }).found === true
}

/**
 * The HTTP addresses of the nodes that have recently left, and may have had the topic.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryDeparted(api: LookupdApi, topic: string | undefined): Promise<string[]> {
  const url = urlOf(api, '/departed')
  if (topic !== undefined) url.searchParams.set('topic', topic)
  const { status, text } = await api.client.request(url, { method: 'GET', signal: api.signal })
  // An nsqlookupd without the route remembers no nodes.
  if (isNotFound(status, text)) return []
  if (status !== 200) throw new Error(`${url.href} returned ${status} ${text.slice(0, 200)}`)
  return (JSON.parse(text) as { departed: { node: string }[] }).departed.map(({ node }) => node)
}

/** How an nsqlookupd lists a topic for a node. `deleted`: it has the node, but not with this topic. */
export type Registration = 'tombstoned' | 'listed' | 'deleted'

/** As in IDENTIFY. */
export interface Registrant {
  readonly broadcast_address: string
  readonly tcp_port: number
}

export interface ListedNode extends Registrant {
  readonly http_port: number
  readonly topics: readonly string[]
  readonly tombstones: readonly boolean[]
}

/** @throws {Error} if it cannot be reached or its response is invalid. */
export async function queryNodes(api: LookupdApi): Promise<readonly ListedNode[]> {
  const { producers } = (await getJson(api, urlOf(api, '/nodes'))) as {
    readonly producers: readonly ListedNode[]
  }
  return producers.filter((node) => Array.isArray(node.topics))
}

/**
 * One result for each connection that the nsqlookupd has from the node.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryRegistrations(
  api: LookupdApi,
  { broadcast_address: host, tcp_port: port }: Registrant,
  topic: string,
): Promise<Registration[]> {
  return (await queryNodes(api))
    .filter((node) => node.broadcast_address === host && node.tcp_port === port)
    .map(({ topics, tombstones }) => {
      if (!topics.includes(topic)) return 'deleted'
      return tombstones[topics.indexOf(topic)] === true ? 'tombstoned' : 'listed'
    })
}

/**
 * The topics, of these, for which the node was ever tombstoned on its current connection. Only `/debug` shows a tombstone that has expired.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryFormerTombstones(
  api: LookupdApi,
  { broadcast_address: host, tcp_port: port }: Registrant,
  topics: readonly TopicName[],
): Promise<TopicName[]> {
  const all = (await getJson(api, urlOf(api, '/debug'))) as Readonly<
    Record<string, readonly (Registrant & { readonly tombstoned: boolean })[] | undefined>
  >
  return topics.filter((topic) =>
    all[`topic:${topic}:`]?.some(
      (node) => node.broadcast_address === host && node.tcp_port === port && node.tombstoned,
    ),
  )
}
