// What a URL and the environment say about connecting, read as libpq reads them.

import { userInfo } from 'node:os'
import type { ConnectionOptions } from 'node:tls'

import type * as Postgres from 'pg'

import { resolveParameters } from './parameters.ts'
import { planTls } from './tls.ts'
import { splitUrl } from './url.ts'

/** One way to connect. */
export interface Target {
  readonly host: string
  readonly port: number
  readonly usesTls: boolean
  /** Whether it is tried only after the same server has refused the previous target's choice of TLS. */
  readonly isFallback: boolean
}

export interface PostgresConfig {
  readonly targets: readonly Target[]
  readonly hasSeveralHosts: boolean
  readonly database: string
  /** Another database in which this URL's tables may be stored; see `UrlParts`. */
  readonly formerDatabase: string
  /** The other options of pg's client. */
  readonly client: Postgres.ClientConfig
  readonly connectTimeoutMs: number | undefined
  readonly tls: () => ConnectionOptions
  readonly needsChannelBinding: boolean
  /** The value of `require_auth`. */
  readonly requiredAuth: string | undefined
  /** Whether server connections are shared with other clients; undefined if the URL does not say. */
  readonly isPooled: boolean | undefined
  /** Whether the URL says that the pooler allows no transactions. */
  readonly isStatementMode: boolean
  readonly warnings: readonly string[]
}

const DEFAULT_PORT = '5432'

/** @throws {Error} for an invalid URL, or protection that cannot be given. The message has no password. */
export function parsePostgresUrl(url: string, env = process.env): PostgresConfig {
  const parts = splitUrl(url)
  const parameters = resolveParameters(parts.params, env)
  const { values } = parameters
  const tls = planTls(parameters, env['HOME'])
  const hosts = (values.get('host') ?? '').split(',').map((host) => host || 'localhost')
  const ports = (values.get('port') ?? '').split(',').map((port) => port || DEFAULT_PORT)
  if (!ports.every((port) => /^\d+$/.test(port) && Number(port) > 0 && Number(port) < 2 ** 16))
    throw new Error('invalid port; if the password contains "/" or "?", write %2F or %3F for it')
  if (values.has('requirepeer') && hosts.some(isSocket))
    throw new Error("requirepeer is not supported; restrict the permissions of the socket's folder")

  const targets = hosts.flatMap((host, i) => {
    const port = Number(ports[i] ?? ports[0])
    const attempts = isSocket(host) ? [false] : tls.attempts
    return attempts.map((usesTls, nth) => ({ host, port, usesTls, isFallback: nth > 0 }))
  })
  const user = values.get('user') ?? (env['USER'] || userInfo().username)
  const binding = values.get('channel_binding') ?? 'disable'
  const client = Object.entries({
    user,
    password: values.get('password'),
    options: values.get('options'),
    application_name: values.get('application_name') ?? values.get('fallback_application_name'),
    lock_timeout: values.get('lock_timeout'),
    sslnegotiation: values.get('sslnegotiation'),
    enableChannelBinding: binding !== 'disable',
  }).filter(([, value]) => value !== undefined)
  const poolMode = values.get('pgbouncer') === 'true' ? 'transaction' : values.get('pool_mode')
  const timeout = values.get('connect_timeout')
  return {
    targets,
    hasSeveralHosts: hosts.length > 1,
    database: values.get('dbname') ?? user,
    formerDatabase: parts.formerDatabase || env['PGDATABASE'] || user,
    client: Object.fromEntries(client),
    connectTimeoutMs: timeout === undefined ? undefined : Number(timeout) * 1_000,
    tls: tls.options,
    needsChannelBinding: binding === 'require',
    requiredAuth: values.get('require_auth'),
    isPooled: poolMode === undefined ? undefined : poolMode !== 'session',
    isStatementMode: values.get('pool_mode') === 'statement',
    warnings: [...parts.warnings, ...parameters.warnings, ...tls.warnings],
  }
}

function isSocket(host: string): boolean {
  return host.startsWith('/')
}
