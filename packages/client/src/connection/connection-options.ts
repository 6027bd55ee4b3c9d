import { hostname } from 'node:os'
import type { ConnectionOptions as TlsOptions } from 'node:tls'
import { isObject, VERSION } from '@tsq/protocol'
import { silentLogger, type Logger } from '../logger.ts'
import { flag, integer, text, custom, type GivenOptions, type OptionsOf } from '../options.ts'

/** The default of nsqd's `--max-msg-size`. */
export const DEFAULT_MAX_MESSAGE_BYTES = 1_048_576

/** The options of every connection to an nsqd. */
export const connectionOptions = {
  /**
   * Longest wait for the TCP connection to one IP address. Resolving a name may take another 20 s.
   */
  connectTimeoutMs: integer({ default: 1_000, min: 1, max: 600_000 }),
  /** Longest wait for IDENTIFY, TLS, compression and AUTH together. */
  handshakeTimeoutMs: integer({ default: 5_000, min: 1, max: 600_000 }),
  /** Close a connection that was silent for this long; nsqd sends heartbeats well before that. */
  readTimeoutMs: integer({ default: 60_000, min: 100, max: 300_000 }),
  /** Close a connection on which written bytes made no progress for this long. */
  writeTimeoutMs: integer({ default: 5_000, min: 100, max: 300_000 }),
  /** Local IP address to connect from. */
  localAddress: text({ default: '' }),
  /** Name shown in nsqadmin; the short host name by default. */
  clientId: text({ default: '' }),
  /** Host name shown in nsqadmin; the real one by default. */
  hostname: text({ default: '' }),
  /** Client name and version, sent to nsqd in IDENTIFY. */
  userAgent: text({ default: `tsq-client/${VERSION}` }),
  /** How often nsqd sends a heartbeat; -1 disables heartbeats (producers only). */
  heartbeatIntervalMs: integer({ default: 30_000, min: 1, or: -1 }),
  /** Percentage of messages to receive; nsqd drops the rest. 0 for all. */
  sampleRate: integer({ default: 0, min: 0, max: 99 }),
  /** Request TLS. An object is passed to tls.connect (ca, key, cert, servername …). */
  tls: custom<boolean | TlsOptions>({
    default: false,
    is: (given) => typeof given === 'boolean' || isObject(given),
    kind: 'a boolean or an object',
  }),
  /**
   * Fail if TLS was requested and nsqd does not enable it, instead of continuing without
   * encryption. `authSecret` is never sent over such a connection.
   */
  requireTls: flag({ default: true }),
  /** Request deflate compression. */
  deflate: flag({ default: false }),
  /** Deflate level, from 1 (fastest) to 9 (smallest). */
  deflateLevel: integer({ default: 6, min: 1, max: 9 }),
  /**
   * Request snappy compression. Uses the `snappy` package if it is installed, otherwise a
   * JavaScript codec.
   */
  snappy: flag({ default: false }),
  /** Fail if compression was requested and nsqd does not enable it. */
  requireCompression: flag({ default: false }),
  /** How many bytes nsqd may buffer before it sends messages; -1 for no buffer. */
  outputBufferSize: integer({ default: 16_384, min: 64, or: -1 }),
  /** How long nsqd may buffer messages before it sends them; -1 for no limit. */
  outputBufferTimeoutMs: integer({ default: 250, min: 1, or: -1 }),
  /** How long nsqd waits for a message to be finished or requeued; 0 for nsqd's default. */
  msgTimeoutMs: integer({ default: 0, min: 0 }),
  /** Largest body to send; should equal nsqd's --max-msg-size. */
  maxMessageBytes: integer({ default: DEFAULT_MAX_MESSAGE_BYTES, min: 1, max: 0x7fff_0000 }),
  /** Largest frame to accept from nsqd; a larger one closes the connection. */
  maxFrameBytes: integer({ default: 67_108_864, min: 1_024, max: 0x7fff_0000 }),
  /** Secret for AUTH, sent if nsqd requires it. */
  authSecret: text({ default: '' }),
  /** Region of this client. */
  topologyRegion: text({ default: '' }),
  /** Zone of this client. */
  topologyZone: text({ default: '' }),
  /** Upper bound of the random wait before the first reconnect; doubles with each failure. */
  reconnectMinMs: integer({ default: 250, min: 1, max: 3_600_000 }),
  /** The longest wait before a reconnect, at which `reconnectMinMs` stops doubling. */
  reconnectMaxMs: integer({ default: 30_000, min: 1, max: 3_600_000 }),
  /** Logger for connection and message events; none by default. */
  logger: custom<Logger>({
    default: silentLogger,
    is: isObject,
    kind: 'a logger',
  }),
}

export type ConnectionOptions = OptionsOf<typeof connectionOptions>
export type GivenConnectionOptions = GivenOptions<typeof connectionOptions>

/** Rules that involve several connection options. */
export function connectionRules(options: ConnectionOptions): string[] {
  const problems: string[] = []
  if (options.deflate && options.snappy) problems.push('cannot use both deflate and snappy')
  if (options.heartbeatIntervalMs > options.readTimeoutMs) {
    problems.push(
      `heartbeatIntervalMs ${options.heartbeatIntervalMs} > readTimeoutMs ${options.readTimeoutMs}`,
    )
  }
  if (options.reconnectMinMs > options.reconnectMaxMs) {
    problems.push(
      `reconnectMinMs ${options.reconnectMinMs} > reconnectMaxMs ${options.reconnectMaxMs}`,
    )
  }
  return problems
}

/** The body of IDENTIFY. Zeros and empty strings select nsqd's defaults. */
export function identifyBody(options: ConnectionOptions & Extensions): object {
  const fullName = options.hostname || hostname()
  const clientId = options.clientId || (fullName.split('.')[0] ?? fullName)
  return {
    client_id: clientId,
    hostname: fullName,
    user_agent: options.userAgent,
    short_id: clientId,
    long_id: fullName,
    feature_negotiation: true,
    tls_v1: options.tls !== false,
    deflate: options.deflate,
    deflate_level: options.deflateLevel,
    snappy: options.snappy,
    heartbeat_interval: options.heartbeatIntervalMs,
    sample_rate: options.sampleRate,
    output_buffer_size: options.outputBufferSize,
    output_buffer_timeout: options.outputBufferTimeoutMs,
    msg_timeout: options.msgTimeoutMs,
    topology_region: options.topologyRegion,
    topology_zone: options.topologyZone,
    ...(options.headers ? { extend_support: true } : {}),
    ...(options.requeueFlags ? { requeue_flags: true, dead_letters: true } : {}),
    ...(options.limits ? { limits: true } : {}),
    ...(options.partitionTags ? { partition_tags: true } : {}),
    ...(options.numberedBatches ? { numbered_batches: true } : {}),
    ...(options.takenIds ? { taken_ids: true } : {}),
    ...(options.fastHeartbeats ? { fast_heartbeats: true } : {}),
    ...(options.declaredOnly ? { declared_only: options.declaredOnly } : {}),
    ...(options.declaredChannel ? { declared_channel: options.declaredChannel } : {}),
    ...(options.hasSeveralNodes?.() ? { several_nodes: true } : {}),
    ...(options.checkKeys ? { check_keys: true } : {}),
    ...(options.durable ? { durable: true } : {}),
    ...(options.holder && {
      lease_holder: options.holder.id,
      lease_connection: options.holder.connection,
      lease_suspects: true,
      lease_max_attempts: true,
      lease_reports: true,
    }),
  }
}

/** The protocol extensions that a connection requests. */
export interface Extensions {
  readonly headers?: boolean
  /** All additions to REQ. */
  readonly requeueFlags?: boolean
  readonly limits?: boolean
  readonly partitionTags?: boolean
  readonly numberedBatches?: boolean
  readonly takenIds?: boolean
  readonly fastHeartbeats?: boolean
  readonly declaredOnly?: 'all' | 'jobs' | undefined
  readonly declaredChannel?: string | undefined
  /** Asked at each connection, since a pool's nodes change. */
  readonly hasSeveralNodes?: (() => boolean) | undefined
  readonly durable?: boolean
  readonly checkKeys?: boolean
  /** Requests leases, for this connection of this holder. */
  readonly holder?: { readonly id: string; readonly connection: number } | undefined
}
