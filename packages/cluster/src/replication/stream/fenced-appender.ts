import type { Clock } from '@tsq/broker'
import { backoffMs, withTimeout } from '@tsq/daemon'

import { RECONNECT_MS, WRITE_RESPONSE_MS, WRITE_RETRY_MS } from '../../detection/times.ts'
import type { OwnerCheck } from './owner-check.ts'
import { type RecordStream, StreamGone, type StoredRecord } from './replica-streams.ts'
import { isSameRecord } from '../record/record.ts'

/**
 * The retry interval after a conflict that no record explains. A former NATS leader with a hung
 * disk rejects records that the current NATS leader is still storing.
 */
const UNEXPLAINED_BACKOFF = { firstMs: 20, maxMs: WRITE_RETRY_MS }

/**
 * A record above `SMALL_BYTES` gets a longer timeout, as if it were sent at `SLOW_BYTES_PER_MS`. On
 * a slow link, sending a second copy would only delay the first.
 */
const SMALL_BYTES = 64 * 1024
const SLOW_BYTES_PER_MS = 128
const MAX_TRANSFER_MS = 2_000

/**
 * What an attempt has found out about a record. `there`: the record is stored. `silent`: a server
 * accepts requests for the stream, but does not say in time what it has stored. `unexplained`: NATS
 * rejected the record, but shows no other record in its place. `gone`: the stream has been deleted.
 */
type Outcome = 'there' | 'unknown' | 'silent' | 'unexplained' | 'gone'

type Withdrawal = Pick<AbortSignal, 'aborted'>

class NoAnswer extends Error {}

/** Another node owns the stream now, so nothing more may be written to it. */
export class StreamLost extends Error {
  override readonly name = 'StreamLost'
}

/**
 * Appends records one at a time, each on the condition that it directly follows the last acknowledged one.
 *
 *   [owner A][record][record][record]
 *                              last ──► the next one expects to stand right behind it
 *
 * This is the fence: once another node has appended its owner record, the condition fails for all of ours. With two records in
 * flight, the second could still fit after the new owner's record, and be acknowledged although no node will read it.
 * `OwnerCheck` keeps the fence closed if NATS has lost records, and their numbers are used again.
 */
export class FencedAppender {
  readonly #stream: RecordStream
  readonly #clock: Clock
  readonly #owner: OwnerCheck | undefined
  /** The last record that is known to be stored. */
  #last: number
  #isWriting = false
  #isLost = false
  #isClosed = false

  constructor(stream: RecordStream, clock: Clock, last: number, owner?: OwnerCheck) {
    this.#owner = owner
    this.#stream = stream
    this.#clock = clock
    this.#last = last
  }

  get last(): number {
    return this.#last
  }

  /** Stops retrying the record in flight. That record may still be stored. */
  close(): void {
    this.#isClosed = true
  }

  /**
   * Appends a record, and resolves once NATS has acknowledged it. There is no timeout.
   *
   * @param record must not change until the promise settles.
   * @param isClaim whether the record starts a term. A claim fails at once if the stream has been
   * deleted.
   * @param withdrawn aborting this acts like {@link close}, for this record alone.
   * @throws {StreamLost} after {@link close}, or if another node has claimed the stream. In the
   * second case the record is not stored.
   */
  async write(record: Uint8Array, isClaim = false, withdrawn?: Withdrawal): Promise<void> {
    if (this.#isLost) throw new StreamLost('the replica stream belongs to another node')
    if (this.#isWriting) throw new Error('one record at a time')
    this.#isWriting = true
    try {
      await this.#writeUntilKnown(record, isClaim, withdrawn)
    } finally {
      this.#isWriting = false
    }
  }

  async #writeUntilKnown(
    record: Uint8Array,
    isClaim: boolean,
    withdrawn: Withdrawal | undefined,
  ): Promise<void> {
    const clock = this.#clock
    const startMs = clock.now()
    const transferMs =
      record.length <= SMALL_BYTES
        ? 0
        : Math.min(record.length / SLOW_BYTES_PER_MS, MAX_TRANSFER_MS)
    let timeoutMs = WRITE_RESPONSE_MS + transferMs
    const owner = isClaim ? undefined : this.#owner
    let unexplained = 0
    let cancelReconnect: (() => void) | undefined
    try {
      while (!this.#isClosed) {
        if (withdrawn?.aborted === true) break
        const triedMs = clock.now()
        if (owner?.isConfirmed === false) {
          await this.#withTimeout(owner.refresh(), WRITE_RETRY_MS).catch(() => undefined)
          if (this.#isClosed) break
        }
        const outcome = await (owner?.isConfirmed === false
          ? this.#find(record, false, false)
          : this.#try(record, timeoutMs))
        // Retries get a short timeout. If the first attempt was merely slow, a retry finds the
        // record that it stored.
        timeoutMs = WRITE_RETRY_MS
        if (outcome === 'there') return this.#owner?.confirm(triedMs)
        // After an unexplained conflict the stream may have been rolled back, so the owner must be
        // confirmed before the next attempt. After other failures, that check can run in the
        // background.
        if (outcome === 'unexplained') owner?.doubt()
        else if (owner?.isConfirmed === true) void owner.refresh()
        // Ask for another NATS leader. A NATS leader whose disk is slow still sends its heartbeats,
        // so NATS would not replace it unasked.
        if (outcome === 'silent') this.#stream.replaceLeader?.()
        if (outcome === 'gone') {
          if (isClaim) throw new StreamLost('the replica stream was deleted')
          // Postpone the reconnection. The server has answered, so switching servers would not
          // help.
          cancelReconnect?.()
          cancelReconnect = this.#reconnectAfter(RECONNECT_MS)
        }
        cancelReconnect ??= this.#reconnectAfter(startMs + transferMs + RECONNECT_MS - clock.now())
        const retryMs =
          outcome === 'unexplained' ? backoffMs(UNEXPLAINED_BACKOFF, unexplained++) : WRITE_RETRY_MS
        const leftMs = triedMs + retryMs - clock.now()
        if (leftMs > 0) await new Promise<void>((resolve) => clock.after(leftMs, resolve))
      }
    } finally {
      cancelReconnect?.()
    }
    throw new StreamLost('the replica stream was closed')
  }

  /**
   * Switches to another NATS server after `ms`, and again at intervals. This needs its own timer,
   * because an attempt without a response takes seconds.
   */
  #reconnectAfter(ms: number): () => void {
    let cancel = this.#clock.after(Math.max(ms, 0), () => {
      this.#stream.reconnect()
      cancel = this.#reconnectAfter(RECONNECT_MS)
    })
    return () => cancel()
  }

  async #try(record: Uint8Array, timeoutMs: number): Promise<Outcome> {
    const expected = this.#last + 1
    let hasResponse = true
    let hasTimedOut = false
    try {
      if (
        (await this.#withTimeout(this.#stream.append(record, this.#last), timeoutMs)) === expected
      ) {
        this.#last = expected
        return 'there'
      }
    } catch (error) {
      hasResponse = false
      hasTimedOut = error instanceof NoAnswer
    }
    return this.#find(record, hasResponse, hasTimedOut)
  }

  /** Looks for a record that was not acknowledged, and may have been stored anyway. */
  async #find(record: Uint8Array, hasResponse: boolean, hasTimedOut: boolean): Promise<Outcome> {
    const expected = this.#last + 1
    // If the append got no response, keep this check short, since the stream may have no NATS
    // leader.
    const findMs = hasResponse ? WRITE_RESPONSE_MS : WRITE_RETRY_MS
    let found: StoredRecord | undefined
    try {
      found = await this.#withTimeout(this.#stream.firstFrom(expected), findMs)
    } catch (error) {
      if (error instanceof StreamGone) return 'gone'
      // A rejection also shows that there is a NATS leader: a leader that is still storing the
      // first copy of a record rejects later copies at once.
      const hasLeader = hasResponse || hasTimedOut
      return hasLeader && error instanceof NoAnswer ? 'silent' : 'unknown'
    }
    if (found === undefined) return hasResponse ? 'unexplained' : 'unknown'
    // A different record means a new owner. So does a later record, because only a new owner can
    // have purged the record at the expected position.
    if (found.number !== expected || !isSameRecord(found.record, record)) {
      this.#isLost = true
      throw new StreamLost('another node has claimed the replica stream')
    }
    this.#last = expected
    return 'there'
  }

  #withTimeout<T>(request: Promise<T>, timeoutMs: number): Promise<T> {
    return withTimeout(this.#clock, timeoutMs, request, () => {
      throw new NoAnswer('no answer')
    })
  }
}
