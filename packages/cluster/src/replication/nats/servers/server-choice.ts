// Which NATS server a node uses. This file loads no NATS library, so that the simulator runs it too.

import type { Clock, Logger } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

import { type Probation, shouldVacate, type Trust } from '../../../detection/trust.ts'
import {
  BARELY_BETTER_TICKS,
  BEACON_MS,
  BETTER_TICKS,
  RECONNECT_MS,
} from '../../../detection/times.ts'
import { pause } from '../../retry.ts'
import { Beacons, FirstArrivals } from './beacons.ts'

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
  /** The servers' records, by their names. */
  readonly trust: Trust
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
  /** Undefined until it has accepted a connection. */
  name: string | undefined
  open: Open<C> | undefined
  /** Whether its last connection or attempt to connect has failed. */
  isDown: boolean
  /** From the announcement of its shutdown until it works again. That absence is no failure. */
  isRestarting: boolean
  /** The servers whose routes to this one have stalled since their last return was recorded. */
  readonly stalledPeers: Set<string>
  isConnecting: boolean
  triedMs: number
  loggedFailure: string | undefined
}

/**
 * Stays connected to every server, and uses the one that exchanges messages with the most others. If one route fails, all nodes thus
 * meet on the server that still has both of its own, and hear each other and every stream's leader there. Among equals, it
 * prefers the server that has failed least.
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
      name: undefined,
      open: undefined,
      isDown: false,
      isRestarting: false,
      stalledPeers: new Set<string>(),
      isConnecting: false,
      triedMs: -Infinity,
      loggedFailure: undefined,
    }))
    this.#lastIndex = Math.floor(context.random() * context.urls.length)
  }

  get connection(): C | undefined {
    return this.#used?.connection
  }

  /** All that are open, including the one in use. */
  get connections(): C[] {
    return this.#servers.flatMap(({ open }) => open?.connection ?? [])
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
   *
   * @param leader the NATS leader of the stream that stalls. If that is failing, no other way to it is better.
   */
  leave(leader?: string): void {
    const used = this.#used
    if (used === undefined) return
    const server = this.#servers.find(({ name }) => name === leader && name !== used.server.name)
    const healthyMs = (server && this.#probationOf(server)?.healthyMs) ?? Infinity
    if (healthyMs < RECONNECT_MS) return
    const other = this.#bestOther
    const isNoWorse = other !== undefined && other.beacons.reach >= used.beacons.reach
    if (isNoWorse && other.server !== this.#avoided) this.#move(other)
    else if (this.#servers.length === 1) this.#replace(used)
  }

  /** Call when a connection's server announces its shutdown. */
  retire(connection: C): void {
    const used = this.#used
    for (const server of this.#servers)
      server.isRestarting ||= server.open?.connection === connection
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

  #probationOf({ name }: Server<C>): Probation | undefined {
    const { trust, clock } = this.#context
    return name === undefined ? undefined : trust.probationOf(name, clock.now())
  }

  /** The server that keeps failing while the others do not, if there is one. */
  get #avoided(): Server<C> | undefined {
    const unsteady = this.#context.trust.findUnsteady(this.#context.clock.now())
    if (unsteady !== undefined) return this.#servers.find(({ name }) => name === unsteady)
    const probations = this.#servers.map((server) => this.#probationOf(server))
    return this.#servers.find((_, i) => shouldVacate(probations[i], probations.toSpliced(i, 1)))
  }

  get #bestOther(): Open<C> | undefined {
    const avoided = this.#avoided
    const failures = ({ server }: Open<C>): number => this.#probationOf(server)?.failures ?? 0
    const others = this.#inTurn.flatMap(({ open }) => (open && open !== this.#used ? open : []))
    return others.toSorted(
      (a, b) =>
        +a.beacons.isSilent - +b.beacons.isSilent ||
        b.beacons.reachWithout(avoided?.name) - a.beacons.reachWithout(avoided?.name) ||
        +(a.server === avoided) - +(b.server === avoided) ||
        b.beacons.reach - a.beacons.reach ||
        failures(a) - failures(b),
    )[0]
  }

  #tick(): void {
    this.#cancelTick = this.#context.clock.after(BEACON_MS, () => this.#tick())
    for (const server of this.#servers) {
      if (server.open === undefined) this.#reconnect(server)
      else sendBeacon(server.open)
    }
    this.#recordFailure()
    this.#moveIfBetter()
  }

  #recordFailure(): void {
    const { clock, trust } = this.#context
    const failing = this.#servers.filter((server) => this.#isFailing(server))
    for (const server of this.#servers) {
      if (server.open !== undefined && !failing.includes(server)) server.isRestarting = false
    }
    // Unless the others work, the fault is more likely on this node's side.
    if (failing.length !== 1 || this.#servers.length === 1) return
    const { name, isRestarting } = failing[0]!
    if (!isRestarting) trust.failed(name!, clock.now())
  }

  /** Each end of a route that stalls sees the other one return. So a return counts once all of a server's routes have stalled. */
  #recordReturn(name: string, observer: Server<C>): void {
    observer.stalledPeers.add(name)
    const others = this.#servers.filter((other) => other.name !== name)
    const hasStalled = ({ stalledPeers, open }: Server<C>): boolean =>
      stalledPeers.has(name) || open?.beacons.misses(name) === true
    if (others.length < 2 || !others.every(hasStalled)) return
    for (const { stalledPeers } of others) stalledPeers.delete(name)
    this.#context.trust.returned(name, this.#context.clock.now())
  }

  #isFailing(server: Server<C>): boolean {
    const { name, open, isDown } = server
    if (name === undefined) return false
    // On the connection in use, beacons may merely be waiting behind large records.
    if (isDown || (open !== this.#used && open?.beacons.isSilent === true)) return true
    const others = this.#servers.flatMap((other) => (other.name === name ? [] : (other.open ?? [])))
    const lostRoutes = others.filter(({ beacons }) => beacons.misses(name)).length
    if (others.length < 2 || lostRoutes === 0) return false
    // Under packet loss all its routes stall, but seldom at the same time.
    const { trust, clock } = this.#context
    return lostRoutes === others.length || trust.stallsMost(name, clock.now())
  }

  #moveIfBetter(): void {
    const [used, other] = [this.#used, this.#bestOther]
    const advantage = used && other && this.#advantageOf(other, used)
    this.#betterTicks = advantage === undefined ? 0 : this.#betterTicks + 1
    if (advantage === undefined || this.#betterTicks < advantage.ticks) return
    this.#context.logger.warn(`${this.url} ${advantage.reason}`, { about: 'cluster' })
    this.#move(other!)
  }

  /** Why another server is better than the one in use, if it is, and for how long it must stay so. */
  #advantageOf(other: Open<C>, used: Open<C>): { reason: string; ticks: number } | undefined {
    const gain = other.beacons.reach - used.beacons.reach
    const avoided = this.#avoided
    const steadyGain =
      other.beacons.reachWithout(avoided?.name) - used.beacons.reachWithout(avoided?.name)
    if (other.beacons.isSilent || steadyGain < 0) return undefined
    if (used.server === avoided) return { reason: 'keeps failing', ticks: BETTER_TICKS }
    if (gain <= 0) return undefined
    return {
      reason: `reaches ${used.beacons.reach} NATS servers, and ${other.server.url} reaches ${other.beacons.reach}`,
      ticks: steadyGain > 0 && !other.beacons.hasDelays ? BETTER_TICKS : BARELY_BETTER_TICKS,
    }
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
    server.name = connection.serverName
    server.isDown = false
    server.loggedFailure = undefined
    beacons.onReturn = (name) => this.#recordReturn(name, server)
    connection.onBeacon((body) => beacons.receive(body, clock.now()))
    sendBeacon(open)
    void connection.closed.then((reason) => this.#lost(open, reason))
    if (this.#used === undefined || this.#used.server === server) this.#move(open)
  }

  #failed(server: Server<C>, { message }: Error): void {
    if (this.#isClosed) return
    server.isDown = true
    const failure = `${server.url} is not available: ${message}`
    if (server.loggedFailure !== failure) this.#context.logger.warn(failure, { about: 'cluster' })
    server.loggedFailure = failure
    if (this.#used !== undefined) return
    this.failure = failure
    this.#context.onFailure?.(failure)
  }

  #lost(open: Open<C>, reason: string): void {
    if (open.server.open === open) {
      open.server.open = undefined
      open.server.isDown = true
    }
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
