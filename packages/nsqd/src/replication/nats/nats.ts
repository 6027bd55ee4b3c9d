import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SecureContextOptions } from 'node:tls'

import { hostPort, type Logger, StartupError } from '@tsq/daemon'
import type { Clock } from '@tsq/broker'
import { jetstreamManager, type StreamAPI } from '@nats-io/jetstream'
import {
  connect,
  credsAuthenticator,
  headers as createHeaders,
  type Msg,
  type NatsConnection,
  type NodeConnectionOptions,
} from '@nats-io/transport-node'
import { withTrust } from '@tsq/protocol/tls'

import type { ClusterTransport } from '../../cluster/transport.ts'
import type { NatsAnswer, NatsRequests } from './api.ts'
import { NatsBus } from './bus.ts'
import { CatalogBucket } from './catalog-bucket.ts'
import { JetStreamHomes } from './jetstream.ts'
import { Names } from './names.ts'
import {
  checkServer,
  checkSyncing,
  LEAST_PAYLOAD_BYTES,
  type NatsAddress,
  parseNatsAddress,
  readGreeting,
} from './nats-server.ts'
import { StreamPadding } from './padding.ts'
import { NatsPresence } from './presence.ts'
import { Reserve } from './reserve.ts'

/** The library passes on whatever Node's `tls.connect` takes. */
type NatsTls = NonNullable<NodeConnectionOptions['tls']>

const MAX_RECORD_BYTES = 1024 * 1024
/** Room for headers. */
const SPARE_BYTES = 1024

const CONNECT_MS = 2_000
const RETRY_MS = 500
const PING_MS = 3_000
const MAX_UNANSWERED_PINGS = 2
const UNKNOWN_SYNCING =
  'OK means that two of three NATS servers have a message, and that it is lost if both lose power at once. ' +
  'If they have sync_interval: always it is not; name them in --replicate-monitor to make sure'
/** A list of homes takes the servers 4 s when one of them has no leader. */
const REQUEST_MS = 6_000
const MANY_MS = 15_000

export interface NatsOptions {
  /** `nats://host:port`, or `tls://host:port`. */
  readonly servers: readonly string[]
  /** A file with NATS credentials; empty for none. */
  readonly credentials: string
  /** What `tls://` servers are verified with. */
  readonly tls: SecureContextOptions
  /** Monitoring addresses of the same servers, to make sure that they sync. */
  readonly monitor: readonly string[]
  /** `--cluster-name`; empty by default. */
  readonly clusterName?: string
  /** Under which NATS lists the connection. */
  readonly name: string
  readonly logger: Logger
  /** Gives up connecting. Once it is connected, only `close` ends that. */
  readonly signal?: AbortSignal
}

/**
 * Connects to the first NATS server that answers, and to the next one whenever that connection is lost, for ever.
 *
 * @throws {StartupError} when a server is reached that homes cannot be kept on.
 */
export async function connectHomes(options: NatsOptions): Promise<NatsHomes> {
  return NatsHomes.connect(options)
}

/** The homes on a NATS cluster, and the connection to one of its servers. */
export class NatsHomes implements NatsRequests, AsyncDisposable {
  readonly presence = new NatsPresence()
  readonly homes: JetStreamHomes
  readonly transport: ClusterTransport & { shards: JetStreamHomes; bus: NatsBus }
  readonly #options: NatsOptions
  readonly #servers: readonly NatsAddress[]
  readonly #closing = new AbortController()
  /** The place in the list of the server to try next. Nodes begin at different ones. */
  #next: number
  #connection: NatsConnection | undefined
  #streams: StreamAPI | undefined
  #server = ''
  #maxPayload = 0
  #isSynced: boolean | undefined
  #staying: Promise<void> = Promise.resolve()
  #isLeaving = false

  private constructor(options: NatsOptions) {
    this.#options = options
    this.homes = new JetStreamHomes(this, undefined, options.clusterName)
    this.#servers = options.servers.map((text) => {
      const address = parseNatsAddress(text)
      if (address !== undefined) return address
      throw new StartupError(`${JSON.stringify(text)} is no NATS server: write nats://host:4222`)
    })
    const names = new Names(options.clusterName ?? '')
    this.transport = {
      shards: this.homes.ofShards(),
      catalog: new CatalogBucket(this, names),
      bus: new NatsBus(names, this),
    }
    this.#next = Math.floor(Math.random() * this.#servers.length)
  }

  static async connect(options: NatsOptions): Promise<NatsHomes> {
    const nats = new NatsHomes(options)
    const { monitor, logger, signal } = options
    const giveUp = (): void => nats.#closing.abort()
    signal?.throwIfAborted()
    signal?.addEventListener('abort', giveUp)
    try {
      if (monitor.length === 0) logger.warn(`REPLICATION: ${UNKNOWN_SYNCING}`)
      nats.#isSynced = await checkSyncing(monitor, logger, options.tls)
      nats.#staying = nats.#stayConnected(await nats.#connect())
      return nats
    } finally {
      signal?.removeEventListener('abort', giveUp)
    }
  }

  /** The server that it is connected to, or was last. */
  get server(): string {
    return this.#server
  }

  get isConnected(): boolean {
    return this.#connection !== undefined
  }

  /** Whether each server syncs what it acknowledges; undefined where not all could be asked. */
  get isSynced(): boolean | undefined {
    return this.#isSynced
  }

  /** Why the last record was not taken, in the servers' words; empty if it was. */
  get error(): string {
    return this.homes.error
  }

  get maxRecordBytes(): number {
    return Math.min(this.#maxPayload, MAX_RECORD_BYTES) - SPARE_BYTES
  }

  get streams(): StreamAPI {
    this.#connected()
    return this.#streams!
  }

  enableReserve(clock: Clock): void {
    const padding = new StreamPadding(this, this.maxRecordBytes)
    this.homes.reserve = new Reserve(padding, clock, (level, text) =>
      this.#options.logger[level](`REPLICATION: ${text}`),
    )
  }

  async request(
    subject: string,
    body: Uint8Array | string,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Buffer> {
    const sent = createHeaders()
    for (const [name, value] of Object.entries(headers)) sent.set(name, value)
    const options = { timeout: REQUEST_MS, headers: sent }
    const { data } = await this.#connected().request(subject, body, options)
    return bufferOf(data)
  }

  async requestMany(subject: string, body: string): Promise<NatsAnswer[]> {
    const options = { strategy: 'sentinel', maxWait: MANY_MS } as const
    const answers: NatsAnswer[] = []
    for await (const message of await this.#connected().requestMany(subject, body, options)) {
      answers.push(answerOf(message))
    }
    if (answers.length === 0) throw new Error('NATS does not answer')
    return answers
  }

  /** Leaves this server for the next one that answers. */
  reconnect(): void {
    if (!this.#isLeaving) void this.#leave()
  }

  async #leave(): Promise<void> {
    this.#isLeaving = true
    const connection = this.#connection
    for (let tries = 0; tries < this.#servers.length; tries++) {
      // While NATS elects leaders one of the others may be dead or paused, and would cost seconds.
      if (await this.#isNextThere()) {
        // Works at once even where the server takes nothing any more; the library's own `reconnect` would wait for it.
        await connection?.close()
        break
      }
      this.#next = (this.#next + 1) % this.#servers.length
    }
    this.#isLeaving = false
  }

  async #isNextThere(): Promise<boolean> {
    try {
      await readGreeting(this.#servers[this.#next]!, this.#closing.signal)
      return true
    } catch {
      return false
    }
  }

  /** Disconnects for good. */
  async close(): Promise<void> {
    this.homes.reserve?.stop()
    this.#closing.abort()
    await this.#connection?.close()
    await this.#staying
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #connected(): NatsConnection {
    if (this.#connection === undefined) throw new Error('no NATS server is connected')
    return this.#connection
  }

  async #stayConnected(first: NatsConnection): Promise<void> {
    const { logger } = this.#options
    for (let connection = first; ;) {
      await connection.closed()
      this.#connection = undefined
      if (this.#closing.signal.aborted) return
      logger.warn(`REPLICATION: lost the connection to ${this.#server}`)
      try {
        connection = await this.#connect()
      } catch {
        return
      }
      logger.info(`REPLICATION: connected to ${this.#server}`)
      void this.#checkSyncingAgain()
    }
  }

  async #checkSyncingAgain(): Promise<void> {
    const { monitor, logger } = this.#options
    try {
      this.#isSynced = await checkSyncing(monitor, logger, this.#options.tls)
    } catch (error) {
      this.#isSynced = false
      logger.error(`REPLICATION: ${(error as Error).message}`)
    }
  }

  /** Tries one server after the other until one takes the connection. @throws when closed meanwhile. */
  async #connect(): Promise<NatsConnection> {
    const { logger } = this.#options
    const { signal } = this.#closing
    for (let tries = 1; ; tries++) {
      const address = this.#servers[this.#next]!
      this.#next = (this.#next + 1) % this.#servers.length
      try {
        return await this.#connectTo(address)
      } catch (error) {
        signal.throwIfAborted()
        const isFirst = this.#maxPayload === 0
        if (isFirst && error instanceof StartupError) throw error
        // Once a server is enough; the others come in turn again and again.
        if (tries <= this.#servers.length) {
          logger.warn(`REPLICATION: ${address.url} is not available`, { err: error })
        }
      }
      await sleep(RETRY_MS, undefined, { signal })
    }
  }

  async #connectTo(address: NatsAddress): Promise<NatsConnection> {
    const { signal } = this.#closing
    const greeting = await readGreeting(address, signal)
    checkServer(address, greeting, this.#maxPayload || LEAST_PAYLOAD_BYTES)
    const wantsTls = address.wantsTls || greeting.tls_required === true
    const connection = await connect({
      servers: hostPort(address.host, address.port),
      ...(await this.#credentials()),
      name: this.#options.name,
      tls: wantsTls ? tlsFor(address.host, this.#options.tls) : null,
      timeout: CONNECT_MS,
      pingInterval: PING_MS,
      maxPingOut: MAX_UNANSWERED_PINGS,
      reconnect: false,
      resolve: false,
      ignoreClusterUpdates: true,
      noAsyncTraces: true,
    })
    this.#streams = (
      await jetstreamManager(connection, { checkAPI: false, timeout: REQUEST_MS })
    ).streams
    if (signal.aborted) await connection.close()
    signal.throwIfAborted()
    void closeWhenSilent(connection)
    this.presence.attach(connection)
    this.transport.bus.attach(connection)
    this.#connection = connection
    this.#server = address.url
    this.#maxPayload ||= greeting.max_payload
    return connection
  }

  /** Reads the file at each connect, since credentials are replaced now and then. */
  async #credentials(): Promise<Pick<NodeConnectionOptions, 'authenticator'>> {
    const { credentials } = this.#options
    if (credentials === '') return {}
    try {
      return { authenticator: credsAuthenticator(await readFile(credentials)) }
    } catch (cause) {
      const reason = (cause as Error).message
      throw new StartupError(`failed to read --replicate-credentials - ${reason}`, { cause })
    }
  }
}

/** When pings stay unanswered, the library waits until all was sent before it hangs up. A server that is paused takes nothing. */
async function closeWhenSilent(connection: NatsConnection): Promise<void> {
  for await (const { type } of connection.status()) {
    if (type === 'staleConnection') void connection.close()
  }
}

/** Node verifies a certificate for `host` where there is no server name, and an IP address cannot be one. */
function tlsFor(host: string, tls: SecureContextOptions): NatsTls {
  return { ...withTrust(tls), host, servername: isIP(host) === 0 ? host : '' } as NatsTls
}

function answerOf({ headers, data }: Msg): NatsAnswer {
  return {
    status: headers?.code ?? 0,
    description: headers?.description ?? '',
    number: Number(headers?.get('Nats-Sequence')),
    bytes: bufferOf(data),
  }
}

function bufferOf(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.length)
}
