// Hot: `commit` runs once a turn for every topic that got a message.

import { isFromSync, isShortage } from '@tsq/protocol/system-errors'

import { assert, isDefect } from '../../base/assert.ts'
import type { TopicReplica } from '../replicator.ts'
import { PublishFailure } from '../outcomes.ts'
import type { AckAfter, LogContext, LogEvents } from '../context.ts'
import { Holes } from '../holes.ts'
import type { Segment } from './segment.ts'
import { Padder } from './padder.ts'
import { type Segments, TornWriteError } from './segments.ts'
import type { Tail } from '../memory/tail.ts'
import { SyncCycle } from '../sync/sync-cycle.ts'

/** With `--ack-after=memory`, this much buffered data triggers a write before `--sync-timeout`. */
const MEMORY_FLUSH_BYTES = 1024 * 1024
/** How many failed ranges are remembered for publishers that have not been notified yet. */
const MAX_FAILED_RANGES = 1_024
/** How often a write is attempted on a full disk while space can be freed. One deleted segment may not be enough. */
const MAX_TRIES = 4
/** The maximum number of syncs that closing waits for. */
const LAST_SYNCS = 3

/** Writes and syncs the tail of a log according to its level of durability, `--sync-every` and `--sync-timeout`. */
export class LogWriter {
  /**
   * Messages below this sequence number are as durable as the log's level requires, or have failed
   * ({@link failureOf}).
   */
  ackedSequence: number
  /** A bug that prevents acknowledged messages from being written. */
  defect: Error | undefined
  /** Forces the next commit to write, even with `--ack-after=memory`. */
  isWriteForced = false
  /** Called for written messages that were never acknowledged, and whose sync has failed. */
  onRefused: (from: number, to: number) => void = () => undefined
  /** Called for acknowledged messages whose sync has failed. */
  onUnsynced: (from: number, to: number) => void = () => undefined
  readonly syncs: SyncCycle
  readonly #tail: Tail
  readonly #segments: Segments
  readonly #holes: Holes
  readonly #context: LogContext
  readonly #events: LogEvents
  #replica: TopicReplica | undefined
  #ackAfter: AckAfter
  /** A level that takes effect once the messages that were acknowledged from memory are written. */
  #nextAckAfter: AckAfter | undefined
  /** The messages below were acknowledged without a sync, before the level was raised to `fsync`. */
  #raisedSequence = 0
  /**
   * The log's end when it was opened. An earlier process may have acknowledged the messages below,
   * so they never count as refused, even if {@link syncAgain} fails.
   */
  readonly #openedSequence: number
  /**
   * Pads the segment ahead of the writes, which makes syncs faster. Used only with
   * the level `synced` and no replica, where the sync is all that publishers wait for.
   */
  #padder: Padder | undefined
  readonly #failed = new Holes()
  /** Why the last write or sync failed. */
  #failure: PublishFailure | undefined
  #stopTimer: (() => void) | undefined
  /** The end of the last range that was passed to {@link onUnsynced}. */
  #unsyncedEnd = 0
  #isStopped = false
  #onSyncDone: (() => void) | undefined

  constructor(
    tail: Tail,
    segments: Segments,
    holes: Holes,
    context: LogContext,
    events: LogEvents,
    replica: TopicReplica | undefined,
  ) {
    this.#replica = replica
    this.#ackAfter = withReplica(context.options.ackAfter, replica)
    this.#tail = tail
    this.#segments = segments
    this.#holes = holes
    this.#context = context
    this.#events = events
    this.syncs = new SyncCycle(tail, segments, context, {
      onSyncEnd: (error, hasBlocked): void => this.#syncEnded(error, hasBlocked),
      onAbandoned: (from, to, error): void => this.#abandoned(from, to, error),
      logger: events.logger,
    })
    this.#choosePadder()
    this.ackedSequence = tail.endSequence
    this.#openedSequence = tail.endSequence
  }

  #choosePadder(): void {
    const canPad = this.#context.openFiles.files.writevAt !== undefined
    if (canPad && this.#ackAfter === 'fsync' && this.#replica === undefined) {
      this.#padder ??= new Padder(this.#segments, this.#context)
    } else if (this.#padder !== undefined) {
      this.#padder.stop()
      this.#padder = undefined
      this.#segments.trim()
    }
  }

  /**
   * Changes the level for later messages. The log must be committed. A lower level may acknowledge
   * the messages that wait for a sync, which the caller must check.
   */
  setLevel(wanted: AckAfter, replica: TopicReplica | undefined): void {
    const ackAfter = withReplica(wanted, replica)
    if (this.#isStopped) return
    this.#nextAckAfter = undefined
    if (this.#ackAfter === 'memory' && ackAfter !== 'memory') this.#write()
    this.#replica = replica
    if (ackAfter === 'fsync' || replica !== undefined) this.#segments.syncsNames = true
    // Any other level would give up acknowledged messages whose write has just failed.
    if (ackAfter !== 'memory' && this.#tail.runCount > 0) this.#nextAckAfter = ackAfter
    else this.#enterLevel(ackAfter)
  }

  #enterLevel(ackAfter: AckAfter): void {
    const before = this.#ackAfter
    this.#ackAfter = ackAfter
    this.#nextAckAfter = undefined
    this.#choosePadder()
    if (ackAfter === before) return
    if (before === 'fsync') this.ackedSequence = this.#tail.endSequence
    if (ackAfter !== 'fsync' || (this.syncs.waitingCount === 0 && !this.syncs.isSyncing)) return
    this.#raisedSequence = this.ackedSequence
    this.syncs.due()
  }

  /** Whether a higher level waits for a write that keeps failing. */
  get isBelowLevel(): boolean {
    return this.#nextAckAfter !== undefined
  }

  /** Whether the disk fails in a way that would show only after a message is acknowledged. */
  get wouldMissFailure(): boolean {
    const { failure, hasFailedSync } = this.#context.disk
    if (hasFailedSync) return this.#ackAfter !== 'fsync'
    return this.#ackAfter === 'memory' && failure !== undefined && !isShortage(failure)
  }

  /**
   * Called when the tail has skipped ahead to `sequence`. The next message begins a new segment.
   */
  jumpTo(sequence: number): void {
    if (this.#ackAfter !== 'fsync' || !this.syncs.isSyncing) this.ackedSequence = sequence
    this.#segments.seal()
  }

  /**
   * Writes all that was appended since the last commit, in one call of the operating system. With
   * `--ack-after=memory` this may happen later.
   */
  commit(): void {
    const tail = this.#tail
    const ackAfter = this.#ackAfter
    if (ackAfter === 'memory') {
      this.ackedSequence = tail.endSequence
      if (tail.pendingBytes >= MEMORY_FLUSH_BYTES || this.isWriteForced) this.#write()
      else this.#startTimer()
      this.isWriteForced = false
      return
    }
    this.#write()
    if (ackAfter === 'write') this.ackedSequence = tail.endSequence
  }

  #write(): void {
    const tail = this.#tail
    if (tail.runCount === 0) return
    const { clock, metrics } = this.#context
    const start = clock.now()
    try {
      this.#writeRuns()
    } catch (error) {
      metrics.writeFailures += 1
      this.#writeFailed(error as Error)
      return
    }
    this.defect = undefined
    this.#padder?.written(tail.pendingBytes, tail.runCount === 1 && !this.syncs.isSyncing, start)
    metrics.commits += 1
    metrics.writeTimes.record(clock.now() - start)
    this.syncs.written(tail.endSequence - tail.writtenSequence, start)
    try {
      this.#replica?.takeBatches(tail.runs, tail.runCount)
    } finally {
      // Even if the replica throws, these messages must be synced, and not be written to the segment twice.
      tail.markWritten()
      if (this.#nextAckAfter !== undefined) this.#enterLevel(this.#nextAckAfter)
      this.#scheduleSync()
    }
  }

  #scheduleSync(): void {
    const { syncEvery } = this.#context.options
    if (this.#ackAfter === 'fsync') this.syncs.due(this.#padder?.isInStreak === true)
    else if (this.syncs.waitingCount >= syncEvery) this.syncs.due()
    else this.#startTimer()
  }

  /**
   * Writes the pending messages. If the disk is full, makes room by compacting logs and deleting
   * history, and tries again before failing the publishes.
   */
  #writeRuns(): void {
    const { runs, runCount, pendingBytes } = this.#tail
    this.#context.disk.beforeWrite(pendingBytes)
    for (let triesLeft = MAX_TRIES; ; triesLeft--) {
      try {
        this.#segments.write(runs, runCount)
        return
      } catch (error) {
        // A torn write has sealed its segment, which may hold some of these batches. Writing the
        // batches again would duplicate them.
        if (error instanceof TornWriteError) throw error
        const isWorthATry =
          triesLeft > 1 && this.#context.disk.makeRoomAfter(error as Error, pendingBytes)
        if (!isWorthATry) throw error
      }
    }
  }

  /**
   * Removes the unwritten messages from the tail and fails their publishes. With
   * `--ack-after=memory` the messages are already acknowledged, so they stay in the tail and the
   * write is retried.
   */
  #writeFailed(error: Error): void {
    if (this.#context.disk.failed(error, this.#context.probeFolder)) {
      this.#events.logger.error(`write failed - ${error.message}`, { about: 'disk' })
    }
    if (this.#ackAfter === 'memory') {
      if (isDefect(error)) this.defect = error
      this.#startTimer()
      return
    }
    const end = this.#tail.endSequence
    this.#tail.rollBack()
    const from = this.#tail.endSequence
    this.#events.onFailed(from, end)
    this.#addFailed(from, end, error)
    this.#holes.add(from, end)
    this.#tail.jumpTo(end)
    if (!this.syncs.isSyncing) this.ackedSequence = end
  }

  /**
   * Records a failed sync that was started outside the log's sync cycle. The kernel reports an
   * error only once, so the cycle's next sync could succeed although the messages are not on the
   * device.
   */
  syncFailed(segment: Segment, error: Error): void {
    if (this.syncs.isClosed) return
    this.#context.metrics.syncFailures += 1
    this.#segments.abandonFrom(Math.min(segment.firstSequence, this.syncs.syncedSequence))
    this.#abandoned(this.syncs.syncedSequence, this.#tail.writtenSequence, error)
    if (this.#ackAfter === 'fsync' && this.ackedSequence < this.#tail.writtenSequence)
      this.#refuseUnsynced(error)
  }

  #abandoned(from: number, to: number, error: Error): void {
    const first = Math.max(from, this.#unsyncedEnd)
    const end = this.#ackAfter === 'fsync' ? Math.min(to, this.#raisedSequence) : to
    if (first >= end || !isFromSync(error)) return
    this.#unsyncedEnd = end
    this.onUnsynced(first, end)
  }

  #refuseUnsynced(error: Error): void {
    const { writtenSequence } = this.#tail
    if (this.#raisedSequence >= writtenSequence) return
    const areNew = this.ackedSequence >= this.#openedSequence
    this.#events.onFailed(this.ackedSequence, writtenSequence, areNew ? error : undefined)
    this.#addFailed(this.ackedSequence, writtenSequence, error)
    this.onRefused(Math.max(this.ackedSequence, this.#openedSequence), writtenSequence)
  }

  #addFailed(from: number, to: number, error: Error): void {
    this.#failed.add(from, to)
    this.#failure = new PublishFailure('disk', error.message, { cause: error })
    const ranges = this.#failed.ranges()
    if (ranges.length > MAX_FAILED_RANGES) this.#failed.dropBelow(ranges[0]![1])
  }

  /** Why one of the messages `from`…`to` (exclusive) failed, or undefined. All must be below `ackedSequence`. */
  failureOf(from: number, to: number): PublishFailure | undefined {
    return this.#failed.countIn(from, to) > 0 ? this.#failure : undefined
  }

  /**
   * In a synced log, syncs the messages from `sequence` on, since the process that wrote
   * them may have crashed before its sync. The messages count as unacknowledged until the sync
   * ends.
   */
  syncAgain(sequence: number): void {
    if (this.#ackAfter !== 'fsync' || sequence >= this.ackedSequence) return
    this.ackedSequence = sequence
    this.syncs.rewind(sequence)
    this.syncs.due()
  }

  /**
   * Syncs the messages that a previous process may have acknowledged without a sync. A doubtful
   * segment has had a failed sync, and that process may have ended before repairing it. Another
   * sync would not help, so the segment's messages are written again.
   */
  syncRecovered(): void {
    if (this.#ackAfter === 'fsync') return
    this.syncs.syncRecovered()
    for (const { isDoubtful, firstSequence, endSequence } of this.#segments.list)
      if (isDoubtful) this.onUnsynced(firstSequence, endSequence)
  }

  #startTimer(): void {
    if (this.#stopTimer !== undefined || this.#isStopped) return
    const { clock, options } = this.#context
    this.#stopTimer = clock.after(options.syncTimeoutMs, () => {
      this.#stopTimer = undefined
      if (this.#ackAfter === 'memory') this.#write()
      this.syncs.due()
    })
  }

  #syncEnded(error: Error | null, hasBlocked: boolean): void {
    this.#onSyncDone?.()
    if (this.#ackAfter !== 'fsync') return
    const { syncs } = this
    const { writtenSequence } = this.#tail
    if (error !== null) this.#refuseUnsynced(error)
    // Once no sync is running, advance to the end of the log. Failed writes leave sequence numbers
    // that no sync will ever cover.
    const synced = syncs.isSyncing ? syncs.syncedSequence : writtenSequence
    const acked = Math.max(synced, this.#raisedSequence)
    assert(acked >= this.ackedSequence, 'no acknowledgement is taken back')
    this.ackedSequence = acked
    // A blocking sync runs only inside a commit, and the commit's caller checks for new
    // acknowledgements itself.
    if (!hasBlocked) this.#events.onAcked()
  }

  /** Writes and syncs pending messages, on a best-effort basis. */
  async finish(): Promise<void> {
    this.#stop()
    this.#write()
    for (let i = 0; i < LAST_SYNCS; i++) {
      this.syncs.due()
      if (!this.syncs.isSyncing) break
      await new Promise<void>((resolve) => (this.#onSyncDone = resolve))
    }
    this.#segments.checkActive()
    this.#segments.seal()
  }

  /**
   * Stops without writing or syncing anything more. A sync that is in progress acknowledges nothing
   * when it ends.
   */
  discard(): void {
    this.#stop()
    this.syncs.close()
    this.#onSyncDone?.()
  }

  #stop(): void {
    this.#isStopped = true
    this.#stopTimer?.()
    this.#padder?.stop()
    this.#padder = undefined
  }
}

/** Messages are replicated after they are written, so they must not wait in memory. */
function withReplica(ackAfter: AckAfter, replica: TopicReplica | undefined): AckAfter {
  return replica !== undefined && ackAfter === 'memory' ? 'write' : ackAfter
}
