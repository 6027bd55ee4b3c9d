import { lookup } from 'node:dns/promises'
import { ADDRCONFIG } from 'node:dns'
import { isIP, isIPv4 } from 'node:net'

import type { Clock } from '@tsq/broker'
import { hostPort, type Logger, parseListenAddress } from '@tsq/daemon'

const REFRESH_MS = 30_000
const RETRY_MS = 5_000
/** A name with more records than this is refused. */
const MAX_RECORDS = 64

/** Finds the IP addresses behind a name. */
export type Resolve = (host: string) => Promise<readonly string[]>

/** Asks the operating system. IPv6 addresses are included only if this machine has one itself. */
export const systemResolve: Resolve = async (host) => {
  const records = await lookup(host, { all: true, hints: ADDRCONFIG })
  return records.map(({ address }) => address)
}

/** One nsqlookupd to connect to. */
export interface Endpoint {
  /** `host:port` to connect to, also used in the log. */
  readonly address: string
  /** The configured host, which its certificate must match. */
  readonly serverName: string
}

export interface EndpointsOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly resolve: Resolve
  /** Called with all endpoints whenever they change. */
  onChange(endpoints: readonly Endpoint[]): void
}

/**
 * Finds the nsqlookupds behind the configured addresses. A name stands for one nsqlookupd per DNS record. It is looked up regularly,
 * so that nsqlookupds can be added and removed. If a lookup fails, the known records are kept.
 */
export class Endpoints {
  readonly #options: EndpointsOptions
  #addresses: readonly string[] = []
  /** The IP addresses last found for each name. */
  readonly #records = new Map<string, readonly string[]>()
  /** Names whose last lookup failed. */
  readonly #failing = new Set<string>()
  #cancelTimer: () => void = () => undefined
  #round = 0
  #isStarted = false
  #resolved: Promise<void> = Promise.resolve()

  constructor(options: EndpointsOptions) {
    this.#options = options
  }

  /** Resolves when every current name has been looked up once, successfully or not. */
  get resolved(): Promise<void> {
    return this.#resolved
  }

  get addresses(): readonly string[] {
    return this.#addresses
  }

  /** Each is `host:port`. */
  set addresses(addresses: readonly string[]) {
    this.#addresses = addresses
    const names = this.#names()
    for (const name of this.#records.keys()) if (!names.includes(name)) this.#records.delete(name)
    for (const name of this.#failing) if (!names.includes(name)) this.#failing.delete(name)
    this.#options.onChange(this.#endpoints())
    if (this.#isStarted) this.#resolved = this.#refresh()
  }

  start(): void {
    this.#isStarted = true
    this.#resolved = this.#refresh()
  }

  close(): void {
    this.#isStarted = false
    this.#round += 1
    this.#cancelTimer()
  }

  /** The configured hosts that are names, not IP addresses. */
  #names(): string[] {
    return [...new Set(this.#addresses.map((address) => hostOf(address)).filter(isName))]
  }

  #endpoints(): Endpoint[] {
    const endpoints = this.#addresses.flatMap((address): Endpoint[] => {
      const serverName = hostOf(address)
      if (!isName(serverName)) return [{ address, serverName }]
      const port = portOf(address)
      const records = this.#records.get(serverName) ?? []
      return records.map((ip) => ({ address: hostPort(ip, port), serverName }))
    })
    // Two names may share a record.
    return [...new Map(endpoints.map((endpoint) => [endpoint.address, endpoint])).values()]
  }

  async #refresh(): Promise<void> {
    this.#cancelTimer()
    this.#round += 1
    const round = this.#round
    const names = this.#names()
    if (names.length === 0) return
    await Promise.all(names.map((name) => this.#lookUp(name, round)))
    // Closed, or given other addresses in the meantime.
    if (round !== this.#round) return
    const delayMs = names.some((name) => this.#failing.has(name)) ? RETRY_MS : REFRESH_MS
    this.#cancelTimer = this.#options.clock.after(delayMs, () => void this.#refresh())
  }

  async #lookUp(name: string, round: number): Promise<void> {
    const { logger, resolve } = this.#options
    try {
      const records = oneFamily(await resolve(name))
        .slice(0, MAX_RECORDS)
        .toSorted()
      if (records.length === 0) throw new Error('no DNS records')
      if (round !== this.#round) return
      this.#failing.delete(name)
      if (records.join() === this.#records.get(name)?.join()) return
      logger.info(`LOOKUPD(${name}): resolved to ${records.join(' ')}`)
      this.#records.set(name, records)
      this.#options.onChange(this.#endpoints())
    } catch (error) {
      if (round !== this.#round) return
      // Log an unknown name once, not every few seconds.
      const level = this.#failing.has(name) ? 'debug' : 'error'
      this.#failing.add(name)
      const known = this.#records.has(name) ? '; keeping the known addresses' : ''
      logger[level](`LOOKUPD(${name}): DNS lookup failed - ${(error as Error).message}${known}`, {
        about: 'discovery',
        lasts: () => this.#failing.has(name),
      })
    }
  }
}

/** Returns only the IPv4 addresses if there are any, so that a machine with both A and AAAA records is not counted twice. */
function oneFamily(ips: readonly string[]): readonly string[] {
  const ipv4 = ips.filter((ip) => isIPv4(ip))
  return ipv4.length > 0 ? ipv4 : ips
}

/** `localhost` is not looked up: it is one machine, even with an IPv4 and an IPv6 address. */
function isName(host: string): boolean {
  return isIP(host) === 0 && host !== 'localhost'
}

function hostOf(address: string): string {
  const parsed = parseListenAddress(address)
  return parsed.kind === 'tcp' ? parsed.host : ''
}

function portOf(address: string): number {
  const parsed = parseListenAddress(address)
  return parsed.kind === 'tcp' ? parsed.port : 0
}
