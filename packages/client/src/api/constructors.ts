// Explains the mistakes that programs make when they create a client.

import { type Advice, isOptions, kindOf, checkCall } from '@tsq/protocol/calls'
import { listedAddresses } from '@tsq/protocol/values'

import { ArgumentError, OptionError } from '../errors.ts'
import type { OptionHelp } from '../options.ts'

export function invalidArgument(text: string): Error {
  return new ArgumentError('ERR_ARGUMENT', text)
}

/**
 * @param example the options that the class needs, as a program writes them.
 * @throws {OptionError} unless the first argument is an object.
 */
export function checkConstructor(name: string, given: IArguments, example: string): void {
  if (!isOptions(given[0]))
    throw new OptionError([`write new ${name}(${example}); its argument is ${kindOf(given[0])}`])
  checkCall(
    { name: `new ${name}`, parameters: ['options'] },
    given,
    (text) => new OptionError([text]),
  )
}

/**
 * Returns the addresses that an option has as a list.
 *
 * @param takesBroker whether a broker in this process can stand for an address.
 * @throws {OptionError} for a value of another type.
 */
export function addressesIn<T>(option: string, given: T | readonly T[], takesBroker = false): T[] {
  const all = listedAddresses(given) as T[]
  for (const one of all as unknown[]) {
    const isBroker = typeof (one as { connect?: unknown } | null)?.connect === 'function'
    if (typeof one === 'string' || one instanceof URL || (isBroker && takesBroker)) continue
    const advice = kindOf(one) === 'a Promise' ? '; await it' : ''
    const found = isBroker ? 'a broker in this process, which needs a Producer' : kindOf(one)
    throw new OptionError([
      `${option} must be an address such as 'host:port', not ${found}${advice}`,
    ])
  }
  return all
}

const CONNECTION: Advice = {
  'host port url uri address addresses server servers broker brokers connection nsqdHost nsqdPort nsqdTCPAddresses':
    "write nsqd: 'host:4150', with nsqd's TCP address",
  'password secret token auth user username': 'write authSecret',
  'ssl tlsV1': 'write tls',
  heartbeat: 'write heartbeatIntervalMs',
  'compression compress': 'write snappy: true or deflate: true',
}
const LOOKUPD: Advice = {
  'nsqlookupd lookupdHTTPAddresses lookupds lookup':
    "write lookupd: 'host:4161', with nsqlookupd's HTTP address",
}
const PUBLISHING: Advice = {
  'topic topics queue exchange': 'name the topic in each call: publish(topic, body)',
  'timeout timeoutMs': 'write queueTimeoutMs for a connection, or responseTimeoutMs for a response',
  'retries retry attempts':
    'a publish waits queueTimeoutMs for a connection; for the retries of a consumer, set retry and max_attempts on the topic',
  'acks confirm confirms durable persistent':
    "every publish is confirmed once it is stored; see nsqd's --ack-after",
  idempotent: 'give each publish an id, by which nsqd recognizes a repeat',
  'linger lingerMs batchSize': 'write batchMaxMessages and batchLingerMs',
}

export const PRODUCER_HELP: OptionHelp = {
  others: ['nsqd'],
  advice: {
    ...CONNECTION,
    ...PUBLISHING,
    'lookupd nsqlookupd lookupdHTTPAddresses': 'to discover nsqd, use ProducerPool',
  },
}

export const POOL_HELP: OptionHelp = {
  others: ['nsqd', 'lookupd'],
  advice: { ...CONNECTION, ...LOOKUPD, ...PUBLISHING },
}

export const CONSUMER_HELP: OptionHelp = {
  others: ['topic', 'channel', 'nsqd', 'lookupd', 'schema', 'onGiveUp'],
  advice: {
    ...CONNECTION,
    ...LOOKUPD,
    'queue group groupId consumerGroup subscription durable durableName name':
      'write channel, which is the named queue that consumers share',
    'topics subject exchange stream': 'write topic; a consumer reads one topic',
    'prefetch prefetchCount qos rdy maxAckPending': 'write maxInFlight',
    'handler onMessage eachMessage processor': 'pass it to consumer.run(handler)',
    'noAck autoAck ack manualAck autoCommit autoFinish':
      'a message is finished when its handler resolves; to respond later, call message.disableAutoResponse()',
    'timeout timeoutMs messageTimeout ackWait visibilityTimeout lockDuration':
      'write msgTimeoutMs, or autoTouch: true for handlers that may take longer',
    'attempts retries maxRetries maxDeliver deadLetter deadLetterExchange':
      'set max_attempts on the topic or channel, which keeps a failing message as a dead letter',
    'retry retryDelay backoff':
      'write requeueDelayMs, or set retry on the topic or channel, as in retry=1s..10m',
    'filter routingKey bindingKey pattern': 'set filter on the channel, as with tsq channel set',
    'fromBeginning offset startAt deliverPolicy': "write from: 'beginning', or from: '2h'",
    'batchSize batch': 'call consumer.runBatch(handler, { size })',
  },
}
