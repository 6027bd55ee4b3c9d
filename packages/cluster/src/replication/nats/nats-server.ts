import { connect } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import { addAbortSignal } from 'node:stream'

import { hostPort, lookUpHost, StartupError } from '@tsq/daemon'

const DEFAULT_PORT = 4222
const MAX_PORT = 65_535
const GREETING_MS = 2_000
const MAX_GREETING_BYTES = 64 * 1024

/** The oldest version that replication was tested with. Older ones can lose acknowledged writes. */
const OLDEST = [2, 15, 3]
export const OLDEST_NATS_SERVER = OLDEST.join('.')
/** A smaller payload limit would leave too little room for records. */
export const MIN_PAYLOAD_BYTES = 64 * 1024

export interface NatsAddress {
  readonly host: string
  readonly port: number
  readonly wantsTls: boolean
  /** For display, without the login. */
  readonly url: string
  /** A name without a password is a token. */
  readonly login?: { readonly name: string; readonly password: string | undefined }
}

/** Reads `[nats://|tls://][user:password@|token@]host[:port]`; undefined for anything else. */
export function parseNatsAddress(text: string): NatsAddress | undefined {
  const match =
    /^(?:(nats|tls):\/\/)?(?:([^/]+)@)?(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?\/?$/i.exec(
      text,
    )
  if (match === null) return undefined
  const [, scheme = 'nats', loginText, bracketed, plain, portText] = match
  const host = (bracketed ?? plain)!
  const port = portText === undefined ? DEFAULT_PORT : Number(portText)
  if (port === 0 || port > MAX_PORT) return undefined
  const wantsTls = scheme.toLowerCase() === 'tls'
  const address = {
    host,
    port,
    wantsTls,
    url: `${wantsTls ? 'tls' : 'nats'}://${hostPort(host, port)}`,
  }
  if (loginText === undefined) return address
  try {
    const [name = '', ...rest] = loginText.split(':').map(decodeURIComponent)
    return { ...address, login: { name, password: rest.length === 0 ? undefined : rest.join(':') } }
  } catch {
    return undefined
  }
}

/** The `INFO` message that a NATS server sends on connect. */
export interface Greeting {
  readonly server_name?: string
  readonly version: string
  readonly max_payload: number
  readonly jetstream?: boolean
  /** The server's own JetStream domain. */
  readonly domain?: string
  readonly tls_required?: boolean
  /** Whether it requires a client certificate. */
  readonly tls_verify?: boolean
  /** Not part of the message: the IP address from which it came. */
  readonly peerAddress?: string | undefined
}

/**
 * Reads a server's greeting and disconnects. This precedes every connection, so that an unsuitable server is refused
 * before a login is sent to it.
 *
 * @param tls for a server that expects the TLS handshake first.
 * @throws {Error} if no greeting arrives in time.
 */
export async function readGreeting(
  address: NatsAddress,
  signal: AbortSignal,
  tls?: ConnectionOptions,
): Promise<Greeting> {
  const late = AbortSignal.timeout(GREETING_MS)
  const to = { host: address.host, port: address.port, lookup: lookUpHost }
  const socket = tls === undefined ? connect(to) : connectTls({ ...tls, ...to })
  let peerAddress: string | undefined
  socket.once('connect', () => (peerAddress = socket.remoteAddress))
  let read = ''
  try {
    for await (const chunk of addAbortSignal(AbortSignal.any([signal, late]), socket)) {
      read += String(chunk)
      if (read.includes('\n') || read.length > MAX_GREETING_BYTES) break
    }
  } catch (error) {
    if (!late.aborted) throw error
    const hint =
      peerAddress !== undefined && tls === undefined
        ? '; check the network, or if it has handshake_first, set --replicate-tls-first'
        : ''
    throw new Error(`no answer${hint}`, { cause: error })
  }
  if (read === '') throw new Error('the server closed the connection')
  const [, info] = /^INFO (.+)\r\n/.exec(read) ?? []
  if (info === undefined) throw new Error('this is not a NATS server')
  return { ...(JSON.parse(info) as Greeting), peerAddress }
}

/**
 * Checks that this server can hold replica streams.
 *
 * @param payloadBytes the smallest acceptable `max_payload`.
 * @param hasDomain whether JetStream may run elsewhere, behind a leaf node.
 * @throws {StartupError} that names the remedy.
 */
export function checkServer(
  { url }: NatsAddress,
  greeting: Greeting,
  payloadBytes: number,
  hasDomain = false,
): void {
  const { version, max_payload: maxPayload, jetstream = false } = greeting
  if (isTooOld(version)) {
    const wanted = `replicated topics need ${OLDEST_NATS_SERVER} or later: https://nats.io/download`
    throw new StartupError(`${url} is nats-server ${version}; ${wanted}`)
  }
  if (!jetstream && !hasDomain) {
    throw new StartupError(
      `${url} has no JetStream. If its disk has been full, free some space and restart it, as with "tsq cluster restart". Otherwise add a jetstream block to its configuration, or set --replicate-domain for a leaf node`,
    )
  }
  if (maxPayload < payloadBytes) {
    const wanted = `set max_payload to ${payloadBytes} or more, the same on each server and for the account`
    throw new StartupError(`${url} takes no more than ${maxPayload} bytes at once: ${wanted}`)
  }
}

/** Whether this version of nats-server is too old for replication. */
export function isTooOld(version: string): boolean {
  const parts = version.split(/[.-]/).map(Number)
  const differing = OLDEST.findIndex((wanted, i) => parts[i] !== wanted)
  return differing !== -1 && !(parts[differing]! > OLDEST[differing]!)
}
