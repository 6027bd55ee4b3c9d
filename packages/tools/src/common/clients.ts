// Creates consumers and producers from a tool's flags.

import {
  ArgumentError,
  Consumer,
  type ConsumerOptions,
  type MessageHandler,
  NsqError,
  Producer,
  type ProducerOptions,
} from '@tsq/client'
import { formatTime } from '@tsq/protocol'

import { type ClientOptions, connectionOptionsOf } from './client-options.ts'
import { connectProblem, errorText, FatalError } from './fatal-error.ts'
import { libraryLogger, logLine } from './go-log.ts'
import { userAgent } from './identity.ts'
import type { SourceOptions } from './sources.ts'

/** Effectively no limit: nsqd decides which sizes it accepts. */
const ANY_SIZE_BYTES = 0x4000_0000
/** Shorter than the shutdown timeout, so that messages in flight are requeued before the process exits. */
const CLOSE_TIMEOUT_MS = 25_000

interface Subject {
  readonly program: string
  readonly topic: string
  readonly channel: string
}

/**
 * Makes a consumer that is not connected yet.
 *
 * @param overrides take precedence over `--consumer-opt`, which takes precedence over `defaults`.
 * @throws {FatalError} for invalid options, such as `invalid topic name` or `missing port`.
 */
export function makeConsumer(
  { program, topic, channel }: Subject,
  source: SourceOptions,
  defaults: Partial<ConsumerOptions> = {},
  overrides: Partial<ConsumerOptions> = {},
): Consumer {
  const { since } = source
  if (since !== undefined)
    logLine(`${topic}: --since=${since.text} is ${formatTime(since.at.getTime())}`)
  try {
    const consumer = new Consumer({
      maxFrameBytes: ANY_SIZE_BYTES,
      closeTimeoutMs: CLOSE_TIMEOUT_MS,
      ...defaults,
      ...connectionOptionsOf(source.consumerOpt, Boolean(defaults.authSecret)),
      ...source.consumerOpt.consumer,
      topic,
      channel,
      nsqd: source.nsqdTcpAddresses,
      lookupd: source.lookupdHttpAddresses,
      maxInFlight: source.maxInFlight,
      from: since?.at.toISOString(),
      userAgent: userAgent(program),
      logger: libraryLogger(`${topic}/${channel}`),
      ...overrides,
    })
    consumer.waitsForTopic = true
    return consumer
  } catch (error) {
    if (error instanceof ArgumentError && error.code === 'ERR_ADDRESS') {
      source.lookupdHttpAddresses.forEach(checkPort)
    }
    throw asFatal(error)
  }
}

/**
 * Runs a consumer and waits for the first connection attempt to every nsqd given directly. Connections lost later are
 * reopened; an unreachable nsqlookupd is logged and polled again.
 *
 * @throws {FatalError} when one of those attempts fails: `dial tcp host:4150: connect: connection refused`.
 */
export async function startConsumer(
  consumer: Consumer,
  handler: MessageHandler,
  direct: readonly string[],
  logger = libraryLogger(`${consumer.topic}/${consumer.channel}`),
): Promise<void> {
  const wanted = new Set(direct).size
  const seen = new Set<string>()
  let isWaiting = wanted > 0
  const connected = new Promise<void>((resolve, reject) => {
    consumer.on('error', (error) => {
      const address = error instanceof NsqError ? (error.address ?? '') : ''
      if (isWaiting && !seen.has(address)) {
        isWaiting = false
        reject(new FatalError(connectProblem(address, error), { cause: error }))
      } else {
        logger.warn(errorText(error))
      }
    })
    consumer.on('connect', (address) => {
      seen.add(address)
      if (!isWaiting || seen.size < wanted) return
      isWaiting = false
      resolve()
    })
  })
  consumer.run(handler)
  if (isWaiting) await connected
}

/**
 * Makes a producer that connects with its first publish.
 *
 * @throws {FatalError}
 */
export function makeProducer(
  program: string,
  nsqd: string,
  given: ClientOptions,
  defaults: Partial<ProducerOptions> = {},
): Producer {
  try {
    return new Producer({
      maxMessageBytes: ANY_SIZE_BYTES,
      maxBodyBytes: ANY_SIZE_BYTES,
      ...defaults,
      ...connectionOptionsOf(given, Boolean(defaults.authSecret)),
      nsqd,
      userAgent: userAgent(program),
      logger: libraryLogger(),
    })
  } catch (error) {
    throw asFatal(error)
  }
}

/** Consumers accept any URL. @throws {FatalError} for an address that is not a URL and has no port. */
export function checkPort(address: string): void {
  if (/^https?:\/\//.test(address) || /:\d+\/*$/.test(address)) return
  throw new FatalError(
    `--lookupd-http-address must be host:port, such as ${address}:4161, not "${address}": missing port`,
  )
}

/** Converts an error about a name or address to NSQ's wording. */
function asFatal(error: unknown): Error {
  if (error instanceof FatalError) return error
  if (!(error instanceof ArgumentError)) {
    return new FatalError(errorText(error), { cause: error })
  }
  if (error.code === 'ERR_TOPIC_NAME') return new FatalError('invalid topic name', { cause: error })
  if (error.code === 'ERR_CHANNEL_NAME') {
    return new FatalError('invalid channel name', { cause: error })
  }
  return new FatalError(error.message, { cause: error })
}
