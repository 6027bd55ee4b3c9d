// Checks the calls of an event bus.

import { connectionProblems } from '@tsq/admin/api'
import { ArgumentError, OptionError, type TypedTopic } from '@tsq/client'
import { parseChannelName, parseTopicName } from '@tsq/protocol'
import {
  type Advice,
  expecting,
  handlerProblem,
  isOptions,
  kindOf,
  type PlainTimes,
  RULES,
  type Signature,
} from '@tsq/protocol/calls'

import { warnOfMissingPart } from '../arguments/likely-mistakes.ts'
import { checkNames, checkText, limitProblems, refuse, unknownIn } from '../options.ts'
import { checkConcurrency } from '../worker.ts'
import type { ConsumeBatchOptions, ConsumeOptions, EventBusOptions, EventOptions } from './types.ts'

const OPTIONS = expecting('options', RULES.object, { isOptional: true })
const MAX_BATCH_SIZE = 1_000
const MAX_BATCH_WAIT_MS = 60_000
const NAME_RULE = '1 to 64 letters, digits, ".", "_" and "-"'
const IN_TOPOLOGY = 'that is a setting of the topic or channel; put it in the file for "tsq apply"'
const SETTINGS = 'orderBy dedupeBy filter attempts retry rate settings'

const BUS_ADVICE: Advice = {
  'url urls nsqd lookupd address host servers brokers': "write connection: 'host:4151'",
  'topic channel groupId': 'pass the topic to publish(), and the topic and channel to consume()',
  'concurrency maxInFlight': 'give consume() the option concurrency',
  [SETTINGS]: IN_TOPOLOGY,
}

const PUBLISH_ADVICE: Advice = {
  'delayMs defer': 'write delay',
  'messageId msgId dedupeId idempotencyKey': 'write id',
  'partitionKey orderingKey': 'write key',
  'routingKey type name':
    "put it in the body or in headers, where a channel's filter can select by it",
  'priority attempts retry': 'use a Queue, whose jobs have such options',
  transaction: 'call outbox.publish(transaction, topic, body)',
}

const CONSUME_ADVICE: Advice = {
  'maxInFlight prefetch': 'write concurrency',
  'batch batchSize size': 'call consumeBatch(), which takes size and waitMs',
  'fromBeginning offset startAt': "write from: 'beginning', or from: '2h'",
  schema: 'pass { topic, schema } as the topic',
  'closeTimeoutMs shutdownTimeout': 'give the bus the option closeTimeoutMs',
  [SETTINGS]: IN_TOPOLOGY,
}

export const NEW_BUS: Signature = { name: 'new EventBus', parameters: [OPTIONS] }

export const BUS_API = {
  name: 'bus',
  methods: {
    ready: [],
    publish: ['topic', 'value', OPTIONS],
    consume: ['topic', 'channel', 'handler', OPTIONS],
    consumeBatch: ['topic', 'channel', 'handler', OPTIONS],
    close: [],
  },
  rejecting: ['close'],
  hints: {
    publish: "there is no routing key; put the event's type in its body",
    close: "the bus's option closeTimeoutMs limits its wait",
  },
  events: {
    emits: { failed: ['error', 'message'], error: ['error'], warning: ['text'] },
    sendsWith: 'publish(topic, value)',
    advice: {
      'message event data': 'call bus.consume(topic, channel, handler)',
      handlerError: "listen for 'failed'",
      'ready connect connected': 'await bus.ready()',
      'close closed': 'await bus.close()',
    },
  },
  lacks: {
    'subscribe listen run work': 'call consume(topic, channel, handler)',
    runBatch: 'call consumeBatch(topic, channel, handler)',
    'send add produce publishJson': 'call publish(topic, value)',
    declare: 'apply a topology file with "tsq apply", or call Admin.declare',
    'connect start': 'call ready(); every call also waits for that by itself',
    'disconnect stop': 'call close()',
  },
  invalid: (text: string): Error => new ArgumentError('ERR_ARGUMENT', text),
} as const

/** @throws {OptionError} */
export function checkBusOptions(options: PlainTimes<EventBusOptions>): void {
  if (!isOptions(options)) {
    throw new OptionError([
      `the options must be an object, not ${kindOf(options)}; write new EventBus({ connection: 'host:4151' })`,
    ])
  }
  const known = ['connection', 'timeoutMs', 'closeTimeoutMs', 'maxMessageBytes', 'tracing']
  const { connection, tracing } = options
  const problems = [
    ...unknownIn(options, known, BUS_ADVICE),
    ...limitProblems(options),
    ...(connection === undefined ? [] : connectionProblems(connection)),
  ]
  if (tracing !== undefined && typeof tracing?.send !== 'function')
    problems.push('tracing must be the result of tracing() from tsq/otel')
  if (problems.length > 0) throw new OptionError(problems)
}

/** Returns the topic's name. @throws {ArgumentError} */
export function checkTopic(target: string | TypedTopic): string {
  const isTyped = isOptions(target)
  const name = isTyped ? (target as TypedTopic).topic : target
  if (typeof name !== 'string' || parseTopicName(name) === undefined)
    refuse(`the topic must be a name of ${NAME_RULE}, or { topic, schema }`)
  if (isTyped && (target as TypedTopic).schema?.['~standard']?.version !== 1)
    refuse(`the schema of topic ${name} is not a Standard Schema`)
  return name
}

/** @throws {ArgumentError} */
export function checkEventOptions(options: EventOptions): void {
  checkNames(options, ['id', 'skipIfTaken', 'key', 'delay', 'headers'], PUBLISH_ADVICE)
  const { id, headers, skipIfTaken = false } = options
  if (typeof skipIfTaken !== 'boolean') refuse('skipIfTaken must be true or false')
  if (skipIfTaken && id === undefined) refuse('skipIfTaken needs an id')
  if (headers !== undefined && !isOptions(headers))
    refuse(`headers must be a plain object, not ${kindOf(headers)}`)
}

/** The text of a key or an id. @throws {ArgumentError} */
export function labelOf(option: 'id' | 'key', given: EventOptions['id']): string | undefined {
  if (given === undefined) return undefined
  const text = Number.isSafeInteger(given) ? String(given) : (given as string)
  checkText(option, text)
  warnOfMissingPart(option, text)
  return text
}

/** @throws {ArgumentError} */
export function checkConsume(
  channel: string,
  handler: (received: never) => unknown,
  options: ConsumeOptions,
  method: 'consume' | 'consumeBatch' = 'consume',
): void {
  if (typeof channel !== 'string' || parseChannelName(channel) === undefined)
    refuse(
      `write ${method}(topic, channel, handler); the channel names the service, in ${NAME_RULE}`,
    )
  if (typeof handler !== 'function')
    refuse(
      `the handler must be a function, not ${kindOf(handler)}; write ${method}(topic, channel, handler, options)`,
    )
  const isBatch = method === 'consumeBatch'
  const problem = handlerProblem(`bus.${method}`, isBatch ? 'messages' : 'message', handler)
  if (problem !== undefined) refuse(problem)
  checkNames(
    options,
    ['concurrency', 'from', ...(isBatch ? ['size', 'waitMs'] : [])],
    CONSUME_ADVICE,
  )
  const { concurrency = 1, from } = options
  checkConcurrency(concurrency)
  if (from !== undefined && typeof from !== 'string' && !(from instanceof Date))
    refuse(`from must be a position such as '2h', or a Date, not ${kindOf(from)}`)
}

/** @throws {ArgumentError} */
export function checkBatch({ size = 1, waitMs = 0 }: PlainTimes<ConsumeBatchOptions>): void {
  if (!Number.isInteger(size) || size < 1 || size > MAX_BATCH_SIZE)
    refuse(`size must be an integer from 1 to ${MAX_BATCH_SIZE}`)
  if (!Number.isInteger(waitMs) || waitMs < 0 || waitMs > MAX_BATCH_WAIT_MS)
    refuse(`waitMs must be an integer from 0 to ${MAX_BATCH_WAIT_MS}`)
}
