import { BATCH_HEADER_BYTES, type Clock, emptyBatchHeader, readBatchHeader } from '@tsq/broker'
import type { Random } from '@tsq/testing'
import { HeldMessages } from '@tsq/testing/simulation'

import type { StoredRecord, RecordStream } from '../../../src/replication/stream/replica-streams.ts'
import { channelNameIn } from '../../../src/replication/record/entries.ts'
import { ENTRY, readRecord, RECORD_HEADER_BYTES } from '../../../src/replication/record/record.ts'

const RESPONSE_MS = 2_000

/** What the network does to a request. */
export type Outcome = 'arrives' | 'is lost' | 'is not answered' | 'arrives twice' | 'is refused'

const OUTCOMES: readonly (readonly [number, Outcome])[] = [
  [88, 'arrives'],
  [3, 'is lost'],
  [4, 'is not answered'],
  [3, 'arrives twice'],
  [2, 'is refused'],
]

/** One stream, behind a network that delivers requests and responses only on demand. */
export class Cluster {
  readonly records = new Map<number, Buffer>()
  first = 1
  last = 0
  purges = 0
  /** Records other than heartbeats. */
  ownerRecords = 0
  /** If unset, everything arrives in order. */
  faults: Random | undefined
  /** Receives a trace of the events. */
  trace: string[] | undefined
  readonly #inTransit = new HeldMessages()

  append(record: Uint8Array, last: number): number | undefined {
    if (this.last !== last) return undefined
    this.last += 1
    this.records.set(this.last, record as Buffer)
    if (record.length > RECORD_HEADER_BYTES) this.ownerRecords += 1
    this.trace?.push(`        ${this.last}: ${describe(record as Buffer)}`)
    return this.last
  }

  firstFrom(number: number): StoredRecord | undefined {
    const first = Math.max(number, this.first)
    const record = this.records.get(first)
    return record && { number: first, record }
  }

  purge(number: number): void {
    this.purges += 1
    this.trace?.push(`        purged below ${number}`)
    for (; this.first < Math.min(number, this.last + 1); this.first++) {
      this.records.delete(this.first)
    }
  }

  get bytes(): number {
    let bytes = 0
    for (const record of this.records.values()) bytes += record.length
    return bytes
  }

  request<T>(connection: Connection, serve: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const outcome = this.faults?.weighted(OUTCOMES) ?? 'arrives'
      const response = (run: () => void): void => {
        this.#inTransit.send(() => {
          if (!connection.isClosed) run()
        })
      }
      if (outcome === 'is lost') return
      if (outcome === 'is refused') {
        response(() => reject(new Error('no responders')))
        return
      }
      const arrive = (): void => {
        const served = serve()
        if (outcome !== 'is not answered') response(() => resolve(served))
      }
      this.#inTransit.send(arrive)
      if (outcome === 'arrives twice') this.#inTransit.send(arrive)
    })
  }

  get isIdle(): boolean {
    return this.#inTransit.count === 0
  }

  /** Delivers one request or response. With faults enabled they may be reordered. */
  step(): void {
    const at = this.faults?.chance(0.3) === true ? this.faults.below(this.#inTransit.count) : 0
    this.#inTransit.deliver(at)
  }
}

/** One process's connection to the stream. */
export class Connection implements RecordStream {
  /** The process is dead. Its outstanding requests may still take effect. */
  isClosed = false
  readonly #cluster: Cluster
  readonly #clock: Clock

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster
    this.#clock = clock
  }

  append(record: Uint8Array, last: number): Promise<number | undefined> {
    // The caller reuses the buffer.
    const copy = Buffer.from(record)
    return this.#cluster.request(this, () => this.#cluster.append(copy, last))
  }

  firstFrom(number: number): Promise<StoredRecord | undefined> {
    return this.#cluster.request(this, () => this.#cluster.firstFrom(number))
  }

  reconnect(): void {}

  purge(number: number): Promise<void> {
    const late = new Promise<void>((_, reject) => {
      this.#clock.after(RESPONSE_MS, () => reject(new Error('no answer')))
    })
    return Promise.race([this.#cluster.request(this, () => this.#cluster.purge(number)), late])
  }
}

function describe(record: Buffer): string {
  const { term, entries } = readRecord(record)!
  const texts = entries.map(({ kind, topic, isMore, body }) => {
    const name = Object.entries(ENTRY).find(([, known]) => known === kind)![0]
    const header = emptyBatchHeader()
    const isBatch = kind === ENTRY.batch && body.length >= BATCH_HEADER_BYTES
    const what =
      isBatch && readBatchHeader(body, 0, header)
        ? ` ${header.firstSequence}+${header.count}`
        : ` ${channelNameIn(body) ?? ''}`
    if (process.env['VERBOSE'] && kind === ENTRY.topic)
      return `${isMore ? '…' : ''} ${body.toString()}`
    return `${name}${isMore ? '…' : ''} ${topic}${kind === ENTRY.channel || isBatch ? what : ''}`
  })
  return `term ${term}: ${texts.join(', ')}`
}
