import { PRODUCER_HELP } from '../api/constructors.ts'
import { connectionOptions, connectionRules } from '../connection/connection-options.ts'
import {
  custom,
  flag,
  integer,
  resolveOptions,
  type GivenOptions,
  type OptionsOf,
} from '../options.ts'

import { tracingOption } from '../otel/hooks.ts'
import type { Inject } from './publish-headers.ts'

/** Options of a producer, besides those of its connection. */
export const producerOptions = {
  ...connectionOptions,
  /** Connect at once, and reconnect after every failure even when nothing is published. */
  keepConnected: flag({ default: false }),
  /** Queue publishes while there is no connection; with false they fail immediately. */
  offlineQueue: flag({ default: true }),
  /** How long a publish waits for a connection. */
  queueTimeoutMs: integer({ default: 30_000, min: 1 }),
  /** Maximum number of pending messages, queued or unacknowledged; in a pool, per nsqd. */
  maxPendingMessages: integer({ default: 100_000, min: 1 }),
  /** Maximum total size of pending message bodies, in bytes; in a pool, per nsqd. */
  maxPendingBytes: integer({ default: 268_435_456, min: 1 }),
  /** Close a connection on which no publish was acknowledged for this long. */
  responseTimeoutMs: integer({ default: 30_000, min: 1 }),
  /** How long close() waits for pending publishes. */
  closeTimeoutMs: integer({ default: 10_000, min: 0 }),
  /** Largest MPUB to send; should equal nsqd's --max-body-size. */
  maxBodyBytes: integer({ default: 5_242_880, min: 1, max: 0x7fff_0000 }),
  /**
   * Combine publishes to the same topic into MPUBs of up to this many messages; 0 or 1 to turn this
   * off.
   */
  batchMaxMessages: integer({ default: 0, min: 0 }),
  /** Send a combined MPUB once its bodies have this many bytes. */
  batchMaxBytes: integer({ default: 1_048_576, min: 1 }),
  /**
   * Adds headers to every publish, for example for tracing:
   * `(headers) => propagation.inject(context.active(), headers)`.
   */
  inject: custom<Inject | undefined>({
    default: undefined,
    is: (given) => given === undefined || typeof given === 'function',
    kind: 'a function',
  }),
  /**
   * Creates an OpenTelemetry span for every publish, and sends its context in headers where nsqd
   * supports them.
   */
  tracing: tracingOption,
  /**
   * Omit the headers if nsqd does not support them, instead of failing with `ERR_NOT_SUPPORTED`.
   */
  optionalHeaders: flag({ default: false }),
  /**
   * Which publishes nsqd refuses with `E_UNDECLARED` on a topic without `track_ids`. With `all`,
   * which `Queue` uses, it refuses every publish: the producer emits an `error`, and the publishes
   * wait as they do for a connection. With `jobs`, which the outbox uses, a publish with `##once`,
   * `##replace` or `##cancel` fails.
   */
  declaredOnly: custom<'all' | 'jobs' | undefined>({
    default: undefined,
    is: (given) => given === undefined || given === 'all' || given === 'jobs',
    kind: '"all" or "jobs"',
  }),
  /**
   * Tell nsqd that the messages are events, as `EventBus` does. Their topics are then synced, or
   * replicated on a node that replicates, unless they state another `durability`.
   */
  durable: flag({ default: false }),
  /**
   * Have nsqd refuse a message with a `key` if its topic has no `order_by` or `fair_by`, as `EventBus` does.
   * Otherwise such a key is stored as a header, which suits a relay.
   */
  checkKeys: flag({ default: false }),
  /** With `declaredOnly: 'all'`, nsqd also refuses publishes to a topic that lacks this channel. */
  declaredChannel: custom<string | undefined>({
    default: undefined,
    is: (given) => given === undefined || typeof given === 'string',
    kind: 'a string',
  }),
  /**
   * How long a publish waits for others to batch with; 0 for the rest of this turn of the event
   * loop.
   */
  batchLingerMs: integer({ default: 0, min: 0, max: 60_000 }),
}

export type ProducerSettings = OptionsOf<typeof producerOptions>
export type GivenProducerOptions = GivenOptions<typeof producerOptions>

export function resolveProducerOptions(given: GivenProducerOptions): ProducerSettings {
  return resolveOptions(producerOptions, given, producerRules, PRODUCER_HELP)
}

/** Rules that involve several options. */
export function producerRules(options: ProducerSettings): string[] {
  const problems = connectionRules(options)
  if (options.batchMaxBytes > options.maxBodyBytes) {
    problems.push(`batchMaxBytes ${options.batchMaxBytes} > maxBodyBytes ${options.maxBodyBytes}`)
  }
  return problems
}
