// Hot: runs for every write, and in a synced log a sync follows each.
//
//   ──────────────────┼─────────────────────────┼───────────────────────────┤
//   synced or failed  syncedSequence            startedSequence             writtenSequence
//                       in the current sync       waiting for the next one

import { assert } from '../../base/assert.ts'
import type { Logger } from '../../base/logger.ts'
import type { LogContext } from '../context.ts'
import type { Segments } from '../disk/segments.ts'
import type { Tail } from '../memory/tail.ts'
import { syncRecovered } from './recovered-segments.ts'
import {
  CLEAN,
  CLOSED,
  DIRTY,
  SYNCING,
  SYNCING_DIRTY,
  SYNCING_DUE,
  type SyncState,
  TRANSITIONS,
} from './transitions.ts'

export interface SyncEvents {
  /**
   * Called when a sync has ended; the next sync may already have begun. An error applies to
   * everything written so far. Not called once the cycle is closed.
   *
   * @param hasBlocked whether the sync ended before {@link SyncCycle.due} returned.
   */
  onSyncEnd(error: Error | null, hasBlocked: boolean): void
  /**
   * Called when a sync has failed. No later sync of this cycle will cover the messages `from`…`to`
   * (exclusive).
   */
  onAbandoned?(from: number, to: number, error: Error): void
  readonly logger: Logger
}

/** Runs the syncs of one log, one at a time, and knows which messages a power cut could lose. */
export class SyncCycle {
  readonly #tail: Pick<Tail, 'writtenSequence'>
  readonly #segments: Segments
  readonly #context: LogContext
  readonly #events: SyncEvents
  #state: SyncState = CLEAN
  #syncedSequence: number
  #startedSequence: number
  #waitingCount = 0
  /**
   * When the oldest message of the current sync was written, and when the oldest message that waits
   * for the next sync was. Each is Infinity if there is no such message.
   */
  #syncingSinceMs = Infinity
  #waitingSinceMs = Infinity
  /** The messages of failed syncs, end exclusive. */
  #failed: { readonly from: number; to: number; readonly sinceMs: number } | undefined

  constructor(
    tail: Pick<Tail, 'writtenSequence'>,
    segments: Segments,
    context: LogContext,
    events: SyncEvents,
  ) {
    this.#tail = tail
    this.#segments = segments
    this.#context = context
    this.#events = events
    // The first sync includes the last segment, which recovery may have truncated.
    this.#syncedSequence = segments.active?.firstSequence ?? tail.writtenSequence
    this.#startedSequence = this.#syncedSequence
  }

  /** Messages below this sequence number are synced, or their sync has failed. */
  get syncedSequence(): number {
    return this.#syncedSequence
  }

  /** How many messages wait for the next sync. */
  get waitingCount(): number {
    return this.#waitingCount
  }

  get isClosed(): boolean {
    return this.#state === CLOSED
  }

  get isSyncing(): boolean {
    const state = this.#state
    return state === SYNCING || state === SYNCING_DIRTY || state === SYNCING_DUE
  }

  /**
   * When the oldest unsynced message was written; Infinity if there is none.
   *
   * @param isPending whether a message of the range, end exclusive, is still needed. A failed sync
   * is forgotten once none of its messages is needed.
   */
  unsyncedSinceMs(isPending: (from: number, to: number) => boolean): number {
    if (this.#failed && !isPending(this.#failed.from, this.#failed.to)) this.#failed = undefined
    return Math.min(this.#failed?.sinceMs ?? Infinity, this.#syncingSinceMs, this.#waitingSinceMs)
  }

  written(count: number, nowMs: number): void {
    if (this.#waitingCount === 0) this.#waitingSinceMs = nowMs
    this.#waitingCount += count
    this.#enter(TRANSITIONS[this.#state].write)
  }

  /** Counts the messages from `sequence` on as just written. */
  rewind(sequence: number): void {
    assert(this.#state === CLEAN, 'only a clean log is synced again')
    this.#syncedSequence = Math.min(this.#syncedSequence, sequence)
    this.#startedSequence = this.#syncedSequence
    this.written(this.#tail.writtenSequence - sequence, this.#context.clock.now())
  }

  /**
   * Syncs everything written so far: now, or after the sync in progress.
   *
   * @param mayBlock whether the sync may run on this thread, and so end before the call returns.
   */
  due(mayBlock = false): void {
    this.#enter(TRANSITIONS[this.#state].due, mayBlock)
  }

  /**
   * Syncs what a crashed process has written. No publish waits for this sync, so it runs outside
   * the cycle.
   */
  syncRecovered(): void {
    syncRecovered(this.#context.openFiles, this.#segments.list, (error) => this.#report(error))
  }

  /** Ends the cycle without syncing the remaining messages. */
  close(): void {
    this.#enter(CLOSED)
  }

  #enter(state: SyncState | undefined, mayBlock = false): void {
    assert(state !== undefined, 'the sync cycle follows its transition table')
    if (state === this.#state) return
    this.#state = state
    if (state === CLOSED) return
    const synced = this.#syncedSequence
    const started = this.#startedSequence
    assert(
      synced <= started && started <= this.#tail.writtenSequence,
      'synced <= started <= written',
    )
    assert((state === CLEAN) === (this.#waitingCount === 0), 'a log is clean unless messages wait')
    const isBetweenSyncs = state === CLEAN || state === DIRTY || state === SYNCING
    assert(!isBetweenSyncs || synced === started, 'a log has one sync at a time')
    if (state === SYNCING) this.#start(mayBlock)
  }

  #start(mayBlock: boolean): void {
    const segments = this.#segments
    const from = this.#syncedSequence
    this.#startedSequence = this.#tail.writtenSequence
    this.#syncingSinceMs = this.#waitingSinceMs
    this.#waitingSinceMs = Infinity
    this.#waitingCount = 0
    const { clock, blockingSyncs } = this.#context
    const startMs = clock.now()
    if (blockingSyncs?.begin(mayBlock && segments.isActiveEnough(from), startMs) === true) {
      this.#end(segments.syncActive(), startMs, true)
      return
    }
    try {
      segments.syncLater(from, (error) => this.#end(error, startMs, false))
    } catch (error) {
      clock.soon(() => this.#end(error as Error, startMs, false))
    }
  }

  #end(error: Error | null, startMs: number, hasBlocked: boolean): void {
    const { clock, metrics, blockingSyncs } = this.#context
    const endMs = clock.now()
    blockingSyncs?.end(hasBlocked, startMs, endMs)
    if (error === null) metrics.syncTimes.record(endMs - startMs)
    else this.#report(error)
    const row = TRANSITIONS[this.#state]
    const next = error === null ? row.success : row.failure
    if (next === CLOSED) return
    if (error !== null) this.#abandon(error)
    this.#syncedSequence = this.#startedSequence
    this.#syncingSinceMs = Infinity
    this.#enter(next)
    this.#events.onSyncEnd(error, hasBlocked)
  }

  #report(error: Error): void {
    const { metrics, disk, probeFolder } = this.#context
    metrics.syncFailures += 1
    if (disk.failed(error, probeFolder))
      this.#events.logger.error(`sync failed - ${error.message}`, { about: 'disk' })
  }

  /**
   * Gives up on all unsynced messages after a failed sync. A retry would prove nothing, because the
   * kernel may have dropped the pages that it could not write.
   */
  #abandon(error: Error): void {
    const from = this.#syncedSequence
    const to = this.#tail.writtenSequence
    this.#failed ??= { from, to, sinceMs: this.#syncingSinceMs }
    this.#failed.to = to
    this.#startedSequence = to
    this.#waitingCount = 0
    this.#waitingSinceMs = Infinity
    this.#segments.abandonFrom(from)
    this.#events.onAbandoned?.(from, to, error)
  }
}
