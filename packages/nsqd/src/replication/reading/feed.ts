import { type Clock, Holes, type Note } from '@tsq/broker'

import {
  type Gap,
  type ReplicaStreams,
  type StoredRecord,
  StreamGone,
} from '../stream/replica-streams.ts'
import { type HomeRecord, readRecord } from '../record/record.ts'

const RETRY_MS = 1_000
/** A server that has just restarted takes a few seconds to serve reads, so a loss is believed only after this many tries. */
const TRIES_FOR_A_GAP = 4
/** The same for the newest records, which a former leader lacks without knowing it. */
const TRIES_FOR_THE_END = 30
/** A request that has failed this often is logged. */
const REPORTED_FAILURES = 5

export interface FeedWorld {
  readonly replicaStreams: ReplicaStreams
  readonly clock: Clock
  readonly note?: Note
}

export interface FedRecord {
  readonly number: number
  /** As it is stored. */
  readonly bytes: Buffer
  readonly record: HomeRecord
}

/**
 * Reads the records of a stream in their order.
 *
 * Each page comes from one replica, which may lag or be damaged. What it lacks is recovered from the others.
 */
export class Feed {
  /** Of the records read so far. */
  bytes = 0
  /** Numbers of records that no server has any more, though nobody purged them. */
  readonly lost = new Holes()
  readonly #world: FeedWorld
  readonly #home: string
  readonly #signal: AbortSignal
  /** Rejects once nobody reads any more. */
  #stopped: Promise<never> | undefined
  #triesWithLoss = 0

  /** @param signal ends all waiting. */
  constructor(world: FeedWorld, home: string, signal: AbortSignal) {
    this.#world = world
    this.#home = home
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
    let ahead: Promise<StoredRecord[]> | undefined
    for (let next = from; next < end;) {
      const page = await (ahead ?? this.#page(next))
      const pageEnd = (page.at(-1)?.number ?? 0) + 1
      // It arrives while this one is used.
      ahead = next < pageEnd && pageEnd < end ? this.#page(pageEnd) : undefined
      let i = 0
      do {
        while (i < page.length && page[i]!.number < next) i += 1
        const own = readStored(next, page[i])
        const found = own ?? (await this.#recover(next))
        if ('cause' in found) {
          if (found.cause === 'purged') yield 'anew'
          else this.lost.add(next, Math.min(found.end, end))
          next = found.end
        } else {
          this.bytes += found.bytes.length
          yield found
          next += 1
        }
        // This replica lacks more. Another one sends a whole page faster than single records are recovered.
        if (own === undefined && next !== pageEnd && (page[i]?.number ?? Infinity) > next) {
          ahead = undefined
          break
        }
      } while (next < Math.min(pageEnd, end))
    }
  }

  #page(from: number): Promise<StoredRecord[]> {
    const page = this.#answer(() => this.#world.replicaStreams.read(this.#home, from))
    // Nobody waits for it if reading ends before.
    page.catch(() => undefined)
    return page
  }

  #recover(number: number): Promise<FedRecord | Gap> {
    let tries = 0
    return this.#answer(async () => {
      const found = await this.#world.replicaStreams.recover(this.#home, number)
      if (!('cause' in found)) return readStored(number, found)!
      if (found.cause === 'purged') return found
      // A record after all of these was acknowledged.
      if (found.end === Infinity && ++tries < TRIES_FOR_THE_END)
        throw new Error('NATS lacks the newest records')
      if (++this.#triesWithLoss < TRIES_FOR_A_GAP) throw new Error(`NATS lacks record ${number}`)
      return found
    })
  }

  /** Asks until there is an answer. */
  async #answer<T>(ask: () => Promise<T>): Promise<T> {
    const { clock, note } = this.#world
    const stopped = this.#stopped!
    for (let failures = 1; ; failures++) {
      try {
        return await Promise.race([ask(), stopped])
      } catch (error) {
        if (error instanceof StreamGone) throw error
        if (failures === REPORTED_FAILURES) {
          note?.('warn', `cannot read stream ${this.#home} yet - ${(error as Error).message}`)
        }
      }
      // Throws at once if this is to stop.
      await Promise.race([stopped, new Promise<void>((resolve) => clock.after(RETRY_MS, resolve))])
    }
  }
}

function readStored(number: number, stored: StoredRecord | undefined): FedRecord | undefined {
  if (stored?.number !== number) return undefined
  const record = readRecord(stored.record)
  return record && { number, bytes: stored.record, record }
}
