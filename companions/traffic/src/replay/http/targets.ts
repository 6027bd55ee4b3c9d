// The servers that an HTTP replay sends to, and the guard that keeps it from the recorded one.

import { once } from 'node:events'
import { connect, isIP } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'

import { CappedMap } from '@tsq/daemon'

import { type Exchange, hostOf } from '../../http/exchange.ts'
import { externalAddresses, isOwnHost } from '../../record/this-machine.ts'
import { splitAddress } from '../../tcp/address.ts'
import type { Endpoint } from '../../tcp/stream.ts'
import { resolveHost } from '../target/guard.ts'
import { parseTarget, type Target } from '../target/targets.ts'

export const CONNECT_TIMEOUT_MS = 10_000
const DEFAULT_PORTS: ReadonlySet<number> = new Set([80, 443])
/** The cache is cleared at this size. */
const MAX_VERDICTS = 10_000

/** Its `address` is the origin, followed by the prefix. */
export interface HttpTarget extends Target, Endpoint {
  readonly origin: string
  /** Precedes each path. Empty, or with a slash only at its start. */
  readonly prefix: string
}

export function isUrl(address: string): boolean {
  return /^https?:\/\//i.test(address)
}

export function urlProblem(address: string): string | undefined {
  if (!URL.canParse(address)) return `${address} is not a valid URL`
  const { username, password, search, hash } = new URL(address)
  if (username + password !== '')
    return "must not have credentials; use --set-header='Authorization: …'"
  return search + hash === '' ? undefined : `${address} must not have a query`
}

/** @param text a valid `--to`. A host:port means plain HTTP. */
export function parseHttpTarget(text: string): HttpTarget {
  const { address, from } = parseTarget(text)
  const url = new URL(isUrl(address) ? address : `http://${address}`)
  const { origin, hostname, protocol } = url
  const prefix = url.pathname.replace(/\/+$/, '')
  const port = Number(url.port || (protocol === 'https:' ? 443 : 80))
  const host = hostname.replace(/^\[|\]$/g, '')
  return { address: origin + prefix, from, origin, prefix, host, port }
}

/**
 * @param tls also checks the certificate of an https target
 * @throws {Error} unless the target accepts a connection. No request is sent.
 */
export async function reachHttp(
  { address, host, port }: HttpTarget,
  tls?: ConnectionOptions,
): Promise<void> {
  const isTls = tls !== undefined && address.startsWith('https:')
  const socket = isTls
    ? connectTls({ ...tls, host, port, servername: isIP(host) === 0 ? host : '' })
    : connect({ host, port })
  try {
    await once(socket, isTls ? 'secureConnect' : 'connect', {
      signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS),
    })
  } catch (caught) {
    const error = caught as NodeJS.ErrnoException
    const reason = error.name === 'AbortError' ? 'timed out' : reasonOf(error)
    const advice = tlsAdviceFor(error)
    throw new Error(`cannot connect to ${address}: ${reason}${advice ? `; ${advice}` : ''}`, {
      cause: caught,
    })
  } finally {
    socket.destroy()
  }
}

/** Returns undefined unless TLS has failed. */
export function tlsAdviceFor({ code = '' }: NodeJS.ErrnoException): string | undefined {
  if (/SSL/.test(code)) return 'does it speak TLS?'
  return /CERT|TLS|SIGNATURE/.test(code)
    ? 'for a private CA, add --tls-root-ca-file=FILE'
    : undefined
}

/** OpenSSL's `reason` is its message without the source location. An AggregateError has only a code. */
export function reasonOf({
  reason,
  message,
  code,
}: NodeJS.ErrnoException & { reason?: string }): string {
  return reason ?? (message || String(code))
}

interface Resolved extends HttpTarget {
  /** Its name and IP addresses. */
  readonly hosts: readonly string[]
}

/**
 * Recognises a target as the recorded server by its address, or by the name in a request's Host header. Only the targets'
 * names are resolved, because anyone can put a name into a request.
 */
export class HttpGuard {
  readonly #targets: readonly Resolved[]
  readonly #ownAddresses: readonly string[]
  readonly #verdicts = new CappedMap<string, string>(MAX_VERDICTS)

  private constructor(targets: readonly Resolved[], ownAddresses: readonly string[]) {
    this.#targets = targets
    this.#ownAddresses = ownAddresses
  }

  static async of(
    targets: readonly HttpTarget[],
    { resolve = resolveHost, ownAddresses = externalAddresses() } = {},
  ): Promise<HttpGuard> {
    const resolved = targets.map(async (target) => ({
      ...target,
      hosts: [target.host, ...(await resolve(target.host))],
    }))
    return new HttpGuard(await Promise.all(resolved), ownAddresses)
  }

  /** Returns the target that this exchange was recorded at; empty if there is none. */
  sourceOf(exchange: Exchange): string {
    const { server, aliases, hosts } = exchange.connection
    const named = hostOf(exchange.request)
    const key = `${server} ${named} ${aliases.join()} ${hosts.join()}`
    let verdict = this.#verdicts.get(key)
    if (verdict !== undefined) return verdict
    const endpoints = [server, ...aliases].flatMap((address) => splitAddress(address) ?? [])
    const isSource = (target: Resolved): boolean =>
      this.#isNamed(target, named.toLowerCase()) ||
      endpoints.some(({ host, port }) => port === target.port && this.#isAt(target, host, hosts))
    verdict = this.#targets.find(isSource)?.address ?? ''
    this.#verdicts.set(key, verdict)
    return verdict
  }

  /** Behind a load balancer, the name is all that the recorded server and its public address have in common. */
  #isNamed(target: Resolved, named: string): boolean {
    const { host, port } = splitAddress(named) ?? { host: named.replace(/^\[|\]$/g, ''), port: 80 }
    const isSamePort =
      port === target.port || (DEFAULT_PORTS.has(port) && DEFAULT_PORTS.has(target.port))
    return isSamePort && target.hosts.includes(host)
  }

  /** All addresses of this machine count as one. @param others further addresses of the host's machine */
  #isAt({ hosts }: Resolved, host: string, others: readonly string[]): boolean {
    if (hosts.some((one) => one === host.toLowerCase() || others.includes(one))) return true
    const isHere = (one: string): boolean => isOwnHost(one, this.#ownAddresses)
    return isHere(host) && hosts.some(isHere)
  }
}
