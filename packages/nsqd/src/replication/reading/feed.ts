import { type Clock, Holes } from '@tsq/broker'

import { StreamGone, type ReplicaStreams, type StoredRecord } from '../stream/replica-streams.ts'
import { type HomeRecord, readRecord } from '../record/record.ts'

const RETRY_MS = 1_000
/** Then the stream has really lost its newest records. */
const MOST_TRIES = 30

export interface FedRecord {
  readonly number: number
  /** As it is stored. */
  readonly bytes: Buffer
  readonly record: HomeRecord
}

/**
 * Reads the records of a stream in their order.
 *
 * Any server may answer, so the newest records may be missing. Those, and damaged ones, are requested from the stream's leader.
 */
export class Feed {
  /** Of the records read so far. */
  bytes = 0
  /** Numbers of records that no server has any more, though nobody purged them. */
  readonly lost = new Holes()
  readonly #replicaStreams: ReplicaStreams
  readonly #home: string
  readonly #clock: Clock
  readonly #signal: AbortSignal
  /** Rejects once nobody reads any more. */
  #stopped: Promise<never> | undefined

  /** @param signal ends all waiting. */
  constructor(replicaStreams: ReplicaStreams, home: string, clock: Clock, signal: AbortSignal) {
    this.#replicaStreams = replicaStreams
    this.#home = home
    this.#clock = clock
    this.#signal = signal
  }

  /**
   * The records `from`…`end`, exclusive, without those that were purged.
   *
   * `anew` says that a purge took records that were to be read next. The next one is the first that is left, and what came before may
   * no longer be true.
   *
   * @param end the number of a record that was acknowledged.
   * @throws {StreamGone}, or the reason to stop.
   */
  async *read(from: number, end: number): AsyncGenerator<FedRecord | 'anew'> {
    const signal = this.#signal
    signal.throwIfAborted()
    let stop!: () => void
    this.#stopped = new Promise((_, reject) => {
      stop = () => reject((signal.reason as Error | undefined) ?? new Error('all is read'))
    })
    this.#stopped.catch(() => undefined)
    signal.addEventListener('abort', stop)
    try {
      yield* this.#read(from, end)
    } finally {
      signal.removeEventListener('abort', stop)
      // What was asked for ahead is not asked for again.
      stop()
    }
  }

  async *#read(from: number, end: number): AsyncGenerator<FedRecord | 'anew'> {
    let next = from
    let ahead = this.#page(next)
    while (next < end) {
      const page = await ahead
      // Without an answer from this server, the leader is asked for one record.
      const pageEnd = Math.min(Math.max((page.at(-1)?.number ?? 0) + 1, next + 1), end)
      // It arrives while this one is used.
      if (pageEnd < end) ahead = this.#page(pageEnd)
      for (let i = 0; next < pageEnd;) {
        while (i < page.length && page[i]!.number < next) i += 1
        const found = readStored(next, page[i]) ?? (await this.#fromLeader(next))
        if (typeof found === 'number') {
          next = found
          yield 'anew'
          ahead = this.#page(next)
          break
        }
        next += 1
        if (found === undefined) continue
        this.bytes += found.bytes.length
        yield found
      }
    }
  }

  #page(from: number): Promise<StoredRecord[]> {
    const page = this.#answer(() => this.#replicaStreams.read(this.#home, from))
    // Nobody waits for it if reading ends before.
    page.catch(() => undefined)
    return page
  }

  /** The record; or the number of the first one that is left, if this one was purged; or undefined if it is lost. */
  #fromLeader(number: number): Promise<FedRecord | number | undefined> {
    let tries = 0
    return this.#answer(async () => {
      const stored = await this.#replicaStreams.stream(this.#home).firstFrom(number)
      const found = readStored(number, stored)
      if (found !== undefined) return found
      const view = (await this.#replicaStreams.list()).find(({ home }) => home === this.#home)
      if (view === undefined) throw new StreamGone(`home ${this.#home} was deleted`)
      if (!view.isLed) throw new Error('nobody leads the stream')
      if (view.first > number) return view.first
      // A record behind all of these was acknowledged. Whoever lacks it led the stream before, and does not know yet that it is over.
      if (stored === undefined && ++tries < MOST_TRIES)
        throw new Error('it lacks the newest records')
      this.lost.add(number, number + 1)
      return undefined
    })
  }

  /** Asks until there is an answer. */
  async #answer<T>(ask: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await Promise.race([ask(), this.#stopped!])
      } catch (error) {
        if (error instanceof StreamGone) throw error
      }
      // Throws at once if this is to stop.
      await Promise.race([
        this.#stopped!,
        new Promise<void>((resolve) => this.#clock.after(RETRY_MS, resolve)),
      ])
    }
  }
}

function readStored(number: number, stored: StoredRecord | undefined): FedRecord | undefined {
  if (stored?.number !== number) return undefined
  const record = readRecord(stored.record)
  return record && { number, bytes: stored.record, record }
}
