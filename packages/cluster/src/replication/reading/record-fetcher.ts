import { type Clock, Holes, type Logger } from '@tsq/broker'
import { retry, untilAborted } from '@tsq/daemon'

import {
  type Gap,
  type ReplicaStreams,
  type StoredRecord,
  StreamGone,
} from '../stream/replica-streams.ts'
import { pause } from '../retry.ts'
import { type StreamRecord, readRecord } from '../record/record.ts'

const RETRY_MS = 1_000
/** A restarted server needs a few seconds to serve reads, so records count as lost only after this many attempts. */
const TRIES_FOR_A_GAP = 4
/**
 * The newest records count as lost only after this many attempts, since a former NATS leader lacks
 * them without knowing it.
 */
const TRIES_FOR_THE_END = 30
/** A request that has failed this often is logged. */
const REPORTED_FAILURES = 5

export interface FetcherContext {
  readonly replicaStreams: ReplicaStreams
  readonly clock: Clock
  readonly logger?: Logger
}

export interface FetchedRecord {
  readonly number: number
  /** The encoded record. */
  readonly bytes: Buffer
  readonly record: StreamRecord
}

/**
 * Reads the records of a stream in order.
 *
 * Each page comes from one replica, which may lag or be damaged. What it lacks is recovered from the others.
 */
export class RecordFetcher {
  /** Bytes read so far. */
  bytes = 0
  /** Records that were not purged but are missing from every server. */
  readonly lost = new Holes()
  /** Why the last request failed, until the next record arrives. It is being retried. */
  failure: string | undefined
  /**
   * Why the last request for a page failed, until NATS returns one. Unlike {@link failure}, it does
   * not count a wait for a missing record, which any reader would share.
   */
  pageFailure: string | undefined
  readonly #context: FetcherContext
  readonly #streamName: string
  readonly #signal: AbortSignal
  /** Aborted when reading ends. */
  #stopped: AbortSignal | undefined
  #triesWithLoss = 0

  /** @param signal ends all waiting. */
  constructor(context: FetcherContext, streamName: string, signal: AbortSignal) {
    this.#context = context
    this.#streamName = streamName
    this.#signal = signal
  }

  /**
   * The records `from`…`end`, exclusive, without those that were purged.
   *
   * Yields `'restart'` if a purge has removed the next record. Reading continues at the first remaining one, and the caller must
   * discard what it has read.
   *
   * @param end the number of a record that was acknowledged.
   * @throws {StreamGone}, or the abort reason.
   */
  async *read(from: number, end: number): AsyncGenerator<FetchedRecord | 'restart'> {
    const signal = this.#signal
    signal.throwIfAborted()
    const stopping = new AbortController()
    this.#stopped = stopping.signal
    // A standby reads for months, and the attempts of an earlier read say nothing about this one.
    this.#triesWithLoss = 0
    const stop = (): void => stopping.abort(signal.reason ?? new Error('reading has ended'))
    signal.addEventListener('abort', stop)
    try {
      yield* this.#read(from, end)
    } finally {
      signal.removeEventListener('abort', stop)
      // Stops the retries of a prefetch.
      stop()
    }
  }

  async *#read(from: number, end: number): AsyncGenerator<FetchedRecord | 'restart'> {
    let ahead: Promise<StoredRecord[]> | undefined
    for (let next = from; next < end;) {
      const page = await (ahead ?? this.#page(next))
      const pageEnd = (page.at(-1)?.number ?? 0) + 1
      // Prefetch the next page while this one is processed.
      ahead = next < pageEnd && pageEnd < end ? this.#page(pageEnd) : undefined
      let i = 0
      do {
        while (i < page.length && page[i]!.number < next) i += 1
        const own = readStored(next, page[i])
        const found = own ?? (await this.#recover(next))
        this.failure = undefined
        if ('cause' in found) {
          if (found.cause === 'purged') yield 'restart'
          else this.lost.add(next, Math.min(found.end, end))
          next = found.end
        } else {
          this.bytes += found.bytes.length
          yield found
          next += 1
        }
        // This replica lacks further records. Fetching the page from another is faster than recovering them one by one.
        if (own === undefined && next !== pageEnd && (page[i]?.number ?? Infinity) > next) {
          ahead = undefined
          break
        }
      } while (next < Math.min(pageEnd, end))
    }
  }

  #page(from: number): Promise<StoredRecord[]> {
    const page = this.#retry(async () => {
      try {
        const records = await this.#context.replicaStreams.read(this.#streamName, from)
        this.pageFailure = undefined
        return records
      } catch (error) {
        this.pageFailure = (error as Error).message
        throw error
      }
    })
    // A prefetched page is never awaited if reading ends first.
    page.catch(() => undefined)
    return page
  }

  #recover(number: number): Promise<FetchedRecord | Gap> {
    let tries = 0
    return this.#retry(async () => {
      const found = await this.#context.replicaStreams.recover(this.#streamName, number)
      if (!('cause' in found)) return readStored(number, found)!
      if (found.cause === 'purged') return found
      // A record after all of these was acknowledged.
      if (found.end === Infinity && ++tries < TRIES_FOR_THE_END)
        throw new Error('NATS lacks the newest records')
      if (++this.#triesWithLoss < TRIES_FOR_A_GAP) throw new Error(`NATS lacks record ${number}`)
      return found
    })
  }

  /** Retries until there is a response. */
  #retry<T>(request: () => Promise<T>): Promise<T> {
    const { clock, logger } = this.#context
    const stopped = this.#stopped!
    return retry(
      // Not `Promise.race` with one promise for the whole read: that would keep every page in memory until the end.
      () => untilAborted(request(), stopped),
      (error, failures) => {
        if (error instanceof StreamGone) throw error
        if (!stopped.aborted) this.failure = (error as Error).message
        if (failures === REPORTED_FAILURES) {
          logger?.warn(`cannot read stream ${this.#streamName} yet - ${(error as Error).message}`, {
            about: 'cluster',
          })
        }
        // Throws at once if reading has ended.
        return pause(clock, RETRY_MS, stopped)
      },
    )
  }
}

function readStored(number: number, stored: StoredRecord | undefined): FetchedRecord | undefined {
  if (stored?.number !== number) return undefined
  const record = readRecord(stored.record)
  return record && { number, bytes: stored.record, record }
}
