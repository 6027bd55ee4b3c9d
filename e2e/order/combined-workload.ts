import {
  decodeMessage,
  encodeFin,
  encodeRdy,
  encodeReq,
  encodeSub,
  parseChannelName,
  parseTopicName,
} from '@tsq/protocol'
import type { NsqdProcess, Numbered, Random } from '@tsq/testing'

import { Connection } from '../crash/connection.ts'
import { assertNoFailure, type Workload } from '../crash/kill-loop.ts'
import { DRAIN_LIMIT_MS, readAll } from '../crash/numbered.ts'
import { countsOf, idOf, type Publisher, publishersOf } from './publisher.ts'

const BILLING = { topic: parseTopicName('orders')!, channel: parseChannelName('billing')! }
const DEAD_LETTERS = {
  topic: parseTopicName('orders.billing.dead')!,
  channel: parseChannelName('kept')!,
}
const PUBLISHERS = 4
const CONSUMERS = 4
const KEYS = 200
const MAX_ATTEMPTS = 3
const READY_COUNT = 100
const MSG_TIMEOUT_MS = 1_000
/** One in this many messages of a key always fails. */
const POISON_PERIOD = 13
const REQUEUE_CHANCE = 0.05
const TIMEOUT_CHANCE = 0.002
const LONGEST_DELAY_MS = 50

/** What the consumers have seen of one message. */
interface Seen {
  readonly messageId: string
  isFinished: boolean
}

/**
 * Order, deduplication and dead letters on one topic. Publishers repeat messages, and consumers fail some at times and
 * some always. Each message must be stored once, and be finished or a dead letter before its successor is delivered.
 *
 * A consumer cannot tell when a message dies, since a kill may use up an attempt that it never sees. So a message that is
 * overtaken before it was finished is noted, and must be among the dead letters at the end.
 */
export class CombinedWorkload implements Workload {
  readonly maxUptimeMs = 600
  failure: Error | undefined
  readonly #random: Random
  readonly #publishers: readonly Publisher[]
  readonly #seen = new Map<number, Seen>()
  /** The highest number of each key that was delivered. */
  readonly #latest = new Map<number, number>()
  readonly #overtaken = new Set<number>()

  constructor(random: Random) {
    this.#random = random
    this.#publishers = publishersOf(BILLING.topic, random, {
      count: PUBLISHERS,
      keys: KEYS,
      repeats: true,
    })
  }

  async prepare(nsqd: NsqdProcess): Promise<void> {
    await nsqd.createTopic(BILLING.topic, BILLING.channel)
    const settings = { order_by: 'json:/key', dedupe_by: 'json:/id', max_attempts: MAX_ATTEMPTS }
    await nsqd.configureTopic(BILLING.topic, settings)
  }

  run(port: number): Promise<unknown> {
    const publishing = this.#publishers.map((publisher) => publisher.run(port))
    const consuming = Array.from({ length: CONSUMERS }, () => this.#consume(port).closed)
    return Promise.all([...publishing, ...consuming])
  }

  async verify(nsqd: NsqdProcess): Promise<number> {
    await Promise.all(this.#publishers.map((publisher) => publisher.run(nsqd.tcpPort, true)))
    for (let i = 0; i < CONSUMERS; i++) this.#consume(nsqd.tcpPort)
    await nsqd.drained(BILLING.topic, BILLING.channel, DRAIN_LIMIT_MS)
    assertNoFailure([this, ...this.#publishers])
    const dead = await readAll(nsqd, DEAD_LETTERS, 1)
    let total = 0
    for (const [key, count] of countsOf(this.#publishers)) {
      for (let n = 1; n <= count; n++)
        this.#checkOutcome({ key, n }, dead.get(idOf({ key, n }))?.size ?? 0)
      total += count
    }
    return total
  }

  #checkOutcome(message: Numbered, deadLetters: number): void {
    const id = idOf(message)
    if (deadLetters > 1) throw violation(message, `is a dead letter ${deadLetters} times`)
    if (deadLetters === 1) return
    if (this.#overtaken.has(id)) throw violation(message, 'was overtaken, but is no dead letter')
    if (this.#seen.get(id)?.isFinished !== true)
      throw violation(message, 'is neither finished nor a dead letter')
  }

  #consume(port: number): Connection {
    const random = this.#random
    const handle = (data: Buffer): void => {
      const { id, attempts, body } = decodeMessage(data)
      const message = JSON.parse(body.toString()) as Numbered
      const seen = this.#recordDelivery(message, id, attempts)
      if (random.chance(TIMEOUT_CHANCE)) return
      if ((message.key + message.n) % POISON_PERIOD === 0 || random.chance(REQUEUE_CHANCE)) {
        connection.send(encodeReq(id, random.chance(0.5) ? 0 : random.below(LONGEST_DELAY_MS)))
      } else {
        seen.isFinished = true
        connection.send(encodeFin(id))
      }
    }
    // An error means that a message had timed out.
    const frames = { response: () => {}, error: () => {}, message: handle }
    const connection = new Connection(port, frames, { msg_timeout: MSG_TIMEOUT_MS })
    connection.send(encodeSub(BILLING.topic, BILLING.channel))
    connection.send(encodeRdy(READY_COUNT))
    return connection
  }

  #recordDelivery(message: Numbered, messageId: string, attempts: number): Seen {
    const { key, n } = message
    const seen = this.#seen.get(idOf(message)) ?? { messageId, isFinished: false }
    this.#seen.set(idOf(message), seen)
    if (seen.messageId !== messageId) this.failure ??= violation(message, 'is stored twice')
    if (attempts > MAX_ATTEMPTS) this.failure ??= violation(message, `has attempt ${attempts}`)
    const latest = this.#latest.get(key) ?? 1
    for (let earlier = latest; earlier < n; earlier++) {
      const id = idOf({ key, n: earlier })
      if (this.#seen.get(id)?.isFinished !== true) this.#overtaken.add(id)
    }
    this.#latest.set(key, Math.max(latest, n))
    return seen
  }
}

function violation({ key, n }: Numbered, what: string): Error {
  return new Error(`message ${n} of key ${key} ${what}`)
}
