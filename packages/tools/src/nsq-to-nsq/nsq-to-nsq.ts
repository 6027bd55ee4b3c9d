// Publishes the messages of topics to other nsqds. A message is finished once a destination has answered OK, or
// when the filter drops it.

import type { Consumer, Message, MessageHeaders, Producer } from '@tsq/client'
import { parseJson, stringifyJson } from '@tsq/daemon/json'
import { RawJson } from '@tsq/protocol'

import { makeConsumer, makeProducer, startConsumer } from '../common/clients.ts'
import { libraryLogger, logLine } from '../common/go-log.ts'
import type { ToolContext } from '../common/run-tool.ts'
import { failWithoutReplay } from '../common/since.ts'
import { ByKey } from '../delivery/by-key.ts'
import { LatencyReports } from '../delivery/latency-report.ts'
import { Outlets, type Outlet } from '../delivery/outlets.ts'
import { RoundRobin } from '../delivery/pool.ts'
import { poolOf } from '../delivery/pools.ts'
import { ToOne } from '../delivery/to-one.ts'
import { TrafficLine } from '../delivery/traffic-line.ts'
import { isFiltering, judge } from './json-filter.ts'
import { keyFinder } from './key.ts'
import type { NsqToNsqOptions } from './options.ts'

const PROGRAM = 'nsq_to_nsq'
/** How much of a message that can't be decoded is shown. */
const SHOWN_CHARACTERS = 1_000
/** The consumers limit what is pending, and a destination that is down is skipped at once. */
const PRODUCER_DEFAULTS = {
  offlineQueue: false,
  // What a destination can't take is left out, as for every consumer that knows no headers.
  optionalHeaders: true,
  maxPendingMessages: Number.MAX_SAFE_INTEGER,
  maxPendingBytes: Number.MAX_SAFE_INTEGER,
  closeTimeoutMs: 2_000,
}

/** What nsqd did at the source must not happen once more. */
const NOT_PASSED_ON = new Set(['##defer', '##trace_id'])

interface Parcel {
  readonly topic: string
  readonly body: Uint8Array
  readonly headers: MessageHeaders
}

export class NsqToNsq {
  readonly #values: NsqToNsqOptions
  readonly #producers: readonly Producer[]
  readonly #consumers: readonly Consumer[]
  readonly #delivery: ToOne<Parcel>
  readonly #keyed: ByKey<Parcel>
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
      const topic = values.destinationTopic === '' ? consumer.topic : values.destinationTopic
      await startConsumer(
        consumer,
        (message) => tool.#handle(message, topic),
        values.nsqdTcpAddresses,
      )
    }
    return tool
  }

  private constructor(values: NsqToNsqOptions) {
    const { topics, channel, destinations, mode, retries, statusEvery, maxInFlight } = values
    this.#values = values
    this.#producers = destinations.map((nsqd) =>
      makeProducer(PROGRAM, nsqd, values.producerOpt, PRODUCER_DEFAULTS),
    )
    this.#consumers = topics.map((topic) =>
      makeConsumer(
        { program: PROGRAM, topic, channel },
        values,
        // A message that no destination takes stays in its queue, however often it was tried.
        { maxAttempts: 0 },
        { autoTouch: true, headers: true },
      ),
    )
    const reports = new LatencyReports(destinations, statusEvery, logLine)
    const logger = libraryLogger()
    const outlets = new Outlets(this.#producers.map(outletOf), maxInFlight * topics.length, {
      onSent: (index, tookMs) => reports.add(index, tookMs),
      onFailed: (index, error, tookMs) => {
        reports.add(index, tookMs)
        logger.warn(`(${destinations[index]}) ${error.message}`)
      },
    })
    const size = destinations.length
    const pool = poolOf(mode, { size }) ?? new RoundRobin({ size })
    this.#delivery = new ToOne({ outlets, pool, retries })
    this.#keyed = new ByKey({ outlets, destinations: this.#producers, retries })
    this.#keyOf = size > 1 ? keyFinder(values.key) : () => undefined
    this.#line = new TrafficLine('sent', () => this.#inHand())
  }

  /** Waits for publishes under way and requeues the other messages. */
  async close(): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#consumers.map((consumer) => consumer.close()))
    await Promise.all(this.#producers.map((producer) => producer.close()))
    this.#line.stop()
  }

  async #handle(message: Message, topic: string): Promise<void> {
    const body = this.#filtered(message)
    if (body === undefined) return
    try {
      const parcel = { topic, body, headers: passedOn(message) }
      const key = this.#keyOf(message)
      if (key === undefined) await this.#delivery.deliver(parcel, message.id, this.#stop.signal)
      else await this.#keyed.deliver(parcel, key, this.#stop.signal)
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
    const verdict = judge(body, this.#values)
    if (verdict.kind === 'forward') return verdict.body
    if (verdict.kind === 'missing') {
      throw new Error('ERROR: missing field to check required value')
    }
    if (verdict.kind === 'undecodable') logLine(`ERROR: Unable to decode json: ${shown(body)}`)
    return undefined
  }

  #inHand(): number {
    return this.#consumers.reduce((sum, { stats }) => sum + stats.messagesInFlight, 0)
  }
}

function outletOf(producer: Producer): Outlet<Parcel> {
  return {
    name: producer.address,
    send: ({ topic, body, headers }) => producer.publish(topic, body, { headers }),
  }
}

function passedOn({ headersText }: Message): MessageHeaders {
  const headers = parseJson(headersText) as MessageHeaders
  const kept = Object.entries(headers).filter(([name]) => !NOT_PASSED_ON.has(name))
  return Object.fromEntries(kept.map(([name, value]) => [name, new RawJson(stringifyJson(value))]))
}

function shown(body: Buffer): string {
  const text = body.toString()
  return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text
}
