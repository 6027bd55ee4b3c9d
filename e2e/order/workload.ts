import { parseChannelName, parseTopicName } from '@tsq/protocol'
import { KeyProgress, type NsqdProcess, type Random } from '@tsq/testing'

import type { Connection } from '../crash/connection.ts'
import { assertNoFailure, type Workload } from '../crash/kill-loop.ts'
import { DRAIN_LIMIT_MS } from '../crash/numbered.ts'
import { consume } from './consumer.ts'
import { countsOf, type Publisher, publishersOf } from './publisher.ts'

const NAMES = { topic: parseTopicName('orders')!, channel: parseChannelName('billing')! }
const PUBLISHERS = 8
const CONSUMERS = 8
const KEYS = 1_000

/** Every message of a thousand keys must be delivered, and only after its predecessor was finished. */
export class OrderWorkload implements Workload {
  readonly maxUptimeMs = 600
  readonly #random: Random
  readonly #progress = new KeyProgress()
  readonly #publishers: readonly Publisher[]

  constructor(random: Random) {
    this.#random = random
    this.#publishers = publishersOf(NAMES.topic, random, { count: PUBLISHERS, keys: KEYS })
  }

  async prepare(nsqd: NsqdProcess): Promise<void> {
    await nsqd.createTopic(NAMES.topic, NAMES.channel)
    await nsqd.configureTopic(NAMES.topic, { order_by: 'json:/key' })
  }

  run(port: number): Promise<unknown> {
    const publishing = this.#publishers.map((publisher) => publisher.run(port))
    return Promise.all([...publishing, ...this.#consume(port).map(({ closed }) => closed)])
  }

  async verify(nsqd: NsqdProcess): Promise<number> {
    await Promise.all(this.#publishers.map((publisher) => publisher.run(nsqd.tcpPort, true)))
    this.#consume(nsqd.tcpPort)
    await nsqd.drained(NAMES.topic, NAMES.channel, DRAIN_LIMIT_MS)
    assertNoFailure([this.#progress, ...this.#publishers])
    const counts = countsOf(this.#publishers)
    this.#progress.assertComplete(counts)
    return [...counts.values()].reduce((sum, count) => sum + count, 0)
  }

  #consume(port: number): Connection[] {
    return Array.from({ length: CONSUMERS }, () =>
      consume(port, NAMES, this.#progress, this.#random),
    )
  }
}
