// Publishes one batch of rows: keys in parallel, and each key's next row only after the previous one's OK.

import {
  ArgumentError,
  IdTakenError,
  type ProducerPool,
  type PublishOptions,
  ServerError,
} from '@tsq/client'
import { encodeHeaders, ID_TAKEN, RawJson, SKIP_HEADER, withLimitHint } from '@tsq/protocol'

import type { Failure, Row } from '../sql/table.ts'
import type { Limits } from './limits.ts'
import { ROUTING_KEY, RowOrder, type TopicFacts } from './row-order.ts'
import { planLanes } from './superseding.ts'

/** nsqd's refusals of the message itself. Any other error is about the topic, the node or the relay's permissions. */
const INVALID_MESSAGE_CODES: ReadonlySet<string> = new Set(['E_BAD_MESSAGE', 'E_BAD_TOPIC'])

/** nsqd's refusal of a delay, with the topic's limit. */
const DELAY_TOO_LONG = /header ##defer \d+ out of range 0-(\d+)/
/** nsqd's refusal of a key. A setting of the topic ends it, so the topic's rows wait for that. */
const KEY_UNUSED = /the key orders nothing/
const TOO_BIG = /message too big \d+ > (\d+)/

const TAKEN = `${ID_TAKEN}: the id is taken by a message with other content or another due time; give the row another id, or add the header ${SKIP_HEADER} to skip it, ##replace to replace the pending job, or ##reuse if the id is free once its job has ended`

type Publisher = Pick<ProducerPool, 'publish'>

/** A row that is in neither list stays in the outbox. */
export interface BatchResult {
  readonly published: Row[]
  readonly invalid: Failure[]
  /** The first error of each topic that was given up for this batch. */
  readonly refused: Map<string, Error>
  /** The limit of each topic that refused a delay. Such a row waits until it is within the limit. */
  readonly delayLimits: Map<string, number>
}

export interface BatchOptions {
  readonly maxMessageBytes: number
  readonly limits: Limits
  readonly topics?: TopicFacts | undefined
  /** When it is aborted, no further row is sent. */
  readonly stopping: AbortSignal
  /** When it is aborted, no response is waited for. */
  readonly abandoning: AbortSignal
}

export function publishBatch(
  producer: Publisher,
  rows: readonly Row[],
  options: BatchOptions,
): Promise<BatchResult> {
  return new Batch(producer, options).publish(rows)
}

/**
 * nsqd closes the connection at each refusal, and the producer sends the later rows again on a new one. So after a
 * refusal, every pending row that would be refused for the same reason is aborted.
 */
class Batch {
  readonly #result: BatchResult = {
    published: [],
    invalid: [],
    refused: new Map(),
    delayLimits: new Map(),
  }
  readonly #producer: Publisher
  readonly #options: BatchOptions
  readonly #order: RowOrder
  readonly #topics = new Map<string, AbortController>()
  /** The pending rows that may exceed a limit. The others share their topic's controller. */
  readonly #doubtful = new Map<Row, AbortController>()
  #nsqdMaxBytes = Infinity

  constructor(producer: Publisher, options: BatchOptions) {
    this.#producer = producer
    this.#options = options
    this.#order = new RowOrder(options.topics)
  }

  async publish(all: readonly Row[]): Promise<BatchResult> {
    if (this.#options.topics !== undefined) await this.#order.prepare(all)
    const { rows, laneOf } = planLanes(all, this.#order.keyOf)
    const { abandoning } = this.#options
    const abandon = (): void => {
      for (const one of [...this.#topics.values(), ...this.#doubtful.values()]) one.abort()
    }
    abandoning.addEventListener('abort', abandon)
    const lanes = [...Map.groupBy(rows, (row) => row.topic).values()].flatMap((ofTopic) => {
      const topic = new AbortController()
      this.#topics.set(ofTopic[0]!.topic, topic)
      return [...Map.groupBy(ofTopic, laneOf).values()].map((lane) =>
        this.#publishInOrder(lane, topic),
      )
    })
    await Promise.all(lanes)
    abandoning.removeEventListener('abort', abandon)
    return this.#result
  }

  async #publishInOrder(lane: readonly Row[], topic: AbortController): Promise<void> {
    const { limits, stopping } = this.#options
    for (const row of lane) {
      if (topic.signal.aborted || stopping.aborted) return
      // A deferred message is exempt from its key's order, so the key's later rows continue.
      if (this.#setAsideForSize(row) || this.#isTooDistant(row)) continue
      const isDoubtful = (row.delayMs ?? 0) > 0 || row.size > limits.acceptedBytes
      const controller = isDoubtful ? new AbortController() : topic
      if (isDoubtful) this.#doubtful.set(row, controller)
      try {
        const options = optionsOf(row, controller.signal)
        const body = (row.body ?? row.bytes)!
        await this.#order.publish(row, (routingKey) => {
          const routed = { ...options, [ROUTING_KEY]: routingKey }
          return this.#producer.publish(row.topic, body, routingKey ? routed : options)
        })
        this.#result.published.push(row)
        limits.acceptedBytes = Math.max(limits.acceptedBytes, row.size)
      } catch (error) {
        if (error === controller.signal.reason) this.#setAsideForSize(row)
        else this.#onFailed(row, error as Error, topic)
      }
      if (isDoubtful) this.#doubtful.delete(row)
    }
  }

  #onFailed(row: Row, error: Error, topic: AbortController): void {
    const { limits } = this.#options
    const serverText = error instanceof ServerError ? error.serverText : ''
    const maxDelay = DELAY_TOO_LONG.exec(serverText)?.[1]
    if (maxDelay !== undefined) {
      limits.onDelayRefused(row.topic, Number(maxDelay))
      this.#result.delayLimits.set(row.topic, Number(maxDelay))
      this.#abortWhere((other) => this.#isTooDistant(other))
    } else if (error instanceof IdTakenError) {
      this.#result.invalid.push({ row, reason: TAKEN })
    } else if (isInvalidMessage(error)) {
      const text = error instanceof ServerError ? withLimitHint(error.message) : error.message
      const reason = text.replace('the option maxMessageBytes', '--max-msg-size')
      this.#result.invalid.push({ row, reason })
      const maxBytes = TOO_BIG.exec(serverText)?.[1]
      if (maxBytes === undefined) return
      this.#nsqdMaxBytes = Math.min(this.#nsqdMaxBytes, Number(maxBytes))
      limits.acceptedBytes = 0
      this.#abortWhere((other) => this.#sizeProblemOf(other) !== undefined)
    } else if (!topic.signal.aborted) {
      this.#result.refused.set(row.topic, error)
      topic.abort()
      this.#abortWhere((other) => other.topic === row.topic)
    }
  }

  #abortWhere(isAffected: (row: Row) => boolean): void {
    for (const [row, controller] of this.#doubtful) if (isAffected(row)) controller.abort()
  }

  /** A row that is never due is invalid instead. */
  #isTooDistant({ topic, delayMs }: Row): boolean {
    return (
      delayMs !== null && delayMs !== Infinity && delayMs > this.#options.limits.delayMsOf(topic)
    )
  }

  #setAsideForSize(row: Row): boolean {
    const reason = this.#sizeProblemOf(row)
    if (reason !== undefined) this.#result.invalid.push({ row, reason })
    return reason !== undefined
  }

  #sizeProblemOf(row: Row): string | undefined {
    const { maxMessageBytes } = this.#options
    const body = row.body ?? row.bytes
    if (body === null)
      return row.size > maxMessageBytes ? tooBig(row.size, maxMessageBytes) : 'body is empty'
    if (this.#nsqdMaxBytes === Infinity) return undefined
    const headers = { ...rawHeadersOf(row), '##id': row.id, '##key': row.key ?? undefined }
    const size = Buffer.byteLength(body) + Buffer.byteLength(encodeHeaders(headers))
    return size > this.#nsqdMaxBytes ? tooBig(size, this.#nsqdMaxBytes) : undefined
  }
}

function tooBig(size: number, limit: number): string {
  return `message too big ${size} > ${limit} (see --max-msg-size)`
}

function isInvalidMessage(error: Error): boolean {
  if (error instanceof ServerError)
    return INVALID_MESSAGE_CODES.has(error.serverCode) && !KEY_UNUSED.test(error.serverText)
  return error instanceof ArgumentError
}

function rawHeadersOf({ headers }: Row): PublishOptions['headers'] {
  if (headers === null) return undefined
  // nsqd 0.9.0 lets a replacement wait for a run only with this header.
  const all = '##replace' in headers ? { ...headers, '##after': '"true"' } : headers
  return Object.fromEntries(Object.entries(all).map(([name, json]) => [name, new RawJson(json)]))
}

function optionsOf(row: Row, signal: AbortSignal): PublishOptions {
  const { id, key, delayMs } = row
  return {
    signal,
    id,
    key: key ?? undefined,
    delayMs: delayMs !== null && delayMs > 0 ? delayMs : undefined,
    headers: rawHeadersOf(row),
  }
}
