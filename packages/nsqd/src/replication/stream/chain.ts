import type { Clock } from '@tsq/broker'

import { StreamGone, type StoredRecord } from './replica-streams.ts'
import { isSameRecord } from '../record/record.ts'

/** An answer takes this long at most; a server that leads a stream anew takes 8 s, and is asked again. */
const ANSWER_MS = 2_000
/** Tries begin this far apart at least. While servers elect a leader nobody answers, and each wait adds to that of publishers. */
const RETRY_MS = 1_000
/** After this long without success another server is tried: one cut off from its cluster keeps its connections open. */
const RECONNECT_MS = 5_000

/** What a writer needs of a replica stream. */
export interface RecordStream {
  /**
   * Appends a record behind number `last`, and only there. Returns its number, or undefined where something else stands there.
   *
   * @throws when there is no answer: the record may be there, or arrive later.
   */
  append(record: Uint8Array, last: number): Promise<number | undefined>
  /**
   * The first record from that number on, from whoever leads the stream; undefined where there is none yet. Those between were
   * purged.
   *
   * @throws {StreamGone}, or when there is no answer.
   */
  firstFrom(number: number): Promise<StoredRecord | undefined>
  /** Tries another server. */
  reconnect(): void
}

/** Somebody else writes this stream now. Nothing more may be written to it. */
export class StreamLost extends Error {
  override readonly name = 'StreamLost'
}

/**
 * Writes the records of a stream, one at a time, each behind the last that was acknowledged.
 *
 *   [owner A][record][record][record]
 *                              last ──► the next one expects to stand right behind it
 *
 * That is the fence: once another has put an owner record there, nothing of ours finds its place any more. With several
 * records under way the second could still find one, behind the other's, and be acknowledged though nobody reads it.
 */
export class Chain {
  readonly #stream: RecordStream
  readonly #clock: Clock
  /** The number of the last record that is known to be there. */
  #last: number
  #isWriting = false
  #isLost = false
  #isClosed = false

  constructor(stream: RecordStream, clock: Clock, last: number) {
    this.#stream = stream
    this.#clock = clock
    this.#last = last
  }

  get last(): number {
    return this.#last
  }

  /** Tries no longer to write the record that is under way. It may still arrive. */
  close(): void {
    this.#isClosed = true
  }

  /**
   * Resolves once the record is acknowledged, however long that takes.
   *
   * @param record lent until then.
   * @param isClaim whether a term begins with it. Then there is no use in waiting for a stream that was deleted.
   * @throws {StreamLost} when another has taken the stream: the record is not in it. Or when this is closed.
   */
  async write(record: Uint8Array, isClaim = false): Promise<void> {
    if (this.#isLost) throw new StreamLost('the replica stream belongs to another')
    if (this.#isWriting) throw new Error('one record at a time')
    this.#isWriting = true
    try {
      await this.#writeUntilKnown(record, isClaim)
    } finally {
      this.#isWriting = false
    }
  }

  async #writeUntilKnown(record: Uint8Array, isClaim: boolean): Promise<void> {
    const clock = this.#clock
    const startMs = clock.now()
    let timeoutMs = ANSWER_MS
    let cancelReconnect: (() => void) | undefined
    try {
      while (!this.#isClosed) {
        const triedMs = clock.now()
        const outcome = await this.#try(record, timeoutMs)
        // If it only takes long, the first copy is there by then, and is found.
        timeoutMs = RETRY_MS
        if (outcome === 'there') return
        if (outcome === 'gone') {
          if (isClaim) throw new StreamLost('the replica stream was deleted')
          // Another server would say the same.
          cancelReconnect?.()
          cancelReconnect = this.#reconnectAfter(RECONNECT_MS)
        }
        cancelReconnect ??= this.#reconnectAfter(startMs + RECONNECT_MS - clock.now())
        const leftMs = triedMs + RETRY_MS - clock.now()
        if (leftMs > 0) await new Promise<void>((resolve) => clock.after(leftMs, resolve))
      }
    } finally {
      cancelReconnect?.()
    }
    throw new StreamLost('the replica stream was given up')
  }

  /** Not between two tries: one takes seconds without an answer. */
  #reconnectAfter(ms: number): () => void {
    let cancel = this.#clock.after(Math.max(ms, 0), () => {
      this.#stream.reconnect()
      cancel = this.#reconnectAfter(RECONNECT_MS)
    })
    return () => cancel()
  }

  async #try(record: Uint8Array, timeoutMs: number): Promise<'there' | 'unknown' | 'gone'> {
    const place = this.#last + 1
    let findMs = ANSWER_MS
    try {
      if ((await this.#answer(this.#stream.append(record, this.#last), timeoutMs)) === place) {
        this.#last = place
        return 'there'
      }
    } catch {
      // It may have arrived all the same. Perhaps nobody leads the stream, so that nobody answers this either.
      findMs = RETRY_MS
    }
    let found: StoredRecord | undefined
    try {
      found = await this.#answer(this.#stream.firstFrom(place), findMs)
    } catch (error) {
      return error instanceof StreamGone ? 'gone' : 'unknown'
    }
    if (found === undefined) return 'unknown'
    // Records behind the place are another's too, who has purged what stood there.
    if (found.number !== place || !isSameRecord(found.record, record)) {
      this.#isLost = true
      throw new StreamLost('another has taken the replica stream')
    }
    this.#last = place
    return 'there'
  }

  async #answer<T>(asked: Promise<T>, timeoutMs: number): Promise<T> {
    let cancel: (() => void) | undefined
    const late = new Promise<never>((_, reject) => {
      cancel = this.#clock.after(timeoutMs, () => reject(new Error('no answer')))
    })
    try {
      return await Promise.race([asked, late])
    } finally {
      cancel?.()
    }
  }
}
