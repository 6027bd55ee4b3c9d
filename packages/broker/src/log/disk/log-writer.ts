// Hot: `commit` runs once a turn for every topic that got a message.

import { isDefect } from '../../assert.ts'
import type { TopicReplica } from '../../replicator.ts'
import { PublishFailure } from '../../publishing/outcomes.ts'
import type { AckAfter, LogContext, LogEvents } from '../context.ts'
import { Holes } from '../holes.ts'
import { Padder } from './padder.ts'
import type { Segments } from './segments.ts'
import type { Tail } from '../memory/tail.ts'
import { Unsynced } from './unsynced.ts'

/** With `--ack-after=memory`, this much buffered data triggers a write before `--sync-timeout`. */
const MEMORY_FLUSH_BYTES = 1024 * 1024
/** How many failed ranges are remembered for publishers that have not been notified yet. */
const MAX_FAILED_RANGES = 1_024
/** How often a write is attempted on a full disk while space can be freed. One deleted segment may not be enough. */
const MAX_TRIES = 4
/** The maximum number of syncs that closing waits for. */
const LAST_SYNCS = 3

/** Writes and syncs the tail of a log according to `--ack-after`, `--sync-every` and `--sync-timeout`. */
export class LogWriter {
  /** Messages below are as durable as `--ack-after` requires, or have failed ({@link failureOf}). */
  ackedSequence: number
  /** A bug that prevents acknowledged messages from being written. */
  defect: Error | undefined
  /** Forces the next commit to write, even with `--ack-after=memory`. */
  isWriteForced = false
  readonly unsynced = new Unsynced()
  readonly #tail: Tail
  readonly #segments: Segments
  readonly #holes: Holes
  readonly #context: LogContext
  readonly #events: LogEvents
  readonly #replica: TopicReplica | undefined
  readonly #ackAfter: AckAfter
  /** Only where publishers wait for nothing but the sync. */
  #padder: Padder | undefined
  readonly #failed = new Holes()
  /** Why the last write or sync failed. */
  #failure: PublishFailure | undefined
  #unsyncedMessages = 0
  #isSyncing = false
  /** Whether another sync came due during the one in progress. */
  #isSyncDue = false
  #stopTimer: (() => void) | undefined
  #isStopped = false
  #isDiscarded = false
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
    const { ackAfter } = context.options
    // Messages are replicated after they are written, so they must not wait in memory.
    this.#ackAfter = replica !== undefined && ackAfter === 'memory' ? 'write' : ackAfter
    this.#tail = tail
    this.#segments = segments
    this.#holes = holes
    this.#context = context
    this.#events = events
    const canPad = context.openFiles.files.writevAt !== undefined
    if (canPad && ackAfter === 'fsync' && replica === undefined)
      this.#padder = new Padder(segments, context)
    this.ackedSequence = tail.endSequence
  }

  /** The tail has moved on to `sequence`. */
  jumpTo(sequence: number): void {
    this.ackedSequence = sequence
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
    const { syncEvery } = this.#context.options
    const start = clock.now()
    try {
      this.#writeRuns()
    } catch (error) {
      metrics.writeFailures += 1
      this.#writeFailed(error as Error)
      return
    }
    this.defect = undefined
    this.#padder?.written(tail.pendingBytes, tail.runCount === 1 && !this.#isSyncing, start)
    metrics.commits += 1
    metrics.writeTimes.record(clock.now() - start)
    this.#unsyncedMessages += tail.endSequence - tail.writtenSequence
    this.unsynced.written(tail.writtenSequence, start)
    try {
      this.#replica?.takeBatches(tail.runs, tail.runCount)
    } finally {
      // Even if the replica throws, these messages must not be written to the segment twice.
      tail.markWritten()
    }
    if (this.#ackAfter === 'fsync') this.#sync(this.#padder?.isInStreak === true)
    else if (this.#unsyncedMessages >= syncEvery) this.#sync()
    else this.#startTimer()
  }

  /** On a full disk, logs are compacted and history is deleted before a publish fails. */
  #writeRuns(): void {
    const { runs, runCount, pendingBytes } = this.#tail
    this.#context.disk.beforeWrite(pendingBytes)
    for (let triesLeft = MAX_TRIES; ; triesLeft--) {
      try {
        this.#segments.write(runs, runCount)
        return
      } catch (error) {
        const isWorthATry = triesLeft > 1 && this.#context.disk.makeRoomAfter(error as Error)
        if (!isWorthATry) throw error
      }
    }
  }

  /**
   * Removes the unwritten messages from the tail and fails their publishes. With `--ack-after=memory` they are already
   * acknowledged, so they stay and the write is retried.
   */
  #writeFailed(error: Error): void {
    if (this.#context.disk.failed(error)) {
      this.#events.logger.error(`write failed - ${error.message}`)
    }
    if (this.#ackAfter === 'memory') {
      if (isDefect(error)) this.defect = error
      this.#startTimer()
      return
    }
    const end = this.#tail.endSequence
    this.#tail.rollBack()
    const from = this.#tail.endSequence
    this.#addFailed(from, end, error)
    this.#holes.add(from, end)
    this.#tail.jumpTo(end)
    if (!this.#isSyncing) this.ackedSequence = end
  }

  #addFailed(from: number, to: number, error: Error): void {
    this.#events.onFailed(from, to)
    this.#failed.add(from, to)
    this.#failure = new PublishFailure(error.message, { cause: error })
    const ranges = this.#failed.ranges()
    if (ranges.length > MAX_FAILED_RANGES) this.#failed.dropBelow(ranges[0]![1])
  }

  /** Why one of the messages `from`…`to` (exclusive) failed, or undefined. All must be below `ackedSequence`. */
  failureOf(from: number, to: number): PublishFailure | undefined {
    return this.#failed.countIn(from, to) > 0 ? this.#failure : undefined
  }

  /**
   * With `--ack-after=fsync`, syncs the messages from `sequence` on that a previous process wrote, since it may have
   * crashed before syncing them. They count as unacknowledged until then.
   */
  syncAgain(sequence: number): void {
    if (this.#ackAfter !== 'fsync' || sequence >= this.ackedSequence) return
    this.ackedSequence = sequence
    this.#segments.syncAgain(sequence)
    this.#unsyncedMessages += this.#tail.writtenSequence - sequence
    this.#sync()
  }

  #startTimer(): void {
    if (this.#stopTimer !== undefined || this.#isStopped) return
    const { clock, options } = this.#context
    this.#stopTimer = clock.after(options.syncTimeoutMs, () => {
      this.#stopTimer = undefined
      if (this.#ackAfter === 'memory') this.#write()
      this.#sync()
    })
  }

  /**
   * Starts a sync, unless one is in progress, which then starts the next.
   *
   * @param mayBlock whether it may be over on return. Only within a commit, whose caller looks for new acknowledgements.
   */
  #sync(mayBlock = false): void {
    this.#isSyncDue = this.#isSyncing
    if (this.#isSyncing || this.#unsyncedMessages === 0) return
    this.#isSyncing = true
    this.#unsyncedMessages = 0
    this.unsynced.syncBegins()
    const from = this.ackedSequence
    const to = this.#tail.writtenSequence
    const { clock, metrics, blockingSyncs } = this.#context
    const start = clock.now()
    const isBlocking =
      blockingSyncs?.begin(mayBlock && this.#segments.isOnlyActiveUnsynced, start) === true
    const done = (error: Error | null): void => {
      const end = clock.now()
      this.#isSyncing = false
      blockingSyncs?.end(isBlocking, start, end)
      if (error === null) {
        metrics.syncTimes.record(end - start)
        this.unsynced.synced()
      } else {
        metrics.syncFailures += 1
        this.#syncFailed(error, from)
      }
      this.#onSyncDone?.()
      if (this.#ackAfter === 'fsync' && !this.#isDiscarded) {
        this.ackedSequence = Math.max(this.ackedSequence, to)
        if (this.#unsyncedMessages > 0) this.#sync()
        else this.ackedSequence = this.#tail.writtenSequence
        if (!isBlocking) this.#events.onAcked()
      } else if (this.#isSyncDue) this.#sync()
    }
    if (isBlocking) {
      done(this.#segments.syncActive())
      return
    }
    try {
      this.#segments.syncLater(done)
    } catch (error) {
      clock.soon(() => done(error as Error))
    }
  }

  /**
   * Starts a new segment instead of retrying the sync. A retry would prove nothing, because the kernel may have dropped
   * the pages that it could not write.
   */
  #syncFailed(error: Error, from: number): void {
    if (this.#context.disk.failed(error)) {
      this.#events.logger.error(`sync failed - ${error.message}`)
    }
    if (this.#isDiscarded) return
    if (this.#ackAfter === 'fsync') {
      this.#addFailed(from, this.#tail.writtenSequence, error)
    }
    this.#unsyncedMessages = 0
    this.unsynced.syncFailed(this.#tail.writtenSequence)
    this.#segments.abandonUnsynced()
  }

  /** Writes and syncs pending messages, on a best-effort basis. */
  async finish(): Promise<void> {
    this.#stop()
    this.#write()
    for (let i = 0; i < LAST_SYNCS && (this.#isSyncing || this.#unsyncedMessages > 0); i++) {
      await new Promise<void>((resolve) => {
        this.#onSyncDone = resolve
        this.#sync()
      })
    }
    this.#segments.seal()
  }

  /**
   * Gives up what is unsynced. The end of a sync in progress then acknowledges nothing and touches no file, since a topic
   * that is created again has files with the same names.
   */
  discard(): void {
    this.#stop()
    this.#isDiscarded = true
    this.#unsyncedMessages = 0
  }

  #stop(): void {
    this.#isStopped = true
    this.#stopTimer?.()
    this.#padder?.stop()
    this.#padder = undefined
  }
}
