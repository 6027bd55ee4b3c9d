// Publishes the messages of topics to other nsqds. A message is finished once a destination has acknowledged it, or
// when the filter drops it.

import type { Consumer, Message, Producer } from '@tsq/client'

import { makeConsumer, makeProducer, startConsumer } from '../common/clients.ts'
import { errorText } from '../common/fatal-error.ts'
import { libraryLogger, logLine } from '../common/go-log.ts'
import type { ToolContext } from '../common/run-tool.ts'
import { failWithoutReplay } from '../common/since.ts'
import { ByKey } from '../delivery/by-key.ts'
import { LatencyReports } from '../delivery/latency-report.ts'
import { Destinations, type Destination } from '../delivery/destinations.ts'
import { RoundRobin } from '../delivery/pool.ts'
import { poolOf } from '../delivery/pools.ts'
import { ToOne } from '../delivery/to-one.ts'
import { TrafficLine } from '../delivery/traffic-line.ts'
import { forward, type OutgoingMessage, outgoingOf } from './forwarding.ts'
import { isFiltering, applyFilter } from './json-filter.ts'
import { keyFinder } from './key.ts'
import type { NsqToNsqOptions } from './options.ts'

const PROGRAM = 'nsq_to_nsq'
/** How much of a message that can't be decoded is shown. */
const SHOWN_CHARACTERS = 1_000
/** The consumers limit what is pending, and a destination that is down is skipped at once. */
const PRODUCER_DEFAULTS = {
  offlineQueue: false,
  // Headers are omitted for a destination that does not support them.
  optionalHeaders: true,
  maxPendingMessages: Number.MAX_SAFE_INTEGER,
  maxPendingBytes: Number.MAX_SAFE_INTEGER,
  closeTimeoutMs: 2_000,
}

export class NsqToNsq {
  readonly #values: NsqToNsqOptions
  readonly #producers: readonly Producer[]
  readonly #consumers: readonly Consumer[]
  readonly #delivery: ToOne<OutgoingMessage>
  readonly #keyed: ByKey<OutgoingMessage>
  readonly #keyOf: (message: Message) => string | undefined
  readonly #line: TrafficLine
  readonly #stop = new AbortController()

  /** @throws {FatalError} */
  static async start(
    values: NsqToNsqOptions,
    { fail }: Pick<ToolContext, 'fail'>,
  ): Promise<NsqToNsq> {
    const tool = new NsqToNsq(values)
    for (const consumer of tool.#consumers) {
      failWithoutReplay(consumer, fail)
      await startConsumer(
        consumer,
        (message) => tool.#handle(message, consumer.topic),
        values.nsqdTcpAddresses,
      )
    }
    return tool
  }

  private constructor(values: NsqToNsqOptions) {
    const {
      topics,
      channel,
      destinations: addresses,
      mode,
      retries,
      statusEvery,
      maxInFlight,
    } = values
    this.#values = values
    this.#producers = addresses.map((nsqd) =>
      makeProducer(PROGRAM, nsqd, values.producerOpt, PRODUCER_DEFAULTS),
    )
    this.#consumers = topics.map((topic) =>
      makeConsumer(
        { program: PROGRAM, topic, channel },
        values,
        // A message that no destination accepts is retried indefinitely.
        { maxAttempts: 0 },
        { autoTouch: true, headers: true },
      ),
    )
    const reports = new LatencyReports(addresses, statusEvery, logLine)
    const logger = libraryLogger()
    const destinations = new Destinations(
      this.#producers.map(destinationOf),
      maxInFlight * topics.length,
      {
        onSent: (index, tookMs) => reports.add(index, tookMs),
        onFailed: (index, error, tookMs) => {
          reports.add(index, tookMs)
          logger.warn(`(${addresses[index]}) ${errorText(error)}`)
        },
      },
    )
    const size = addresses.length
    const pool = poolOf(mode, { size }) ?? new RoundRobin({ size })
    this.#delivery = new ToOne({ destinations, pool, retries })
    this.#keyed = new ByKey({ destinations, nodes: this.#producers, retries })
    this.#keyOf = size > 1 ? keyFinder(values.key) : () => undefined
    this.#line = new TrafficLine('sent', () => this.#inFlight())
  }

  /** Waits for publishes in progress and requeues the other messages. */
  async close(): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#consumers.map((consumer) => consumer.close()))
    await Promise.all(this.#producers.map((producer) => producer.close()))
    this.#line.stop()
  }

  async #handle(message: Message, source: string): Promise<void> {
    const body = this.#filtered(message)
    if (body === undefined) return
    try {
      const { topics, destinationTopic } = this.#values
      const isMerged = destinationTopic !== '' && new Set(topics).size > 1
      const route = { source, destination: destinationTopic || source, isMerged }
      const outgoing = outgoingOf(message, body, route)
      const key = this.#keyOf(message)
      if (key === undefined) await this.#delivery.deliver(outgoing, message.id, this.#stop.signal)
      else await this.#keyed.deliver(outgoing, key, this.#stop.signal)
      this.#line.done()
    } catch (error) {
      this.#line.failed()
      throw error
    }
  }

  /**
   * The part of a message to pass on; undefined for nothing. @throws {Error} when the message should be requeued.
   */
  #filtered({ body }: Message): Uint8Array | undefined {
    if (!isFiltering(this.#values)) return body
    const verdict = applyFilter(body, this.#values)
    if (verdict.kind === 'forward') return verdict.body
    if (verdict.kind === 'missing') {
      throw new Error('ERROR: missing field to check required value')
    }
    if (verdict.kind === 'undecodable') logLine(`ERROR: Unable to decode json: ${shown(body)}`)
    return undefined
  }

  #inFlight(): number {
    return this.#consumers.reduce((sum, { stats }) => sum + stats.messagesInFlight, 0)
  }
}

function destinationOf(producer: Producer): Destination<OutgoingMessage> {
  return {
    name: producer.address,
    send: (message) => forward(producer, message),
  }
}

function shown(body: Buffer): string {
  const text = body.toString()
  return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text
}
