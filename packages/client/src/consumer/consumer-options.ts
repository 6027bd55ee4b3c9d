import type { ConnectionOptions as TlsOptions } from 'node:tls'

import { isObject } from '@tsq/protocol'
import type { TemporalDuration } from '@tsq/protocol/calls'

import { CONSUMER_HELP } from '../api/constructors.ts'
import type { BackoffStrategy } from '../backoff.ts'
import { connectionOptions, connectionRules } from '../connection/connection-options.ts'
import type { EmbeddedNsqd } from '../connection/embedded-nsqd.ts'
import { tracingOption } from '../otel/hooks.ts'
import { isSchema, type Schema, SCHEMA_KIND } from '../schema.ts'
import type { Message } from './message.ts'
import {
  custom,
  flag,
  integer,
  oneOf,
  ratio,
  resolveOptions,
  type GivenOptions,
  type OptionSpec,
  type OptionsOf,
} from '../options.ts'

const HOUR_MS = 3_600_000

function isFunctionOrAbsent(given: unknown): boolean {
  return given === undefined || typeof given === 'function'
}

const namedStrategy = oneOf({ values: ['exponential', 'full_jitter'], default: 'exponential' })
const backoffStrategy: OptionSpec<'exponential' | 'full_jitter' | BackoffStrategy> = {
  default: 'exponential',
  accepts: `${namedStrategy.accepts}, or a function`,
  check: (given) => (typeof given === 'function' ? undefined : namedStrategy.check(given)),
}

/** Options for finding nsqd through nsqlookupd. */
export const lookupOptions = {
  /** How often nsqlookupd is polled. */
  lookupdPollIntervalMs: integer({ default: 60_000, min: 10, max: 300_000 }),
  /** Random fraction of the interval, so that clients started together do not poll together. */
  lookupdPollJitter: ratio({ default: 0.3, min: 0, max: 1 }),
  /** Timeout of a request to nsqlookupd. */
  lookupdPollTimeoutMs: integer({ default: 10_000, min: 1, max: 300_000 }),
  /**
   * Send `authSecret` to nsqlookupd as a bearer token. An nsqd that asks for it gets it either way.
   * With `tls` or `lookupdTls`, it is sent only over HTTPS.
   */
  lookupdAuthorization: flag({ default: true }),
  /**
   * For nsqlookupd at `https://` addresses: `ca`, `cert`, `key` and so on, as for `tls.connect`.
   */
  lookupdTls: custom<TlsOptions | undefined>({
    default: undefined,
    is: (given) => given === undefined || isObject(given),
    kind: 'an object',
  }),
  /** Selects which of the discovered nsqd addresses to connect to. */
  discoveryFilter: custom<((addresses: string[]) => string[]) | undefined>({
    default: undefined,
    is: isFunctionOrAbsent,
    kind: 'a function',
  }),
}

/** Options of a consumer, besides those of its connections. */
export const consumerOptions = {
  ...connectionOptions,
  ...lookupOptions,
  /**
   * Maximum number of messages in flight, over all connections; 0 to start paused. `runBatch`
   * raises the default to fill its batches.
   */
  maxInFlight: integer({ default: 1, min: 0 }),
  /**
   * Maximum number of handlers running at once; 0 for one per message in flight. Unlike
   * `maxInFlight`, it also counts handlers whose message has timed out, except as `leases` describes.
   */
  concurrency: integer({ default: 0, min: 0 }),
  /**
   * Give up on a message that is delivered more often than this: finish it without handling it
   * again. 0 for unlimited. The default is 5 when `onGiveUp` is set.
   */
  maxAttempts: integer({ default: 0, min: 0, max: 65_535 }),
  /**
   * Delay before a failed message is delivered again, multiplied by its attempts so far. Unless
   * this is set, a channel's `retry` setting overrides it.
   */
  requeueDelayMs: integer({ default: 90_000, min: 0, max: HOUR_MS }),
  /** Maximum requeue delay of a failed message, regardless of its attempts. */
  maxRequeueDelayMs: integer({ default: 900_000, min: 0, max: HOUR_MS }),
  /**
   * How long to back off: a named strategy, or a function from the level, 1 and up, to
   * milliseconds.
   */
  backoffStrategy,
  /** Base delay of the named back-off strategies. */
  backoffMultiplierMs: integer({ default: 1_000, min: 0, max: HOUR_MS }),
  /** Maximum back-off duration; 0 disables back-off. */
  maxBackoffMs: integer({ default: 120_000, min: 0, max: HOUR_MS }),
  /**
   * When `maxInFlight` is less than the number of nsqd, every idle one gets a turn within this
   * time.
   */
  readyCycleMs: integer({ default: 700, min: 20, max: 60_000 }),
  /**
   * Request message headers. An nsqd without header support, such as NSQ's, delivers messages
   * without them.
   */
  headers: flag({ default: false }),
  /**
   * Start position of the channel on an nsqd that does not have it yet: a duration ago (`2h`) or a
   * time (`2026-01-31T07:00:00Z`) within the topic's history, `beginning`, or `channel:NAME` for
   * the position of another channel. On an nsqd that does not support this, such as NSQ's,
   * subscribing fails with `ERR_NOT_SUPPORTED`.
   */
  from: custom<string | undefined>({
    default: undefined,
    is: (given) => given === undefined || (typeof given === 'string' && /^\S+$/.test(given)),
    kind: 'a string without spaces',
  }),
  /**
   * Touch messages that a handler or loop has not finished or requeued yet, before they time out.
   * Messages that still wait for a handler are always touched.
   */
  autoTouch: flag({ default: false }),
  /**
   * Hold messages as leases, which suits long handlers. A lease is renewed until the channel's
   * `max_run_time` (with `headers`, a message's own `##max_run_time`), and outlasts a lost connection, a restart of nsqd and a handover. A handler that
   * reaches that limit has failed, and no longer counts towards `concurrency`. Implies `autoTouch`,
   * which is all that it does with an nsqd that has no leases, such as NSQ's.
   */
  leases: flag({ default: false }),
  /**
   * With `autoTouch` on an in-memory broker: how long each step of `advance()` waits for running
   * handlers.
   */
  clockWaitMs: integer({ default: 2_000, min: 0 }),
  /**
   * The channel's limits, as `Admin.declare` returns them. Without them, `message.signal` and
   * warnings go by nsqd's flags.
   */
  channelLimits: custom<
    { readonly maxRunTimeMs: number; readonly maxRequeueDelayMs: number } | undefined
  >({
    default: undefined,
    is: (given) =>
      isObject(given) &&
      [given['maxRunTimeMs'], given['maxRequeueDelayMs']].every(
        (ms) => typeof ms === 'number' && ms >= 0,
      ),
    kind: 'an object with maxRunTimeMs and maxRequeueDelayMs',
  }),
  /**
   * Send the error of a failed handler to nsqd, which stores it if the message becomes a dead
   * letter.
   */
  sendHandlerErrors: flag({ default: true }),
  /** Also send the stack trace of that error, or of an error that is passed to `deadLetter()`. */
  sendStacks: flag({ default: false }),
  /** Creates an OpenTelemetry span for every handler call. Implies `headers`. */
  tracing: tracingOption,
  /** How long close() waits for running handlers and messages in flight. */
  closeTimeoutMs: integer({ default: 30_000, min: 0 }),
}

export type ConsumerSettings = OptionsOf<typeof consumerOptions>
export type GivenConsumerOptions = GivenOptions<typeof consumerOptions>

/**
 * The options of a {@link Consumer}. `topic`, `channel` and one of `nsqd` and `lookupd` are
 * required. An invalid or unknown option throws {@link OptionError}.
 *
 * @category Consumer
 * @interface
 */
export type ConsumerOptions<Data = unknown> = GivenConsumerOptions & {
  /**
   * The topic to consume. Its name has 1 to 64 letters, digits, `.`, `_`, `-`; may end in
   * `#ephemeral`.
   */
  readonly topic: string
  /** The channel to consume. Its name follows the same rules as a topic's. */
  readonly channel: string
  /**
   * Validates each body as JSON, and gives `message.data` its type. An invalid message is
   * dead-lettered.
   */
  readonly schema?: Schema<unknown, Data> | undefined
  /** nsqd to connect to directly: `host:port` or a broker in this process, or several. */
  readonly nsqd?: string | URL | EmbeddedNsqd | readonly (string | URL | EmbeddedNsqd)[] | undefined
  /** nsqlookupd to discover the topic's nsqd from: `host:port` or a URL, or several. */
  readonly lookupd?: string | URL | readonly (string | URL)[] | undefined
  /**
   * Called for a message that has exceeded `maxAttempts`. When it resolves (or returns), the
   * message is finished. When it rejects (or throws), the message is requeued, as after a failed
   * handler.
   */
  readonly onGiveUp?: ((message: Message) => unknown) | undefined
}

/** @category Consumer */
export interface RunOptions {
  /** Closes the consumer when it is aborted. */
  readonly signal?: AbortSignal | undefined
}

/** @category Consumer */
export interface BatchOptions extends RunOptions {
  /** The maximum number of messages in a batch; 100 by default. */
  readonly size?: number | undefined
  /** How long the first message of a batch waits for it to fill; 100 ms by default. */
  readonly waitMs?: number | TemporalDuration | undefined
  /**
   * Whether a failed batch is tried again in parts, to find its bad messages; true by default.
   * Otherwise all its messages are requeued.
   */
  readonly split?: boolean | undefined
}

/** @category Consumer */
export interface CloseOptions {
  /**
   * The message of the calling handler or loop body, or any message of its batch. `close` then
   * waits for the other handlers only. This message is finished or requeued as usual, and its
   * connection closes afterwards.
   */
  readonly except?: Message | undefined
}

/** @category Consumer */
export interface ReadyOptions {
  /** How long to wait; 30 s by default. */
  readonly timeoutMs?: number | TemporalDuration | undefined
  /** Ends the wait when it is aborted. The consumer stays open. */
  readonly signal?: AbortSignal | undefined
}

export const readyOptions = { timeoutMs: integer({ default: 30_000, min: 1, max: HOUR_MS }) }

export const batchOptions = {
  size: integer({ default: 100, min: 1 }),
  waitMs: integer({ default: 100, min: 0 }),
  split: flag({ default: true }),
}

export function resolveConsumerOptions(
  given: GivenConsumerOptions,
  schema?: unknown,
): ConsumerSettings {
  const autoTouch = given.autoTouch ?? given.leases === true
  const rules = (options: ConsumerSettings): string[] => {
    const problems = connectionRules(options)
    if (options.leases && !options.autoTouch)
      problems.push('autoTouch cannot be false with leases, which are always renewed')
    if (options.heartbeatIntervalMs === -1) {
      problems.push('heartbeatIntervalMs -1: nsqd requires heartbeats for consumers')
    }
    if (schema !== undefined && !isSchema(schema)) problems.push(`schema is not ${SCHEMA_KIND}`)
    return problems
  }
  return resolveOptions(consumerOptions, { ...given, autoTouch }, rules, CONSUMER_HELP)
}
