// Opens one connection to one NATS server.

import { isIP } from 'node:net'
import type { ConnectionOptions, SecureContextOptions } from 'node:tls'

import { connect, type NatsConnection, type NodeConnectionOptions } from '@nats-io/transport-node'
import { hostPort } from '@tsq/daemon'
import { withTrust } from '@tsq/protocol/tls'

import { authenticatorsFor, type LoginOptions } from '../login.ts'
import { checkServer, type Greeting, type NatsAddress, readGreeting } from '../nats-server.ts'
import { withHandshakeHint } from './handshake-hint.ts'

/** The library passes these options to Node's `tls.connect`. */
type NatsTls = NonNullable<NodeConnectionOptions['tls']>

const CONNECT_MS = 2_000
const PING_MS = 3_000
const MAX_UNANSWERED_PINGS = 2

export interface DialOptions extends LoginOptions {
  /** The authorities and the client certificate. Read for each connection. */
  readonly tls: SecureContextOptions
  /** Whether `nats://` servers must use TLS too. */
  readonly isTlsRequired?: boolean
  /** Whether the servers have `handshake_first`. */
  readonly isTlsFirst?: boolean
  /** The JetStream domain; empty for the server's own. */
  readonly domain?: string
  /** The connection name that NATS displays. */
  readonly name: string
}

export interface Dialed {
  readonly connection: NatsConnection
  readonly greeting: Greeting
  /** The limit of the account and the user, which may be below the server's. */
  readonly maxPayload: number
}

export function greet(
  address: NatsAddress,
  { isTlsFirst, tls }: DialOptions,
  signal: AbortSignal,
): Promise<Greeting> {
  return readGreeting(address, signal, isTlsFirst ? tlsFor(address.host, tls) : undefined)
}

/**
 * @param payloadBytes the smallest acceptable `max_payload`.
 * @throws {StartupError} if the server is unsuitable for replica streams.
 */
export async function dial(
  address: NatsAddress,
  options: DialOptions,
  payloadBytes: number,
  signal: AbortSignal,
): Promise<Dialed> {
  const { domain = '', isTlsFirst = false, isTlsRequired, name, tls } = options
  const authenticator = authenticatorsFor(address, options)
  const greeting = await greet(address, options, signal)
  const check = (maxPayload: number): void =>
    checkServer(address, { ...greeting, max_payload: maxPayload }, payloadBytes, domain !== '')
  check(greeting.max_payload)
  const wantsTls = address.wantsTls || isTlsFirst || isTlsRequired || greeting.tls_required
  const startMs = performance.now()
  const connection = await connect({
    // The library would look the name up again, without a limit on the lookups in progress.
    servers: hostPort(greeting.peerAddress ?? address.host, address.port),
    authenticator,
    name,
    tls: wantsTls
      ? ({ ...tlsFor(address.host, tls), handshakeFirst: isTlsFirst } as NatsTls)
      : null,
    timeout: CONNECT_MS,
    pingInterval: PING_MS,
    maxPingOut: MAX_UNANSWERED_PINGS,
    reconnect: false,
    resolve: false,
    ignoreClusterUpdates: true,
    noAsyncTraces: true,
  }).catch((error: unknown) => {
    throw greeting.tls_verify === true
      ? withHandshakeHint(error, performance.now() - startMs)
      : error
  })
  void closeWhenStale(connection)
  try {
    const maxPayload = await accountPayload(connection)
    check(maxPayload)
    signal.throwIfAborted()
    return { connection, greeting, maxPayload }
  } catch (error) {
    await connection.close()
    throw error
  }
}

/** The library would flush before it disconnects, which never completes with a paused server. */
async function closeWhenStale(connection: NatsConnection): Promise<void> {
  for await (const { type } of connection.status()) {
    if (type === 'staleConnection') void connection.close()
  }
}

/** The payload limit of the account and the user. A server sends it only after its first response to a ping. */
async function accountPayload(connection: NatsConnection): Promise<number> {
  const closed = connection
    .closed()
    .then((error) => Promise.reject(error ?? new Error('no answer')))
  await Promise.race([connection.flush(), closed])
  return connection.info!.max_payload
}

/** Node verifies a certificate for `host` where there is no server name, and an IP address cannot be one. */
function tlsFor(host: string, tls: SecureContextOptions): ConnectionOptions {
  return { ...withTrust(tls), host, servername: isIP(host) === 0 ? host : '' }
}
