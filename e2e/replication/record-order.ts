import { setTimeout as sleep } from 'node:timers/promises'

import type { NatsLink } from '@tsq/cluster/nats'
import { batchesIn } from '@tsq/cluster/testing'

const POLL_MS = 500

/**
 * Follows a replica stream, and checks that it has each message once and in order. Compaction must not copy records
 * forward meanwhile.
 *
 * It reads continuously, because delivered messages are soon purged.
 */
export class RecordOrder {
  readonly home: string
  /** Records read so far. */
  count = 0
  readonly #replicaStreams: NatsLink['replicaStreams']
  #next = 1
  /** The end of each topic, by its epoch. */
  readonly #ends = new Map<number, number>()
  #fault: string | undefined
  readonly #stop = new AbortController()
  readonly #reading: Promise<void>

  constructor(replicaStreams: NatsLink['replicaStreams'], streamName: string) {
    this.#replicaStreams = replicaStreams
    this.home = streamName
    this.#reading = this.#run()
  }

  /** @throws if a message is missing, duplicated or out of order. */
  check(): void {
    if (this.#fault !== undefined) throw new Error(`home ${this.home}: ${this.#fault}`)
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#reading
  }

  async #run(): Promise<void> {
    while (this.#fault === undefined && !this.#stop.signal.aborted) {
      try {
        await this.#readOn()
      } catch {
        // NATS is unavailable.
      }
      await sleep(POLL_MS, undefined, { ref: false })
    }
  }

  async #readOn(): Promise<void> {
    const records = await this.#replicaStreams.read(this.home, this.#next)
    const first = records[0]?.number ?? this.#next
    if (first > this.#next) {
      if (!(await this.#isPurged(first)))
        this.#fault ??= `record ${first} follows ${this.#next - 1}`
      this.#ends.clear()
    }
    this.#next = Math.max(first, this.#next)
    for (const { number, record } of records) this.#take(number, record)
  }

  async #isPurged(end: number): Promise<boolean> {
    const view = (await this.#replicaStreams.list()).find(
      ({ streamName }) => streamName === this.home,
    )
    return view !== undefined && view.first >= end
  }

  #take(number: number, record: Buffer): void {
    if (number !== this.#next) this.#fault ??= `record ${number} follows ${this.#next - 1}`
    this.#next = number + 1
    this.count++
    for (const { topic, firstSequence, count } of batchesIn(record)) {
      const end = this.#ends.get(topic) ?? firstSequence
      if (firstSequence !== end) {
        this.#fault ??= `record ${number} has message ${firstSequence}, not ${end}`
      }
      this.#ends.set(topic, firstSequence + count)
    }
  }
}
