// All checks before nsqadmin listens. The texts are those of nsqadmin 1.3.0 where it has the same.

import { lookup } from 'node:dns/promises'
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { createSecureContext, type ConnectionOptions, type SecureContextOptions } from 'node:tls'

import { readNsqdSecret } from '@tsq/admin'
import {
  type ListenAddress,
  type Logger,
  maskSecrets,
  parseListenAddress,
  readTextFile,
  StartupError,
  TlsReloader,
  withoutKey,
} from '@tsq/daemon'

import { parseUser, type User } from './auth/users.ts'
import { Cidr } from './cidr.ts'
import type { NsqadminOptions } from './options.ts'

/** The start waits this long for DNS. A later failure is still logged. */
const RESOLVE_MS = 2_000

/** Settings derived from the options. */
export interface Settings {
  /** `''` or `/admin`: the start of every path. */
  readonly basePath: string
  /** For requests to nsqlookupd and nsqd. */
  readonly upstreamTls: ConnectionOptions
  /** For tails over TCP: the same if TLS was asked for, otherwise false. */
  readonly nsqdTls: ConnectionOptions | false
  /** For the listener; undefined for plain HTTP. */
  readonly serverTls: SecureContextOptions | undefined
  /** Sent to nsqds that ask for a secret; empty for none. */
  readonly nsqdSecret: string
  readonly configFrom: Cidr | undefined
  readonly graphite: URL | undefined
  readonly users: readonly User[]
}

/** @throws {StartupError} */
export async function prepare(options: NsqadminOptions, logger: Logger): Promise<Settings> {
  const upstreamTls = upstreamTlsOf(options)
  const serverTls = options.tlsCert === '' ? undefined : loadPair(options.tlsCert, options.tlsKey)
  await Promise.all([
    ...options.lookupdHttpAddresses.map((address) =>
      resolve('lookupd-http-address', withoutHttps(address), logger),
    ),
    ...options.nsqdHttpAddresses.map((address) =>
      resolve('nsqd-http-address', withoutHttps(address), logger),
    ),
  ])
  return {
    basePath: normalBasePath(options.basePath),
    upstreamTls,
    nsqdTls: needsUpstreamTls(options) ? upstreamTls : false,
    serverTls,
    nsqdSecret: readNsqdSecret(options.nsqdSecretFile),
    configFrom: cidrOf(options.allowConfigFromCidr),
    graphite: graphiteOf(options),
    users: usersOf(options.users),
  }
}

/** Keeps the certificates in `settings` up to date, until the result is closed. */
export function watchCertificates(
  options: NsqadminOptions,
  settings: Settings,
  logger: Logger,
): TlsReloader {
  const reloader = new TlsReloader(logger)
  const { tlsCert, tlsKey, httpClientTlsCert, httpClientTlsKey, httpClientTlsRootCaFile } = options
  reloader.watch(settings.serverTls, [tlsCert, tlsKey], () => loadPair(tlsCert, tlsKey))
  const upstreamFiles = [httpClientTlsCert, httpClientTlsKey, httpClientTlsRootCaFile]
  reloader.watch(settings.upstreamTls, upstreamFiles, () => upstreamTlsOf(options))
  return reloader
}

/** `adm/` becomes `/adm`, `/` becomes nothing. */
export function normalBasePath(text: string): string {
  const parts = text.split('/').filter((part) => part !== '')
  return parts.map((part) => `/${part}`).join('')
}

function upstreamTlsOf(options: NsqadminOptions): ConnectionOptions {
  const {
    httpClientTlsCert: cert,
    httpClientTlsKey: key,
    httpClientTlsRootCaFile: caFile,
  } = options
  return {
    rejectUnauthorized: !options.httpClientTlsInsecureSkipVerify,
    ...(cert === '' ? {} : loadPair(cert, key)),
    ...(caFile === '' ? {} : { ca: loadAuthorities(caFile) }),
  }
}

function needsUpstreamTls(options: NsqadminOptions): boolean {
  const { httpClientTlsCert, httpClientTlsRootCaFile, httpClientTlsInsecureSkipVerify } = options
  if (httpClientTlsCert !== '' || httpClientTlsRootCaFile !== '' || httpClientTlsInsecureSkipVerify)
    return true
  // A secret that goes over HTTPS must not go in plain text to the TCP port.
  const addresses = [...options.lookupdHttpAddresses, ...options.nsqdHttpAddresses]
  return options.nsqdSecretFile !== '' && addresses.some((one) => one.startsWith('https://'))
}

function loadPair(certFile: string, keyFile: string): SecureContextOptions {
  try {
    const pair = {
      cert: Buffer.from(readTextFile(certFile)),
      key: Buffer.from(readTextFile(keyFile)),
    }
    createSecureContext(pair)
    return pair
  } catch (cause) {
    const text = withoutKey(
      `failed to LoadX509KeyPair ${certFile}, ${keyFile} - ${reasonOf(cause)}`,
    )
    throw new StartupError(text, { cause })
  }
}

function loadAuthorities(file: string): Buffer {
  let bytes: Buffer
  try {
    bytes = Buffer.from(readTextFile(file))
  } catch (cause) {
    const text = `failed to read TLS root CA file ${file} - ${reasonOf(cause)}`
    throw new StartupError(text, { cause })
  }
  try {
    // OpenSSL accepts any text as a CA file, and then trusts no certificate.
    parseCertificate(bytes)
  } catch (cause) {
    throw new StartupError(`failed to AppendCertsFromPEM ${file}`, { cause })
  }
  return bytes
}

function parseCertificate(pem: Buffer): X509Certificate {
  return new X509Certificate(pem)
}

function withoutHttps(address: string): string {
  const bare = address.replace(/^https:\/\//, '')
  return bare === address || /:\d+$/.test(bare) ? bare : `${bare}:443`
}

/** Refuses a malformed address. A name that does not resolve gets only a warning, because its host may be down. */
async function resolve(flag: string, address: string, logger: Logger): Promise<void> {
  const fail = (reason: string, cause?: unknown): never => {
    throw new StartupError(`failed to resolve --${flag} (${maskSecrets(address)}) - ${reason}`, {
      cause,
    })
  }
  let parsed: ListenAddress
  try {
    parsed = parseListenAddress(address)
  } catch (error) {
    return fail(reasonOf(error), error)
  }
  if (parsed.kind !== 'tcp' || parsed.host === '' || parsed.port === 0)
    return fail('must be host:port')
  const { host } = parsed
  if (isIP(host) !== 0) return
  const resolved = lookup(host).catch((error: unknown) => {
    logger.warn(`failed to resolve --${flag} (${address}), will retry - ${reasonOf(error)}`)
  })
  await Promise.race([resolved, sleep(RESOLVE_MS, undefined, { ref: false })])
}

function cidrOf(text: string): Cidr | undefined {
  if (text === '') return undefined
  const cidr = Cidr.parse(text)
  if (cidr !== undefined) return cidr
  const reason = `invalid CIDR address: ${text}`
  throw new StartupError(`failed to parse --allow-config-from-cidr (${text}) - ${reason}`)
}

function graphiteOf({ graphiteUrl }: NsqadminOptions): URL | undefined {
  if (graphiteUrl === '') return undefined
  const url = URL.canParse(graphiteUrl) ? new URL(graphiteUrl) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol)) return url
  const reason = 'must be an http or https URL'
  throw new StartupError(`failed to parse --graphite-url (${maskSecrets(graphiteUrl)}) - ${reason}`)
}

function usersOf(entries: readonly string[]): User[] {
  const users = entries.map((entry, i) => {
    const user = parseUser(entry)
    if (typeof user !== 'string') return user
    throw new StartupError(`--user number ${i + 1} ${user}`)
  })
  const names = users.map(({ name }) => name)
  const twice = names.find((name, i) => names.indexOf(name) !== i)
  if (twice !== undefined) throw new StartupError(`--user names ${JSON.stringify(twice)} twice`)
  return users
}

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return ('code' in error ? REASONS[String(error.code)] : undefined) ?? error.message
}
