import { connect, isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect as connectTls, type SecureContextOptions } from 'node:tls'

import type { Clock } from '@tsq/broker'
import { backoffMs, type Logger, parseListenAddress } from '@tsq/daemon'
import { encodeIdentify, MAGIC_V1 } from '@tsq/protocol'
import { withTrust } from '@tsq/protocol/tls'

import { ResponseReader } from './response-reader.ts'
import type { Endpoint } from './endpoints.ts'
import { type LookupdInfo, readLookupdInfo } from './lookupd-info.ts'

const CONNECT_TIMEOUT_MS = 1_000
/** Generous, since nothing else waits for a response. */
const RESPONSE_TIMEOUT_MS = 5_000
const PING_INTERVAL_MS = 15_000
const MIN_RETRY_MS = 100
const BACKOFF = { firstMs: 500, maxMs: 15_000 }
/** Once an nsqlookupd listens again, every tsq node has registered with it within this time. */
export const MAX_RECONNECT_MS = BACKOFF.maxMs + 2 * CONNECT_TIMEOUT_MS
/** How many commands may be unanswered at a time. */
const MAX_UNANSWERED = 128
/** A peer this many commands behind is reconnected, and so gets the whole state instead. */
const MAX_BEHIND = 10_000

/** What a peer needs from its nsqd. */
export interface PeerHost {
  readonly clock: Clock
  readonly logger: Logger
  /** Undefined to connect without TLS. */
  readonly tls?: SecureContextOptions | undefined
  /** The body of IDENTIFY. */
  identity(): object
  /** The commands that register all topics and channels. */
  registrations(): string[]
}

/**
 * The connection to one nsqlookupd.
 *
 *   connecting ──► identifying ──► live ─┐
 *       ▲               │                │ an error, a timeout, too far behind
 *       └─── waiting ◄──┴────────────────┘
 *
 * The whole state is sent whenever it becomes live, so nothing has to be remembered while it is not.
 */
export class LookupdPeer {
  readonly address: string
  readonly #serverName: string
  /** What the peer reported about itself when it was last connected. */
  info: LookupdInfo | undefined
  readonly #firstAttempt = Promise.withResolvers<void>()
  /** Resolves when the first attempt to connect has succeeded or failed. */
  readonly firstAttempt = this.#firstAttempt.promise
  readonly #host: PeerHost
  readonly #logger: Logger
  readonly #random: () => number
  #socket: Socket | undefined
  #reader = new ResponseReader()
  #isLive = false
  #connectedMs = -Infinity
  #reconnectedMs = -Infinity
  #recoveredMs = -Infinity
  #isClosed = false
  #failures = 0
  #queue: string[] = []
  #queueHead = 0
  #queueLimit = 0
  #unanswered = 0
  #cancelTimeout: () => void = () => undefined
  #cancelPing: () => void = () => undefined
  #cancelRetry: () => void = () => undefined

  constructor(
    { address, serverName }: Endpoint,
    host: PeerHost,
    random: () => number = Math.random,
  ) {
    this.address = address
    this.#serverName = serverName
    this.#host = host
    this.#logger = host.logger.child({ lookupd: address })
    this.#random = random
  }

  get isLive(): boolean {
    return this.#isLive
  }

  /** The age of the current connection, or 0 while there is none. */
  get sinceConnectMs(): number {
    return this.#isLive ? this.#host.clock.now() - this.#connectedMs : 0
  }

  /** The time since a lost connection was replaced: 0 while there is none, and Infinity during the first. */
  get sinceReconnectMs(): number {
    return this.#isLive ? this.#host.clock.now() - this.#reconnectedMs : 0
  }

  /** Like {@link sinceReconnectMs}, but a first connection counts too if attempts have failed before it. */
  get sinceRecoveryMs(): number {
    return this.#isLive ? this.#host.clock.now() - this.#recoveredMs : 0
  }

  /** Connects, and reconnects whenever the connection is lost. */
  start(): void {
    if (this.#isClosed || this.#socket !== undefined) return
    const socket = this.#dial()
    if (socket === undefined) return
    this.#socket = socket
    this.#reader = new ResponseReader()
    this.#timeOutAfter(CONNECT_TIMEOUT_MS, 'connection timed out')
    // Ignores events of a connection that was already given up.
    const ifCurrent = (handle: () => void): void => {
      if (this.#socket === socket) handle()
    }
    const ready = this.#host.tls === undefined ? 'connect' : 'secureConnect'
    if (ready === 'secureConnect') {
      socket.on('connect', () =>
        ifCurrent(() => this.#timeOutAfter(RESPONSE_TIMEOUT_MS, 'TLS handshake timed out')),
      )
    }
    socket.on(ready, () => ifCurrent(() => this.#identify()))
    socket.on('data', (bytes: Buffer) => ifCurrent(() => this.#read(bytes)))
    socket.on('end', () => ifCurrent(() => this.#fail('connection closed by peer')))
    socket.on('error', (error) => ifCurrent(() => this.#fail(reasonOf(error))))
    socket.on('close', () => ifCurrent(() => this.#fail('the connection is closed')))
  }

  #dial(): Socket | undefined {
    const target = parseListenAddress(this.address)
    if (target.kind !== 'tcp') return undefined
    const { tls } = this.#host
    const to = { host: target.host, port: target.port, noDelay: true }
    if (tls === undefined) return connect(to)
    // The certificate is for the configured name, not for the IP address found for it.
    const name = this.#serverName
    return connectTls({
      ...to,
      ...withTrust(tls),
      ...(isIP(name) === 0 ? { servername: name } : {}),
      checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
    })
  }

  /** Sends a command if the peer is live. If not, it gets the whole state later. */
  announce(command: string): void {
    if (!this.#isLive) return
    if (this.#queue.length - this.#queueHead >= this.#queueLimit) {
      this.#fail('peer is too slow')
      return
    }
    this.#queue.push(command)
    this.#send()
  }

  close(): void {
    this.#isClosed = true
    this.#disconnect()
    this.#cancelRetry()
    this.#firstAttempt.resolve()
  }

  #identify(): void {
    this.#socket?.write(
      Buffer.concat([Buffer.from(MAGIC_V1), encodeIdentify(this.#host.identity())]),
    )
    this.#unanswered = 1
    this.#timeOutAfter(RESPONSE_TIMEOUT_MS, 'response timed out')
  }

  #read(bytes: Buffer): void {
    let responses: string[]
    try {
      responses = this.#reader.push(bytes)
    } catch (error) {
      this.#fail((error as Error).message)
      return
    }
    for (const response of responses) {
      if (this.#unanswered === 0) this.#fail('unsolicited response')
      else if (response.startsWith('E_'))
        this.#fail(`unexpected response ${response.slice(0, 200)}`)
      else if (this.#isLive) this.#onResponse()
      else this.#identified(response)
      if (this.#socket === undefined) return
    }
  }

  #identified(response: string): void {
    const info = readLookupdInfo(response)
    if (info === undefined) {
      this.#fail(`invalid IDENTIFY response ${JSON.stringify(response.slice(0, 200))}`)
      return
    }
    this.#connectedMs = this.#host.clock.now()
    if (this.info !== undefined) this.#reconnectedMs = this.#host.clock.now()
    if (this.#failures > 0) this.#recoveredMs = this.#host.clock.now()
    this.info = info
    if (info.broadcastAddress === '') {
      this.#logger.error('no broadcast address; skipping channel queries')
    }
    this.#isLive = true
    this.#unanswered = 0
    this.#cancelTimeout()
    this.#queue = this.#host.registrations()
    this.#queueHead = 0
    this.#queueLimit = this.#queue.length + MAX_BEHIND
    this.#logger.info(`connected, registering ${this.#queue.length} topics and channels`)
    this.#firstAttempt.resolve()
    this.#pingLater()
    this.#send()
  }

  #onResponse(): void {
    this.#unanswered -= 1
    this.#cancelTimeout()
    this.#send()
    // Failures are forgotten only once the peer has answered everything.
    if (this.#unanswered === 0) this.#failures = 0
    else this.#timeOutAfter(RESPONSE_TIMEOUT_MS, 'response timed out')
  }

  #send(): void {
    const room = MAX_UNANSWERED - this.#unanswered
    const next = this.#queue.slice(this.#queueHead, this.#queueHead + room)
    if (next.length === 0) return
    if (this.#unanswered === 0) this.#timeOutAfter(RESPONSE_TIMEOUT_MS, 'response timed out')
    this.#unanswered += next.length
    this.#queueHead += next.length
    if (this.#queueHead === this.#queue.length) {
      this.#queue = []
      this.#queueHead = 0
    }
    this.#socket?.write(`${next.join('\n')}\n`)
  }

  #pingLater(): void {
    this.#cancelPing = this.#host.clock.after(PING_INTERVAL_MS, () => {
      this.announce('PING')
      if (this.#isLive) this.#pingLater()
    })
  }

  #timeOutAfter(ms: number, reason: string): void {
    this.#cancelTimeout()
    this.#cancelTimeout = this.#host.clock.after(ms, () => this.#fail(reason))
  }

  #fail(reason: string): void {
    if (this.#isClosed || this.#socket === undefined) return
    this.#disconnect()
    const delayMs = retryDelayMs(this.#failures, this.#random)
    // Log an unreachable peer once, not every few seconds.
    const level = this.#failures === 0 ? 'error' : 'debug'
    this.#logger[level](`${reason}; retrying in ${Math.round(delayMs)} ms`, {
      about: 'discovery',
      lasts: () => !this.#isClosed && !this.#isLive,
    })
    this.#failures += 1
    this.#cancelRetry = this.#host.clock.after(delayMs, () => this.start())
    this.#firstAttempt.resolve()
  }

  #disconnect(): void {
    this.#isLive = false
    this.#queue = []
    this.#queueHead = 0
    this.#unanswered = 0
    this.#cancelTimeout()
    this.#cancelPing()
    this.#socket?.destroy()
    this.#socket = undefined
  }
}

/** OpenSSL's errors if the other side does not speak TLS. */
const NO_TLS = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG']

function reasonOf(error: NodeJS.ErrnoException): string {
  if (!NO_TLS.includes(error.code ?? '')) return error.message
  return `peer does not support TLS, which --lookupd-tls requires (${error.message.trim()})`
}

/** A random delay, up to a limit that doubles with every failure, and never 0. */
export function retryDelayMs(failures: number, random: () => number): number {
  const span = backoffMs(BACKOFF, failures)
  return MIN_RETRY_MS + random() * (span - MIN_RETRY_MS)
}
