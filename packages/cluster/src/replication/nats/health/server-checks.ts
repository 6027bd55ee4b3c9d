import type { Logger } from '@tsq/broker'
import type { Members, NatsServerSnapshot } from '@tsq/admin/stats'
import { StartupError } from '@tsq/daemon'

import { reasonOf } from '../api.ts'
import { type Greeting, isTooOld, type NatsAddress, OLDEST_NATS_SERVER } from '../nats-server.ts'
import { membersOf, type MetaCluster } from './members.ts'
import type { Monitored } from './monitor.ts'
import type { SyncRecord } from './sync-record.ts'

/** How long the greeting of a suitable server is reused. One that requires TLS logs an error for each greeting that is read. */
const GREETING_KEPT_MS = { plain: 30_000, tls: 3_600_000 }
/** NATS has one API worker for each unit of `GOMAXPROCS`, up to this many. */
const MAX_WORKERS = 16
/** On a slow disk a worker needs about 5 s to hand a stream over, so a longer queue may outlast the promised 30 s. */
const STREAMS_PER_WORKER = 4
const QUORUM = 2

export interface ServerChecksContext {
  readonly addresses: readonly NatsAddress[]
  readonly monitors: readonly URL[]
  /** `--replicate-domain` */
  readonly domain: string
  readonly logger: Logger
  readonly syncRecord?: Pick<SyncRecord, 'save' | 'revoke'> | undefined
  /** A monotonic clock. */
  now(): number
  readGreeting(address: NatsAddress): Promise<Greeting>
  readMonitor(url: URL): Promise<Monitored>
  readIsCurrent(url: URL): Promise<boolean>
  readMetaCluster(url: URL): Promise<MetaCluster | undefined>
}

type Dated<T> = T & { readonly atMs: number }

/** The version of every NATS server, and what the monitoring ports report. A server that does not respond counts as not checked. */
export class ServerChecks {
  readonly #context: ServerChecksContext
  readonly #greetings = new Map<NatsAddress, Dated<Greeting>>()
  readonly #monitored = new Map<URL, Dated<Monitored>>()
  readonly #errors = new Map<URL, string>()
  readonly #refreshing = new Set<URL>()
  #logged = new Set<string>()
  /** Why publishes are refused: a monitoring port says that its server does not sync. */
  refusal: string | undefined

  constructor(context: ServerChecksContext) {
    this.#context = context
  }

  /** Whether every monitored server syncs before it acknowledges; undefined if that could not be checked. */
  get isSynced(): boolean | undefined {
    if (this.#unsynced.length > 0) return false
    return this.#monitored.size > 0 && this.#errors.size === 0 ? true : undefined
  }

  /** Why monitoring ports could not be read. */
  get errors(): string[] {
    return Array.from(this.#errors, ([url, reason]) => `${url.origin}: ${reason}`)
  }

  get #unsynced(): string[] {
    return [...this.#monitored]
      .filter(([, { isSynced }]) => !isSynced)
      .map(
        ([url]) =>
          `the NATS server monitored at ${url.origin} does not sync before it acknowledges: set sync_interval: always in its jetstream block`,
      )
  }

  /** @throws {StartupError} if a server responds and does not sync. */
  async checkAtStartup(): Promise<void> {
    await Promise.all(this.#context.monitors.map((url) => this.#monitor(url)))
    if (this.refusal !== undefined) throw new StartupError(this.refusal)
    this.logChanges()
  }

  /**
   * Asks the servers now whether all that are running sync. A server that is down acknowledges nothing, and the polls
   * check it when it returns.
   *
   * @returns why that is not known yet; undefined if it is.
   * @throws {StartupError} if a server does not sync.
   */
  async verifySyncing(): Promise<string | undefined> {
    // A greeting proves that a server is running only if it is fresh.
    this.#greetings.clear()
    await this.poll()
    if (this.refusal !== undefined) throw new StartupError(this.refusal)
    const servers = this.snapshots([])
    const unchecked = servers.filter(({ synced }) => synced !== true).map(({ name }) => name)
    const checked = servers.length - unchecked.length
    const members = await this.members()
    // Only the leader knows which members are down.
    const running = members && members.count - (members.from_leader ? members.absent.length : 0)
    if (unchecked.length === 0 && members !== undefined && checked >= Math.max(running!, QUORUM)) {
      if (checked >= members.count) this.#context.syncRecord?.save()
      return undefined
    }
    const which = unchecked.length > 0 ? unchecked.join(', ') : 'every NATS server'
    const causes = this.#errors.size > 0 ? ` (${this.errors.join('; ')})` : ''
    return `cannot verify syncing on ${which}${causes}; check that --replicate-monitor names all servers, or vouch for them with --replicate-assume-synced`
  }

  async poll(): Promise<void> {
    const { addresses, monitors } = this.#context
    await Promise.all([
      ...addresses.map((address) => this.#greet(address)),
      ...monitors.map((url) => this.#monitor(url)),
    ])
  }

  /** The servers whose monitoring ports responded last time. */
  get monitored(): Monitored[] {
    return [...this.#monitored.values()]
  }

  /** Reads those ports again before the next poll. None waits for another. */
  refresh(onRead: () => void): void {
    for (const url of this.#monitored.keys()) {
      if (this.#refreshing.has(url)) continue
      this.#refreshing.add(url)
      void this.#monitor(url).finally(() => {
        this.#refreshing.delete(url)
        onRead()
      })
    }
  }

  /**
   * Asks the monitored servers now, and names those that do not confirm that they are current. A port that failed at the last
   * poll too is left out, since it is reported as not checked.
   */
  async unreadyServers(): Promise<string[]> {
    const names = this.#context.monitors.map(async (url) => {
      const name = this.#monitored.get(url)?.name
      const isCurrent = await this.#context.readIsCurrent(url).catch(() => name === undefined)
      return isCurrent ? [] : [name ?? url.host]
    })
    return (await Promise.all(names)).flat()
  }

  /** Asks the monitored servers now, and prefers the answer of their leader. Undefined if none responds. */
  async members(): Promise<Members | undefined> {
    const asked = Array.from(this.#monitored, async ([url, { name }]) => {
      const meta = await this.#context.readMetaCluster(url).catch(() => undefined)
      return meta === undefined ? [] : [membersOf(name, meta)]
    })
    const views = (await Promise.all(asked)).flat()
    return views.find((one) => one.from_leader) ?? views[0]
  }

  /** Call for a server that was unavailable, since it may return with another version. */
  forget(name: string): void {
    for (const [address, greeting] of this.#greetings) {
      if (greeting.server_name === name) this.#greetings.delete(address)
    }
  }

  async #greet(address: NatsAddress): Promise<void> {
    const context = this.#context
    const known = this.#greetings.get(address)
    const keptMs = GREETING_KEPT_MS[known?.tls_required === true ? 'tls' : 'plain']
    if (known !== undefined && !isTooOld(known.version) && context.now() - known.atMs < keptMs)
      return
    const greeting = await context.readGreeting(address).catch(() => undefined)
    if (typeof greeting?.version === 'string')
      this.#greetings.set(address, { ...greeting, atMs: context.now() })
    else this.#greetings.delete(address)
  }

  async #monitor(url: URL): Promise<void> {
    try {
      const monitored = await this.#context.readMonitor(url)
      this.#monitored.set(url, { ...monitored, atMs: this.#context.now() })
      this.#errors.delete(url)
    } catch (error) {
      this.#monitored.delete(url)
      this.#errors.set(url, reasonOf(error))
    }
    this.refusal = this.#unsynced[0]
    if (this.refusal !== undefined) this.#context.syncRecord?.revoke()
  }

  /**
   * Logs each problem once, until it has been resolved.
   *
   * @param streams the number of nodes and shards, all of whose streams one server may lead.
   */
  logChanges(streams = 0): void {
    const { logger } = this.#context
    const old = this.snapshots([])
      .filter((server) => server.required_version !== undefined)
      .map(
        ({ name, version }) =>
          `NATS server ${name} is version ${version}; replicated topics need ${OLDEST_NATS_SERVER} or later`,
      )
    const errors = [...this.#unsynced, ...old]
    const warnings = Array.from(
      this.#errors,
      ([url, reason]) => `${url.origin} does not report whether it syncs - ${reason}`,
    )
    for (const { name, maxProcs = MAX_WORKERS } of this.monitored) {
      if (maxProcs >= MAX_WORKERS || streams <= maxProcs * STREAMS_PER_WORKER) continue
      warnings.push(
        `NATS server ${name} can hand over only ${maxProcs} streams at a time, so a slow disk there could stop some for over 30 s; set GOMAXPROCS=${MAX_WORKERS} in its environment`,
      )
    }
    const before = this.#logged
    this.#logged = new Set([...errors, ...warnings])
    for (const line of errors)
      if (!before.has(line))
        logger.error(line, { about: 'nats_config', lasts: () => this.#logged.has(line) })
    for (const line of warnings)
      if (!before.has(line))
        logger.warn(line, { about: 'nats_config', lasts: () => this.#logged.has(line) })
  }

  /** @param holders the servers that have replicas. They are listed even if nothing else is known of them. */
  snapshots(holders: readonly string[]): NatsServerSnapshot[] {
    const { domain } = this.#context
    const servers = new Map<string, NatsServerSnapshot>(holders.map((name) => [name, { name }]))
    for (const [{ url }, greeting] of this.#greetings) {
      const name = greeting.server_name ?? url
      const isLeaf = domain !== '' && greeting.domain !== domain
      // A leaf node stores nothing, so only its version matters.
      if (!isLeaf || isTooOld(greeting.version)) servers.set(name, this.#versionOf(name, greeting))
    }
    for (const monitored of this.#monitored.values()) {
      const { name, isSynced, limitBytes = 0, usedBytes, certificateEndMs } = monitored
      servers.set(name, {
        ...this.#versionOf(name, monitored),
        synced: isSynced,
        ...(limitBytes > 0 &&
          usedBytes !== undefined && {
            storage_limit_bytes: limitBytes,
            storage_free_bytes: Math.max(limitBytes - usedBytes, 0),
          }),
        ...(certificateEndMs !== undefined && {
          certificate_expires_in_ms: certificateEndMs - Date.now(),
        }),
      })
    }
    return [...servers.values()].toSorted((a, b) => a.name.localeCompare(b.name))
  }

  #versionOf(name: string, { version, atMs }: Dated<{ version: string }>): NatsServerSnapshot {
    return {
      name,
      age_ms: Math.round(this.#context.now() - atMs),
      ...(version !== '' && { version }),
      ...(version !== '' && isTooOld(version) && { required_version: OLDEST_NATS_SERVER }),
    }
  }
}
