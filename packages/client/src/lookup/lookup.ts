// HTTP requests to nsqlookupd.

import { Agent as HttpAgent, request as requestHttp, type IncomingMessage } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import { isIP } from 'node:net'
import type { ConnectionOptions as TlsOptions } from 'node:tls'

import { asError, isObject, secretHint } from '@tsq/protocol'
import { withTrust } from '@tsq/protocol/tls'
import { onAbort } from '../abort.ts'
import { addressKey } from '../connection/address.ts'
import { ArgumentError, LookupError } from '../errors.ts'
import { parseObject } from '../json.ts'
import { retryAfterPause, startTimeout } from '../timers.ts'
import { guardedCheck } from '../transport/socket.ts'

const MAX_RESPONSE_BYTES = 16_777_216

/**
 * Node abandons each address of a name but the last after this time; its default of 250 ms is too
 * short for a distant server.
 */
const ADDRESS_TIMEOUT_MS = 2_000

// No idle connections: one would outlive its client, and may be dead by the next poll.
const httpAgent = new HttpAgent({ maxSockets: 4 })
const httpsAgent = new HttpsAgent({ maxSockets: 4 })

/**
 * Parses the address of an nsqlookupd: `host:port`, or a URL.
 *
 * @throws {ArgumentError} `ERR_ADDRESS`, for example for an address without a port.
 */
export function parseLookupdAddress(text: string): URL {
  const full = /^https?:\/\//.test(text) ? text : `http://${text}`
  let url: URL
  try {
    url = new URL(full)
  } catch {
    throw new ArgumentError(
      'ERR_ADDRESS',
      `nsqlookupd address ${JSON.stringify(text)} is not a valid URL`,
    )
  }
  if (full === text || url.port !== '' || full.includes(':80')) return url
  throw new ArgumentError('ERR_ADDRESS', `nsqlookupd address ${JSON.stringify(text)}: missing port`)
}

/** One nsqlookupd instance. */
export interface LookupTarget {
  readonly url: URL
  /** Which address of the URL's name to connect to; any of them when absent. */
  readonly ip?: string
}

export interface LookupRequest {
  readonly timeoutMs: number
  /** Sent as a bearer token, unless empty. */
  readonly authSecret: string
  /** For `https://`: `ca`, `cert`, `key` and so on. */
  readonly tls?: TlsOptions | undefined
  readonly signal?: AbortSignal | undefined
}

/**
 * Queries one nsqlookupd for the addresses of the nsqd that have a topic.
 *
 * @throws {LookupError} with status 404 for an unknown topic, which is normal for a new one.
 */
export async function lookUpTopic(
  lookupd: LookupTarget,
  topic: string,
  request: LookupRequest,
): Promise<string[]> {
  return (await lookUpListing(lookupd, topic, request)).nodes
}

/** What an nsqlookupd knows of a topic. */
export interface Listing {
  readonly nodes: string[]
  /** Undefined if the URL is that of a route without channels. */
  readonly channels: readonly unknown[] | undefined
}

/** Like {@link lookUpTopic}, with the channels that a node will create when it gets the topic. */
export function lookUpListing(
  lookupd: LookupTarget,
  topic: string,
  request: LookupRequest,
): Promise<Listing> {
  return queryNodes(lookupd, '/lookup', topic, request)
}

/** Queries one nsqlookupd for the addresses of all nsqd, except those on which `topic` is tombstoned. */
export async function lookUpNodes(
  lookupd: LookupTarget,
  request: LookupRequest,
  topic?: string,
): Promise<string[]> {
  return (await queryNodes(lookupd, '/nodes', topic, request)).nodes
}

async function queryNodes(
  lookupd: LookupTarget,
  path: string,
  topic: string | undefined,
  request: LookupRequest,
): Promise<Listing> {
  const url = new URL(lookupd.url)
  if (url.pathname === '' || url.pathname === '/') url.pathname = path
  // A consumer that is given this route wants every node, and nsqlookupd warns of a parameter that
  // it ignores.
  if (topic !== undefined && path === '/lookup' && url.pathname !== '/nodes')
    url.searchParams.set('topic', topic)
  const { status, text } = await retryAfterPause(() => get(url, lookupd.ip, request))
  const address = lookupd.ip === undefined ? url.host : `${url.host} (${lookupd.ip})`
  if (status !== 200) {
    const shown = text.slice(0, 200)
    throw new LookupError(`${shownUrl(url)} returned ${status} ${shown}`, { address, status })
  }
  const response = parseObject(text)
  // Before NSQ 1.0 the response was wrapped in { status_code, status_txt, data }.
  const data = isObject(response?.['data']) ? response['data'] : response
  const nodes = data?.['producers']
  if (!Array.isArray(nodes)) {
    throw new LookupError(`${shownUrl(url)} returned no list of producers`, { address, status })
  }
  const wanted = nodes
    .filter(isObject)
    .filter((node) => path === '/lookup' || !isTombstoned(node, topic))
  const channels = data?.['channels']
  return {
    nodes: wanted.flatMap(nodeAddress),
    channels: Array.isArray(channels) ? channels : undefined,
  }
}

/** The URL for error messages, without credentials or other query parameters. */
function shownUrl({ origin, pathname, searchParams }: URL): string {
  const topic = searchParams.get('topic')
  return `${origin}${pathname}${topic === null ? '' : `?topic=${encodeURIComponent(topic)}`}`
}

function isTombstoned(
  { topics, tombstones }: Readonly<Record<string, unknown>>,
  topic: string | undefined,
): boolean {
  return (
    Array.isArray(topics) && Array.isArray(tombstones) && tombstones[topics.indexOf(topic)] === true
  )
}

function nodeAddress(node: Readonly<Record<string, unknown>>): string[] {
  const port = node['tcp_port']
  const host = ['broadcast_address', 'hostname', 'address']
    .map((name) => node[name])
    .find((found) => typeof found === 'string' && found !== '')
  if (typeof host !== 'string' || typeof port !== 'number') return []
  return [addressKey(host, port)]
}

interface HttpResponse {
  readonly status: number
  readonly text: string
}

async function get(
  url: URL,
  ip: string | undefined,
  options: LookupRequest,
): Promise<HttpResponse> {
  const { timeoutMs, authSecret, tls } = options
  options.signal?.throwIfAborted()
  const isSecure = url.protocol === 'https:'
  const headers: Record<string, string> = { Accept: 'application/vnd.nsq; version=1.0' }
  // A header cannot hold a line end or a byte order mark, which a secret from a file often has.
  const token = authSecret.replace(/^\ufeff|[\r\n]+$/g, '')
  if (token !== '') headers['Authorization'] = `Bearer ${token}`
  const aborter = new AbortController()
  const { signal } = aborter
  const settings = {
    ...(ip === undefined ? {} : dialInstead(url, ip)),
    ...(isSecure ? { ...withTrust(tls), ...guardedCheck(tls) } : {}),
    headers: { ...headers, Host: url.host },
    signal,
    agent: isSecure ? httpsAgent : httpAgent,
    autoSelectFamilyAttemptTimeout: Math.min(ADDRESS_TIMEOUT_MS, Math.ceil(timeoutMs / 2)),
  }
  const timeout = startTimeout(timeoutMs, () => {
    aborter.abort(new Error(`timeout after ${timeoutMs} ms`))
  })
  const stopListening = onAbort(options.signal, () => aborter.abort(options.signal?.reason))
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      // A request that waits for one of the agent's sockets would report the abort only when it
      // gets one.
      onAbort(signal, () => reject(asError(signal.reason)))
      const request = isSecure ? requestHttps : requestHttp
      request(url, settings, resolve).on('error', reject).end()
    })
    return { status: response.statusCode ?? 0, text: await readAll(response) }
  } catch (thrown) {
    const cause = asError(signal.aborted ? signal.reason : thrown)
    const at = ip === undefined ? '' : ` at ${ip}`
    const hint = 'code' in cause && cause.code === 'ERR_INVALID_CHAR' ? secretHint(token) : ''
    const text = `request to ${shownUrl(url)}${at} failed: ${cause.message}${hint}`
    throw new LookupError(text, { address: url.host, cause })
  } finally {
    timeout.stop()
    stopListening()
  }
}

/**
 * Connects to one IP address of a name. The request and certificate verification still use the
 * name.
 */
function dialInstead(
  url: URL,
  ip: string,
): { host: string; hostname: string; servername?: string } {
  const isName = isIP(url.hostname) === 0
  return { host: ip, hostname: ip, ...(isName ? { servername: url.hostname } : {}) }
}

async function readAll(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    if (!Buffer.isBuffer(chunk)) continue
    bytes += chunk.length
    if (bytes > MAX_RESPONSE_BYTES)
      throw new Error(`response larger than ${MAX_RESPONSE_BYTES} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
