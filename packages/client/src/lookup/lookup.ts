// HTTP requests to nsqlookupd.

import { Agent as HttpAgent, request as requestHttp, type IncomingMessage } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import { isIP } from 'node:net'

import {
  asError,
  errorCodeIn,
  isObject,
  portOfHttpError,
  portOfInfo,
  secretHint,
  urlHint,
} from '@tsq/protocol'
import { withTrust } from '@tsq/protocol/tls'
import { LOOKUPD_HTTP, shownAddress } from '@tsq/protocol/values'
import { onAbort } from '../abort.ts'
import { addressKey, checkedAddress } from '../connection/address.ts'
import { WrongLookupdError } from '../connection/wrong-port.ts'
import { ArgumentError, LookupError } from '../errors.ts'
import { parseObject } from '../json.ts'
import { retryAfterPause, startTimeout } from '../timers.ts'
import { guardedCheck } from '../transport/socket.ts'
import { firstSecretFor, type HttpResponse, lacksTls, type Login, loginUrlAfter } from './login.ts'
import { loneNodeAddress } from './lone-node.ts'

const MAX_RESPONSE_BYTES = 16_777_216
const SECRET_WITHHELD =
  'a client with TLS does not send authSecret over plain HTTP, so give it an https:// address'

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
export function parseLookupdAddress(given: string | URL): URL {
  const text = checkedAddress('lookupd', given, LOOKUPD_HTTP)
  const isUrl = text.includes('://')
  const full = isUrl ? text : `http://${text}`
  const refuse = (example: string, reason: string): never => {
    const problem = `must be host:port or a URL, such as ${example}, not ${shownAddress(text)}`
    throw new ArgumentError('ERR_ADDRESS', `lookupd ${problem}: ${reason}`)
  }
  if (!URL.canParse(full)) return refuse('127.0.0.1:4161', 'invalid host')
  return isUrl || /:\d+$/.test(text) ? new URL(full) : refuse(`${text}:4161`, 'missing port')
}

/** nsqlookupd itself has said that no node has the topic. */
export class UnknownTopicError extends LookupError {}

/** One nsqlookupd instance. */
export interface LookupTarget {
  readonly url: URL
  /** Which address of the URL's name to connect to; any of them when absent. */
  readonly ip?: string
}

export interface LookupRequest extends Login {
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

/**
 * Queries one nsqlookupd for the addresses of the nsqd that have a topic.
 *
 * @throws {LookupError} which is an {@link UnknownTopicError} for a topic that is still new.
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
    const code = errorCodeIn(text)
    if (code === 'NOT_FOUND') await checkPort(lookupd, request, status)
    const shown = `${shownUrl(url)} returned ${status} ${text.slice(0, 200).trim()}`
    if (code === 'TOPIC_NOT_FOUND') throw new UnknownTopicError(shown, { address, status })
    if ((status === 401 || status === 403) && request.authSecret !== '' && lacksTls(url, request))
      throw new LookupError(`${shown}; ${SECRET_WITHHELD}`, { address, status })
    const foreign = code === undefined ? ", which is not nsqlookupd's response" : ''
    throw new LookupError(shown + (urlHint(url, text) || foreign), { address, status })
  }
  const response = parseObject(text)
  // Before NSQ 1.0 the response was wrapped in { status_code, status_txt, data }.
  const data = isObject(response?.['data']) ? response['data'] : response
  const nodes = data?.['producers']
  if (!Array.isArray(nodes)) {
    await checkPort(lookupd, request, status)
    throw new LookupError(`${shownUrl(url)} returned no list of producers`, { address, status })
  }
  const wanted = nodes
    .filter(isObject)
    .filter((node) => path === '/lookup' || !isTombstoned(node, topic))
  const channels = data?.['channels']
  const listed = wanted.flatMap(nodeAddress)
  const isLone = data?.['lone'] === true && listed.length === 1
  return {
    nodes: isLone
      ? [await loneNodeAddress(url, listed[0]!, wanted[0]!['http_port'], request)]
      : listed,
    channels: Array.isArray(channels) ? channels : undefined,
  }
}

/** Asks a server that lacks the route what it is. @throws {WrongLookupdError} if it is another program of tsq. */
async function checkPort(
  { url, ip }: LookupTarget,
  request: LookupRequest,
  status: number,
): Promise<void> {
  // If this fails too, the caller reports the first failure.
  const info = await get(new URL('/info', url), ip, request).catch(() => undefined)
  const found = info && portOfInfo(info.status, info.text)
  if (found === undefined || found.port === 'nsqlookupd HTTP') return
  // An nsqd that gossips has the standard routes, so only the path may be wrong.
  if (found.port === 'nsqd HTTP' && !/^\/(?:lookup|nodes)?$/.test(url.pathname)) return
  throw new WrongLookupdError(url.host, found, status)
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

/** Sends a request, and repeats it with the secret if an nsqd asks for that. */
async function get(
  url: URL,
  ip: string | undefined,
  request: LookupRequest,
): Promise<HttpResponse> {
  const authSecret = firstSecretFor(url, request)
  const response = await send(url, ip, { ...request, authSecret })
  const next = authSecret === request.authSecret ? undefined : loginUrlAfter(url, response, request)
  if (next === undefined) return response
  return send(next, ip, { ...request, tls: request.tls ?? request.nsqdTls })
}

async function send(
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
    const challenge = response.headers['www-authenticate']
    return { status: response.statusCode ?? 0, text: await readAll(response), challenge }
  } catch (thrown) {
    const cause = asError(signal.aborted ? signal.reason : thrown)
    const found = portOfHttpError(cause)
    if (found !== undefined) throw new WrongLookupdError(url.host, found)
    const at = ip === undefined ? '' : ` at ${ip}`
    const hint = 'code' in cause && cause.code === 'ERR_INVALID_CHAR' ? secretHint(token) : ''
    const text = `request to ${shownUrl(url)}${at} failed: ${cause.message.trim()}${hint}${urlHint(url, cause)}`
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
