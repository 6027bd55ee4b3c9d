import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { Socket } from 'node:net'

import {
  formatListenAddress,
  isLoopback,
  KnownHosts,
  listen,
  parseListenAddress,
} from '@tsq/daemon'

import type { FeedId } from '../feed-id.ts'
import type { Cors } from '../http/cors.ts'
import { UNKNOWN_HOST } from '../http/errors.ts'
import type { Context } from '../http/route.ts'
import type { FeedChange } from '../timelines/updates.ts'
import { type Adapter, type Faye, loadFaye } from './faye.ts'
import { RealtimeMessageBuilder } from './message-builder.ts'
import { Sessions } from './sessions.ts'
import { Subscriptions } from './subscriptions.ts'

export interface RealtimeOptions {
  readonly address: string
  readonly maxClients: number
  readonly cors: Cors
  readonly allowedHosts: readonly string[]
}

const PATH = /^\/faye\/?(?:\?|$)/
/** How long a poll is held. A session ends after twice this time without one. */
const POLL_SECONDS = 25
const MAX_REQUEST_BYTES = 64 * 1_024
/** A connection with more unsent output, or without any traffic for this long, is closed. */
const MAX_UNSENT_BYTES = 1_024 * 1_024
const IDLE_MS = 3 * POLL_SECONDS * 1_000
const SWEEP_MS = 1_000
/** A client has a WebSocket or a poll, plus short requests. */
const CONNECTIONS_PER_CLIENT = 3
/** Changes of subscribed feeds that wait to be sent, and those that are rendered together. */
const MAX_PENDING = 50_000
const RENDER_BATCH_SIZE = 100

/** Sends the changes of feeds to their subscribers, using Faye's implementation of the Bayeux protocol. */
export class Realtime {
  readonly #context: Context
  readonly #adapter: Adapter
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  readonly #subscriptions: Subscriptions
  readonly #sessions: Sessions
  readonly #messages: RealtimeMessageBuilder
  readonly #pending: FeedChange[] = []
  #sweeping: NodeJS.Timeout | undefined
  /** Undefined if browsers may use any name. */
  #knownHosts: KnownHosts | undefined
  #isSending = false
  #address = ''

  /** @throws {ListenError} */
  static async start(context: Context, options: RealtimeOptions): Promise<Realtime> {
    const realtime = new Realtime(await loadFaye(), context, options)
    realtime.#address = formatListenAddress(await listen(realtime.#server, options.address))
    realtime.#knownHosts = knownHostsOf(options, realtime.#address, context.secrets.size > 0)
    realtime.#sweeping = setInterval(() => realtime.#dropSlowClients(), SWEEP_MS).unref()
    return realtime
  }

  private constructor(faye: Faye, context: Context, { maxClients, cors }: RealtimeOptions) {
    this.#context = context
    this.#adapter = new faye.NodeAdapter({
      mount: '/faye',
      timeout: POLL_SECONDS,
      ping: POLL_SECONDS,
      maxLength: MAX_REQUEST_BYTES,
    })
    this.#subscriptions = new Subscriptions(context.groups)
    this.#sessions = new Sessions(this.#adapter, this.#subscriptions, context.secrets, maxClients)
    this.#messages = new RealtimeMessageBuilder(context)
    const refusalFor = (request: IncomingMessage): Refusal | undefined =>
      this.#knownHosts?.errorFor(request) === undefined
        ? refusalOf(request, cors, context.secrets.size > 0)
        : REFUSALS.host
    this.#server = createServer(
      { headersTimeout: 10_000, requestTimeout: 30_000 },
      (request, response) => {
        const isStream = request.headers.accept?.includes('text/event-stream') === true
        const refusal = refusalFor(request) ?? (isStream ? REFUSALS.stream : undefined)
        if (refusal === undefined) this.#adapter.handle(request, response)
        else response.writeHead(refusal.status, { 'Content-Type': 'text/plain' }).end(refusal.text)
      },
    )
    this.#server.maxConnections = maxClients * CONNECTIONS_PER_CLIENT
    this.#server.setTimeout(IDLE_MS)
    this.#server.on('connection', (socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
    this.#server.on('upgrade', (request, socket, head) => {
      socket.on('error', () => socket.destroy())
      const refusal = refusalFor(request)
      if (refusal === undefined) this.#upgrade(request, socket as Socket, head)
      else
        socket.end(
          `HTTP/1.1 ${refusal.status} Refused\r\nConnection: close\r\n\r\n${refusal.text}`,
          () => socket.destroy(),
        )
    })
  }

  get address(): string {
    return this.#address
  }

  get clients(): number {
    return this.#sessions.size
  }

  hasSubscribers(feed: FeedId): boolean {
    return this.#subscriptions.has(feed)
  }

  /** Sends in the background, in order. */
  deliver(changes: readonly FeedChange[]): void {
    for (const change of changes) {
      if (!this.#subscriptions.has(change.feed)) continue
      if (this.#pending.length < MAX_PENDING) this.#pending.push(change)
      else this.#context.stats.realtimeDropped++
    }
    if (!this.#isSending) void this.#sendPending()
  }

  async close(): Promise<void> {
    clearInterval(this.#sweeping)
    this.#pending.length = 0
    this.#adapter.close()
    const closed = new Promise((resolve) => this.#server.close(resolve))
    for (const socket of this.#sockets) socket.destroy()
    await closed
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    try {
      this.#adapter.handleUpgrade(request, socket, head)
      // The kernel closes the connection if the peer has vanished and Faye's pings go unacknowledged.
      socket.setKeepAlive(true, IDLE_MS)
    } catch {
      // Faye throws for a malformed handshake.
      socket.destroy()
    }
  }

  async #sendPending(): Promise<void> {
    this.#isSending = true
    const { stats, logger } = this.#context
    while (this.#pending.length > 0) {
      const changes = this.#pending.splice(0, RENDER_BATCH_SIZE)
      try {
        const messages = await Promise.all(
          changes.map((change) => this.#messages.messageFor(change)),
        )
        for (const [at, { feed }] of changes.entries()) {
          for (const subscription of messages[at] === undefined
            ? []
            : this.#subscriptions.of(feed)) {
            this.#sessions.send(subscription, { ...messages[at], app_id: subscription.appId })
            stats.realtimeSent++
          }
        }
      } catch (error) {
        stats.realtimeDropped += changes.length
        logger.error(`REALTIME: dropped the changes of ${changes.length} feeds`, { err: error })
      }
    }
    this.#isSending = false
  }

  #dropSlowClients(): void {
    for (const socket of this.#sockets) {
      if (socket.writableLength <= MAX_UNSENT_BYTES) continue
      this.#context.logger.warn(
        `REALTIME: closing the connection of slow client ${socket.remoteAddress}`,
      )
      socket.destroy()
    }
  }
}

interface Refusal {
  readonly status: number
  readonly text: string
}

const REFUSALS = {
  host: { status: 403, text: UNKNOWN_HOST },
  origin: { status: 403, text: 'cross-origin request refused; see --cors-origin' },
  path: { status: 404, text: 'the realtime endpoint is /faye' },
  stream: { status: 405, text: 'EventSource is not supported; use a WebSocket or long polling' },
} as const satisfies Record<string, Refusal>

/** The names are checked where `HttpServer` checks them for the API. */
function knownHostsOf(
  { address, allowedHosts }: RealtimeOptions,
  bound: string,
  hasSecrets: boolean,
): KnownHosts | undefined {
  if (allowedHosts.length === 0 && (hasSecrets || !isLoopback(bound))) return undefined
  const written = parseListenAddress(address)
  return new KnownHosts([...allowedHosts, written.kind === 'tcp' ? written.host : ''])
}

/**
 * Browsers apply CORS neither to WebSockets nor to JSONP, which Faye's client uses for cross-origin handshakes. JSONP has
 * no `Origin`, and a page can suppress `Referer`; then only a token keeps other sites out.
 */
function refusalOf(
  { method, url = '', headers }: IncomingMessage,
  cors: Cors,
  hasSecrets: boolean,
): Refusal | undefined {
  if (!PATH.test(url)) return REFUSALS.path
  const page = headers.origin ?? headers.referer ?? ''
  const isJsonp = method === 'GET' && headers.upgrade === undefined
  if (page === '') return isJsonp && !hasSecrets ? REFUSALS.origin : undefined
  if (!URL.canParse(page)) return cors.allows(page) ? undefined : REFUSALS.origin
  const { protocol, host } = new URL(page)
  const isSameHost = host === (headers['x-forwarded-host'] ?? headers.host)
  return isSameHost || cors.allows(`${protocol}//${host}`) ? undefined : REFUSALS.origin
}
