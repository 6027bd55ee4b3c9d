// Gives one partition to a queue that has several. See docs/dev/partitions.md#queues-with-several-partitions.

import type { TopicName } from '@tsq/protocol'

import type { TopicEntry } from '../catalog/entry.ts'
import { isQueue } from '../catalog/queue.ts'
import type { OperationsContext } from '../operations-context.ts'
import { STABLE_MS } from './number-keys.ts'

/** After a change that has failed, whose pause the queue's producers have felt. */
const BACKOFF_MS = 60_000

export class SpreadQueuesMigration {
  readonly #context: OperationsContext
  readonly #setOnePartition: (name: TopicName) => Promise<void>
  /** The queues with several partitions, each with the earliest time of its next attempt. */
  readonly #nextMs = new Map<TopicName, number>()
  #isRunning = false

  constructor(context: OperationsContext, setOnePartition: (name: TopicName) => Promise<void>) {
    this.#context = context
    this.#setOnePartition = setOnePartition
  }

  /** Call with every entry that is read. */
  entryChanged(entry: TopicEntry): void {
    const isSpread = (entry.layout?.partitions.length ?? 0) > 1 && isQueue(entry)
    if (isSpread) this.#nextMs.getOrInsert(entry.name, 0)
    else this.#nextMs.delete(entry.name)
  }

  /** Call once a second. The leader of a queue's first partition migrates it, and one queue at a time. */
  tick(): void {
    const { catalog, clock, peers, shards } = this.#context
    if (this.#isRunning || this.#nextMs.size === 0) return
    if (peers.lacking('homes').length > 0 || peers.all.some(({ upMs }) => upMs < STABLE_MS)) return
    for (const [name, nextMs] of this.#nextMs) {
      const { partitions, resize, isRestoring } = catalog.get(name)!.layout!
      if (clock.now() < nextMs || resize !== undefined || isRestoring) continue
      if (shards.led.has(partitions[0]!.shard)) return void this.#migrate(name)
    }
  }

  async #migrate(name: TopicName): Promise<void> {
    const { clock, logger, signal } = this.#context
    this.#isRunning = true
    try {
      await this.#setOnePartition(name)
      logger.info(`queue ${name} now has one partition. Its others deliver the jobs that they have`)
    } catch (error) {
      if (this.#nextMs.has(name)) this.#nextMs.set(name, clock.now() + BACKOFF_MS)
      const text = `cannot give queue ${name} one partition yet - ${(error as Error).message}`
      if (!signal.aborted) logger.info(text)
    } finally {
      this.#isRunning = false
    }
  }
}
