import { parseChannelName, parseTopicName } from '@tsq/protocol'
import type { NsqdProcess, Random } from '@tsq/testing'

import { assertNoFailure, type Workload } from '../crash/kill-loop.ts'
import { checkStored, readAll } from '../crash/numbered.ts'
import { Repeater } from './repeater.ts'

const NAMES = { topic: parseTopicName('orders')!, channel: parseChannelName('all')! }
const REPEATERS = 4

/** Each id is published one to three times, and again after every missing response. It must be stored exactly once. */
export class DedupeWorkload implements Workload {
  readonly maxUptimeMs = 500
  readonly #repeaters: readonly Repeater[]
  #lastId = 0

  constructor(random: Random) {
    const nextId = (): number => ++this.#lastId
    this.#repeaters = Array.from(
      { length: REPEATERS },
      () => new Repeater(NAMES.topic, random, nextId),
    )
  }

  async prepare(nsqd: NsqdProcess): Promise<void> {
    await nsqd.createTopic(NAMES.topic, NAMES.channel)
    await nsqd.configureTopic(NAMES.topic, { dedupe_by: 'json:/id' })
  }

  run(port: number): Promise<unknown> {
    return Promise.all(this.#repeaters.map((repeater) => repeater.run(port)))
  }

  async verify(nsqd: NsqdProcess): Promise<number> {
    await Promise.all(this.#repeaters.map((repeater) => repeater.run(nsqd.tcpPort, true)))
    assertNoFailure(this.#repeaters)
    const count = this.#lastId
    const acknowledged = new Set(this.#repeaters.flatMap((repeater) => [...repeater.acknowledged]))
    if (acknowledged.size !== count)
      throw new Error(`${acknowledged.size} of ${count} acknowledged`)
    checkStored(await readAll(nsqd, NAMES, count), count)
    return count
  }
}
