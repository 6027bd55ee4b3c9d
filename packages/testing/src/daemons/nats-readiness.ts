// A NATS server reports that it is healthy once it follows JetStream's meta leader. Its cluster may still lose or refuse requests.

import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'

import { until } from '../until.ts'
import type { NetworkLocation } from './start.ts'

/** To each peer, a server has a pool of three routes and one for the system account. */
const ROUTES_PER_PEER = 4
const WAIT = { timeoutMs: 60_000, everyMs: 50 }
const REQUEST_MS = 5_000
const PROBE = 'READINESS_PROBE'
/** JetStream's error code for an unknown stream. */
const NO_STREAM = 10_059

interface MonitoredServer {
  readonly name: string
  readonly url: string
  readonly location: NetworkLocation
  get(target: string): Promise<unknown>
}

/** How to connect to an account with JetStream. */
export interface NatsLogin {
  readonly user?: string
  readonly pass?: string
  readonly token?: string
  /** The path of a `.creds` file. */
  readonly credentialsFile?: string
  readonly tls?: {
    readonly caFile: string
    readonly certFile?: string
    readonly keyFile?: string
    readonly handshakeFirst?: boolean
  }
}

export interface ProbeTarget {
  readonly urls: readonly string[]
  readonly login: NatsLogin
}

interface ApiResponse {
  readonly error?: { readonly err_code: number; readonly description: string }
}

/** Waits until each server has all its routes. NATS does not forward around a missing route, so a response that needs it is lost. */
export async function untilFullMesh(servers: readonly MonitoredServer[]): Promise<void> {
  const expected = (servers.length - 1) * ROUTES_PER_PEER
  for (const server of servers) {
    const hasAllRoutes = async (): Promise<boolean> =>
      ((await server.get('/routez')) as { readonly num_routes: number }).num_routes === expected
    await until(`${server.name} has ${expected} routes`, hasAllRoutes, WAIT)
  }
}

/**
 * Waits until a stream can have a replica on every server. The meta leader reports "peer offline" between a peer's first route
 * and its next statistics. No monitoring endpoint shows that state, so this creates a stream and deletes it again.
 */
export async function untilPlacingStreams(
  servers: readonly MonitoredServer[],
  login?: NatsLogin,
): Promise<void> {
  const [first] = servers
  const varz = (await first!.get('/varz')) as Record<string, unknown>
  if (login === undefined && (varz['auth_required'] === true || varz['tls_required'] === true)) {
    throw new Error(
      'these NATS servers require a login or TLS: give NatsCluster.start the login option',
    )
  }
  const target = { urls: servers.map(({ url }) => url), login: login ?? {} }
  if (first!.location.send === undefined) return probeStreams(target)
  // This process has no route to the servers.
  const script = path.join(import.meta.dirname, 'nats-probe-main.js')
  const [program = '', ...args] = first!.location.commandFor([
    process.execPath,
    script,
    JSON.stringify(target),
  ])
  await promisify(execFile)(program, args)
}

/** The part of {@link untilPlacingStreams} that needs a route to the servers. */
export async function probeStreams({ urls, login }: ProbeTarget): Promise<void> {
  // Most tests that import this package never need the client.
  const { connect, credsAuthenticator } = await import('@nats-io/transport-node')
  const { credentialsFile, tls, ...options } = login
  // The CA of a test may be an intermediate one.
  const secured = tls === undefined ? {} : { tls: { ...tls, allowPartialTrustChain: true } }
  const authenticator =
    credentialsFile === undefined
      ? {}
      : { authenticator: credsAuthenticator(readFileSync(credentialsFile)) }
  const connection = await connect({ servers: [...urls], ...options, ...secured, ...authenticator })

  async function untilDone(action: 'CREATE' | 'DELETE', body: string): Promise<void> {
    let reason = ''
    const isDone = async (): Promise<boolean> => {
      const { error } = await connection
        .request(`$JS.API.STREAM.${action}.${PROBE}`, body, { timeout: REQUEST_MS })
        .then(
          (response) => response.json<ApiResponse>(),
          (failure: Error) => ({ error: { err_code: 0, description: failure.message } }),
        )
      reason = error?.description ?? ''
      return error === undefined || (action === 'DELETE' && error.err_code === NO_STREAM)
    }
    await until(`NATS confirms STREAM.${action}`, isDone, WAIT).catch((cause: Error) => {
      throw new Error(`${cause.message}: ${reason}`, { cause })
    })
  }

  try {
    const config = { name: PROBE, storage: 'memory', num_replicas: urls.length }
    await untilDone('CREATE', JSON.stringify(config))
    await untilDone('DELETE', '')
  } finally {
    await connection.close()
  }
}
