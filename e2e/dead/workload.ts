import { setTimeout as sleep } from 'node:timers/promises'

import { parseChannelName, parseTopicName } from '@tsq/protocol'
import type { NsqdProcess, Random } from '@tsq/testing'

import { assertNoFailure, type Workload } from '../crash/kill-loop.ts'
import { checkStored, DRAIN_LIMIT_MS, type Names, readAll } from '../crash/numbered.ts'
import { Repeater } from '../dedupe/repeater.ts'
import { FailingConsumer } from './failing-consumer.ts'

const BILLING: Names = {
  topic: parseTopicName('orders')!,
  channel: parseChannelName('billing')!,
}
const DEAD_LETTERS: Names = {
  topic: parseTopicName('orders.billing.dead')!,
  channel: parseChannelName('kept')!,
}
const MAX_ATTEMPTS = 2
const PUBLISHERS = 2
const CONSUMERS = 3
const RECONNECT_MS = 5

/** Consumers fail every message. Each must leave its channel, and be among the dead letters exactly once. */
export class DeadLetterWorkload implements Workload {
  readonly maxUptimeMs = 1_200
  failure: Error | undefined
  readonly #random: Random
  readonly #publishers: readonly Repeater[]
  #lastId = 0

  constructor(random: Random) {
    this.#random = random
    const nextId = (): number => ++this.#lastId
    this.#publishers = Array.from(
      { length: PUBLISHERS },
      () => new Repeater(BILLING.topic, random, nextId),
    )
  }

  async prepare(nsqd: NsqdProcess): Promise<void> {
    await nsqd.createTopic(BILLING.topic, BILLING.channel)
    // A publish that is repeated after a kill is stored once, so that each number stands for one message.
    await nsqd.configureTopic(BILLING.topic, { dedupe_by: 'json:/id', max_attempts: MAX_ATTEMPTS })
  }

  run(port: number, killed: AbortSignal): Promise<unknown> {
    return Promise.all([
      ...this.#publishers.map((publisher) => publisher.run(port)),
      ...Array.from({ length: CONSUMERS }, () => this.#failAll(port, killed)),
    ])
  }

  async verify(nsqd: NsqdProcess): Promise<number> {
    await Promise.all(this.#publishers.map((publisher) => publisher.run(nsqd.tcpPort, true)))
    const over = new AbortController()
    // The messages of a lost connection are redelivered alone, so each timeout among them would stop
    // this only consumer for a second. A long run's backlog would then take minutes.
    const failing = this.#failAll(nsqd.tcpPort, over.signal, false)
    await nsqd.drained(BILLING.topic, BILLING.channel, DRAIN_LIMIT_MS).finally(() => over.abort())
    await failing
    assertNoFailure([this, ...this.#publishers])
    checkStored(await readAll(nsqd, DEAD_LETTERS, this.#lastId), this.#lastId)
    return this.#lastId
  }

  /** Replaces each consumer that disconnects. */
  async #failAll(port: number, over: AbortSignal, mayDisconnect = true): Promise<void> {
    while (!over.aborted) {
      const consumer = new FailingConsumer(port, BILLING, this.#random, MAX_ATTEMPTS, mayDisconnect)
      const close = (): void => consumer.close()
      over.addEventListener('abort', close)
      await consumer.closed
      over.removeEventListener('abort', close)
      this.failure ??= consumer.failure
      await sleep(RECONNECT_MS)
    }
  }
}
