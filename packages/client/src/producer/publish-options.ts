import {
  type Advice,
  isOptions,
  kindOf,
  type PlainTimes,
  type TemporalDuration,
  unknownOption,
  withPlainTimes,
} from '@tsq/protocol/calls'

import { invalidArgument } from '../api/constructors.ts'

/**
 * Headers of a message: a JSON object. Names may contain letters, digits, `-`, `_` and `#`. Names
 * that begin with `##` are reserved for nsqd.
 *
 * @category Message
 */
export type MessageHeaders = Readonly<Record<string, unknown>>

/**
 * Options of one publish. `key`, `id`, `ttlMs` and `headers` are sent as message headers, which
 * NSQ's nsqd does not support: see {@link NotSupportedError}.
 *
 * @category Producer
 */
export interface PublishOptions {
  /** Aborts the publish. If it was not sent yet, it never is. Its promise rejects either way. */
  readonly signal?: AbortSignal | undefined
  /**
   * The ordering key. A channel that orders by key delivers the messages of one key one at a time.
   */
  readonly key?: string | undefined
  /**
   * Identifies the message within its topic. For the topic's `dedupe_for`, nsqd drops a repeat with
   * this id, and refuses a message with this id and another body or key: see {@link IdTakenError}.
   */
  readonly id?: string | undefined
  /** Makes a message whose id is taken a duplicate, even if its content differs. It needs an id. */
  readonly skipIfTaken?: boolean | undefined
  /** The message's time to live, in ms. nsqd does not deliver it once that has passed. */
  readonly ttlMs?: number | TemporalDuration | undefined
  /** Minimum delay before the message is delivered, as with {@link Producer.publishDeferred}. */
  readonly delayMs?: number | TemporalDuration | undefined
  /** Metadata delivered with the body to consumers that request headers. */
  readonly headers?: MessageHeaders | undefined
}

/**
 * Options of a batch publish. They apply to every message.
 *
 * @category Producer
 */
export type PublishManyOptions = Omit<PublishOptions, 'id'> & {
  /** An `id` for each message. A pool does not route a batch by them. */
  readonly ids?: readonly string[] | undefined
}

/**
 * The key under which a traced publish has its trace context. Unlike other headers, it is omitted
 * on NSQ.
 */
export const TRACE_HEADERS = Symbol('trace headers')

/**
 * The option by which `Queue` makes a pool choose the node. Unlike `key`, it is not sent.
 * The symbol is registered, so that it need not be among the public exports.
 */
export const ROUTING_KEY = Symbol.for('tsq.routingKey')

export type PlainOptions = PlainTimes<PublishOptions>
export type RoutedOptions = PlainOptions & { readonly [ROUTING_KEY]?: string | undefined }

const KNOWN: Readonly<Record<keyof PublishOptions, true>> = {
  signal: true,
  key: true,
  id: true,
  skipIfTaken: true,
  ttlMs: true,
  delayMs: true,
  headers: true,
}

const ADVICE: Advice = {
  'delay defer deferMs countdown eta deliverAt x-delay': 'write delayMs',
  'ttl expiration expires': 'write ttlMs',
  'messageId msgId jobId dedupeId deduplicationId idempotencyKey': 'write id',
  'partitionKey orderingKey groupId': 'write key',
  'routingKey type contentType correlationId replyTo properties attributes':
    "put it in the body or in headers, where a channel's filter can select by it",
  'persistent durable deliveryMode mandatory': 'every message is stored before it is confirmed',
  'priority attempts retry': 'use a Queue, whose jobs have such options',
  'timeout timeoutMs': 'write signal: AbortSignal.timeout(ms)',
  ids: 'write id for one message',
}

/** Hot: it allocates nothing unless a time is an object. @throws {ArgumentError} `ERR_ARGUMENT` */
export function plainOptions(options: PublishOptions | undefined): PlainOptions | undefined {
  const hasObject = typeof options?.delayMs === 'object' || typeof options?.ttlMs === 'object'
  return hasObject
    ? withPlainTimes(options, invalidArgument)
    : (options as PlainOptions | undefined)
}

/** @throws {ArgumentError} `ERR_ARGUMENT` for an option that the publish would ignore. */
export function checkPublishOptions(options: PublishOptions, isBatch: boolean): void {
  for (const name in options) {
    if (Object.hasOwn(KNOWN, name) || (isBatch && name === 'ids')) continue
    const instead = unknownOption(name, Object.keys(KNOWN), ADVICE)
    throw invalidArgument(`unknown publish option ${JSON.stringify(name)}; ${instead}`)
  }
  const { key, id, headers, skipIfTaken = false } = options
  if (typeof skipIfTaken !== 'boolean')
    throw invalidArgument('the publish option skipIfTaken must be true or false')
  if (skipIfTaken && (id ?? (options as PublishManyOptions).ids ?? headers?.['##id']) === undefined)
    throw invalidArgument('the publish option skipIfTaken needs an id')
  if (typeof key === 'function' || typeof id === 'function')
    throw invalidArgument('the publish option key or id is a function; pass the string itself')
  if (headers !== undefined && headers !== null && !isOptions(headers))
    throw invalidArgument(
      `the publish option headers must be a plain object, not ${kindOf(headers)}`,
    )
}

/** The headers of a received message that decide the fate of the next one, if they are copied to it. */
const INHERITED = [
  {
    header: '##id',
    option: 'id',
    effect: 'is refused, or is a duplicate, if the topic has seen that id',
  },
  { header: '##defer', option: 'delayMs', effect: 'is delayed' },
  { header: '##ttl', option: 'ttlMs', effect: 'can expire' },
] as const
const MAX_WARNED_TOPICS = 100
const warnedTopics = INHERITED.map(() => new Set<string>())

/**
 * Warns once per topic of headers that were probably forwarded by accident. They stay in effect,
 * because a program that relays messages depends on them.
 */
export function warnOfInheritedHeaders(
  topic: string,
  options: PublishOptions,
  sent: MessageHeaders | undefined,
): void {
  for (let i = 0; i < INHERITED.length; i++) {
    const { header, option, effect } = INHERITED[i]!
    if (typeof options.headers?.[header] !== 'string' || options[option] !== undefined) continue
    if (sent?.[header] === undefined) continue
    const topics = warnedTopics[i]!
    if (topics.has(topic) || topics.size >= MAX_WARNED_TOPICS) continue
    topics.add(topic)
    const text = `a message for ${topic} has ${header} among its headers, so it ${effect}; forward message.userHeaders instead of message.headers, or give the option ${option} (printed once)`
    process.emitWarning(text, { type: 'TsqWarning' })
  }
}
