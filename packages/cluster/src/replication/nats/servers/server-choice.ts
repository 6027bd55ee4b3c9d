// Which NATS server a node uses. This file loads no NATS library, so that the simulator runs it too.

import type { Clock, Logger } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

import { pause } from '../../retry.ts'
import { BEACON_MS, Beacons, FirstArrivals } from './beacons.ts'

/** A server that accepted a record within this time is not left for a stream that stalls. Each node writes one every 3 s. */
export const HEALTHY_MS = 4_000
/** Another server must be better at this many consecutive ticks, since connections notice one change at slightly different times. */
const BETTER_TICKS = 4
/** The delay between two attempts to connect to a server, while no other is in use and while one is. */
const RETRY_MS = { urgent: BEACON_MS, spare: 4 * BEACON_MS }

/** It must close by itself when nothing arrives any more. */
export interface ServerConnection {
  /** The server's own name. Its address may be a load balancer's. */
  readonly serverName: string
  /** Resolves to the reason, which is empty if {@link close} was called. */
  readonly closed: Promise<string>
  /** Delivers the beacons of all connections of all nodes, as far as they reach this server. */
  onBeacon(receive: (body: Buffer) => void): void
  sendBeacon(body: Uint8Array): void
  close(): void
}

export interface ServerChoiceContext<C extends ServerConnection> {
  /** The configured addresses, for display. */
  readonly urls: readonly string[]
  readonly clock: Pick<Clock, 'after' | 'now'>
  readonly logger: Pick<Logger, 'info' | 'warn'>
  readonly random: () => number
  /** Must end within a few seconds. @throws an error with the reason as its message. */
  connect(index: number): Promise<C>
  /** All further traffic must take this connection. */
  use(connection: C): void
  /** Called with the reason for each failed attempt to connect while no server is in use. */
  readonly onFailure?: ((reason: string) => void) | undefined
}

interface Open<C> {
  readonly server: Server<C>
  readonly connection: C
  readonly beacons: Beacons
}

interface Server<C> {
  readonly index: number
  readonly url: string
  open: Open<C> | undefined
  isConnecting: boolean
  triedMs: number
  loggedFailure: string | undefined
}

/**
 * Stays connected to every server, and uses the one that exchanges messages with the most others. If one route fails, all nodes thus
 * meet on the server that still has both of its own, and hear each other and every stream's leader there.
 */
export class ServerChoice<C extends ServerConnection> {
  /** The address in use, or the last one while disconnected. */
  url = ''
  /** Why no server is in use. */
  failure = ''
  readonly #context: ServerChoiceContext<C>
  readonly #servers: readonly Server<C>[]
  readonly #arrivals = new FirstArrivals()
  #used: Open<C> | undefined
  /** The search for a server starts after this one. Each node starts at a random one. */
  #lastIndex: number
  #betterTicks = 0
  #cancelTick: (() => void) | undefined
  #isClosed = false

  constructor(context: ServerChoiceContext<C>) {
    this.#context = context
    this.#servers = context.urls.map((url, index) => ({
      index,
      url,
      open: undefined,
      isConnecting: false,
      triedMs: -Infinity,
      loggedFailure: undefined,
    }))
    this.#lastIndex = Math.floor(context.random() * context.urls.length)
  }

  get connection(): C | undefined {
    return this.#used?.connection
  }

  /** Tries the servers in turn until one accepts the connection. @throws {StartupError} if one is unsuitable, or the abort reason. */
  async start(signal: AbortSignal): Promise<void> {
    for (;;) {
      const server = this.#inTurn[0]!
      try {
        await this.#connect(server)
        break
      } catch (error) {
        signal.throwIfAborted()
        if (error instanceof StartupError) throw error
        this.#failed(server, error as Error)
      }
      this.#lastIndex = server.index
      await pause(this.#context.clock, RETRY_MS.urgent, signal)
    }
    if (!this.#isClosed) this.#tick()
  }

  /**
   * Moves to the next server that is no worse. For faults that beacons do not show, such as a server that stalls only on JetStream's
   * requests. Behind a single address only a new connection can lead to another server.
   */
  leave(): void {
    const used = this.#used
    if (used === undefined) return
    const other = this.#bestOther
    if (other !== undefined && other.beacons.reach >= used.beacons.reach) this.#move(other)
    else if (this.#servers.length === 1) this.#replace(used)
  }

  /** Call when a connection's server announces its shutdown. */
  retire(connection: C): void {
    const used = this.#used
    if (connection !== used?.connection) return connection.close()
    this.#context.logger.info(`${this.url} is in lame duck mode: moving to another server`)
    const other = this.#bestOther
    if (other === undefined) this.leave()
    else this.#move(other)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTick?.()
    this.#used = undefined
    for (const { open } of this.#servers) open?.connection.close()
  }

  get #inTurn(): Server<C>[] {
    const next = this.#lastIndex + 1
    return [...this.#servers.slice(next), ...this.#servers.slice(0, next)]
  }

  get #bestOther(): Open<C> | undefined {
    let best: Open<C> | undefined
    for (const { open } of this.#inTurn) {
      if (open === undefined || open === this.#used) continue
      if (best === undefined || open.beacons.reach > best.beacons.reach) best = open
    }
    return best
  }

  #tick(): void {
    const { clock, logger } = this.#context
    this.#cancelTick = clock.after(BEACON_MS, () => this.#tick())
    for (const server of this.#servers) {
      if (server.open === undefined) this.#reconnect(server)
      else sendBeacon(server.open)
    }
    const [used, other] = [this.#used, this.#bestOther]
    const isBetter = used && other && other.beacons.reach > used.beacons.reach
    this.#betterTicks = isBetter ? this.#betterTicks + 1 : 0
    if (!isBetter || this.#betterTicks < BETTER_TICKS) return
    logger.warn(
      `${this.url} reaches ${used.beacons.reach} NATS servers, and ${other.server.url} reaches ${other.beacons.reach}`,
      { about: 'cluster' },
    )
    this.#move(other)
  }

  #reconnect(server: Server<C>): void {
    const retryMs = this.#used === undefined ? RETRY_MS.urgent : RETRY_MS.spare
    if (server.isConnecting || this.#context.clock.now() - server.triedMs < retryMs) return
    this.#connect(server).catch((error: unknown) => this.#failed(server, error as Error))
  }

  /** Keeps the connection unless a new one succeeds. */
  #replace({ server }: Open<C>): void {
    if (!server.isConnecting) this.#connect(server).catch(() => undefined)
  }

  async #connect(server: Server<C>): Promise<void> {
    const { clock, random } = this.#context
    server.isConnecting = true
    server.triedMs = clock.now()
    let connection: C
    try {
      connection = await this.#context.connect(server.index)
    } finally {
      server.isConnecting = false
    }
    if (this.#isClosed) return connection.close()
    const id = Math.floor(random() * 2 ** 52).toString(16)
    const beacons = new Beacons(id, connection.serverName, this.#arrivals)
    const open = { server, connection, beacons }
    server.open = open
    server.loggedFailure = undefined
    connection.onBeacon((body) => beacons.receive(body, clock.now()))
    sendBeacon(open)
    void connection.closed.then((reason) => this.#lost(open, reason))
    if (this.#used === undefined || this.#used.server === server) this.#move(open)
  }

  #failed(server: Server<C>, { message }: Error): void {
    if (this.#isClosed) return
    const failure = `${server.url} is not available: ${message}`
    if (server.loggedFailure !== failure) this.#context.logger.warn(failure, { about: 'cluster' })
    server.loggedFailure = failure
    if (this.#used !== undefined) return
    this.failure = failure
    this.#context.onFailure?.(failure)
  }

  #lost(open: Open<C>, reason: string): void {
    if (open.server.open === open) open.server.open = undefined
    if (open !== this.#used) return
    this.#used = undefined
    this.failure = `lost the connection to ${this.url}${reason === '' ? '' : `: ${reason}`}`
    this.#context.logger.warn(this.failure, { about: 'cluster' })
    const other = this.#bestOther
    if (other !== undefined) this.#move(other)
    else for (const server of this.#servers) this.#reconnect(server)
  }

  /** Closing the former connection fails its requests at once, and ends its subscriptions. */
  #move(to: Open<C>): void {
    const former = this.#used
    const isFirst = this.url === ''
    this.#used = to
    this.url = to.server.url
    this.#lastIndex = to.server.index
    this.#betterTicks = 0
    this.#context.use(to.connection)
    if (!isFirst) this.#context.logger.info(`connected to ${this.url}`)
    if (former === undefined) return
    if (former.server.open === former) former.server.open = undefined
    former.connection.close()
  }
}

function sendBeacon({ connection, beacons }: Open<ServerConnection>): void {
  const body = beacons.tick()
  if (body !== undefined) connection.sendBeacon(body)
}
