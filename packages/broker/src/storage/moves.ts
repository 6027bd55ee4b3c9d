// A message is moved when it is dead-lettered, returned or replaced: its successor is appended to
// some log, and the message is removed from its channels. Writes to different files reach the disk
// in any order, so a power cut could keep the removal and lose the successor.
//
// Every move is therefore registered here. The removal takes effect in memory at once, but nothing
// records it on disk until the successor is durable:
//
// - A checkpoint waits between its snapshot and its write.
// - `topic.json` leaves the message out of its holes.
// - The log cleaner and compaction keep the message.
// - Neither a schedule nor a stranded copy records its progress.

import { SequenceSet } from '../window/sequence-set.ts'
import type { LogContext } from '../log/context.ts'
import type { Range } from '../log/holes.ts'
import type { SyncTask } from '../log/sync/paced-syncs.ts'
import type { Done } from '../log/sync/sync-later.ts'
import type { Logger } from '../base/logger.ts'

/** Successors are synced after this time even if no checkpoint asks for it. */
const SYNC_AFTER_MS = 2_000
const RETRY_MS = 1_000

/** The log that holds a successor. */
export interface SuccessorLog {
  /** False if no sync would make its messages safer. */
  readonly needsSyncs: boolean
  isSynced(range: Range): boolean
  /**
   * Blocks until the range is durable.
   *
   * @throws file system errors.
   */
  syncRange(range: Range): void
  syncRangeLater(range: Range, done: Done): void
}

/** Moves whose successors are synced together. */
class Group {
  readonly removed = new SequenceSet()
  /** For each log, a range that includes all of this group's successors in that log. */
  readonly successors = new Map<SuccessorLog, [from: number, to: number]>()
  readonly waiters: (() => void)[] = []
  /**
   * Whether a client waits for this group. Its syncs then do not queue behind the background syncs.
   */
  isUrgent = false
}

/** The messages that were moved out of one log, and whose successors may not be durable yet. */
export class Moves {
  readonly #context: Pick<LogContext, 'clock' | 'disk' | 'successorSyncs'>
  readonly #logger: Logger
  readonly #onReleased: () => void
  /** The group that is being synced, and the group that takes new moves. */
  #syncing: Group | undefined
  #next: Group | undefined
  #isStopped = false
  #cancelTimer: (() => void) | undefined

  /**
   * @param onReleased called when a group of moved messages no longer has to be kept, if nobody is
   * waiting for that group.
   */
  constructor(
    context: Pick<LogContext, 'clock' | 'disk' | 'successorSyncs'>,
    logger: Logger,
    onReleased: () => void,
  ) {
    this.#context = context
    this.#logger = logger
    this.#onReleased = onReleased
  }

  get isEmpty(): boolean {
    return this.#syncing === undefined && this.#next === undefined
  }

  /**
   * Registers a move. Must be called no later than in the turn that removes the message.
   *
   * @param from the successor's sequence number in `log`, or the start of a range that includes it.
   */
  add(sequence: number, log: SuccessorLog, from: number, to = from + 1): void {
    if (!log.needsSyncs || this.#isStopped) return
    const { removed, successors } = (this.#next ??= new Group())
    removed.add(sequence)
    const range = successors.get(log)
    if (range === undefined) {
      successors.set(log, [from, to])
    } else {
      range[0] = Math.min(range[0], from)
      range[1] = Math.max(range[1], to)
    }
    if (this.#syncing === undefined && this.#cancelTimer === undefined) this.#syncAfterDelay()
  }

  /**
   * Syncs the successors of something that the caller is about to remove elsewhere, such as a
   * schedule's run.
   *
   * @throws file system errors. The caller must then not remove it.
   */
  syncSuccessors(log: SuccessorLog, range: Range): Promise<void> {
    if (log.isSynced(range)) return Promise.resolve()
    return new Promise((resolve, reject) =>
      this.#context.successorSyncs.add((done) =>
        syncUnlessSynced(log, range, done, (error) => (error === null ? resolve() : reject(error))),
      ),
    )
  }

  /** Whether a message of the range, end exclusive, must stay on disk. */
  keeps(from: number, to: number): boolean {
    return this.#groups().some(({ removed }) => removed.next(from) < to)
  }

  /** The messages that must stay on disk, as ranges in no order. */
  kept(): Range[] {
    return this.#groups().flatMap(({ removed }) => [...removed.ranges()])
  }

  /** Calls back once the successors of all moves so far are durable. Failed syncs are retried. */
  whenSynced(synced: () => void): void {
    const last = this.#next ?? this.#syncing
    if (last === undefined) return synced()
    last.waiters.push(synced)
    if (this.#syncing === undefined) this.#start()
  }

  /** Exempts the syncs that the moves so far need from the limit on their rate. */
  hurry(): void {
    if (this.isEmpty) return
    for (const group of this.#groups()) group.isUrgent = true
    if (this.#context.successorSyncs.drop(this.#task)) this.#continue()
  }

  /** Blocks until all successors are durable, for a caller that cannot wait. @throws file system errors. */
  syncNow(): void {
    if (this.isEmpty) return
    for (const { successors } of this.#groups()) {
      for (const [log, range] of successors) if (!log.isSynced(range)) log.syncRange(range)
    }
    const groups = this.#groups()
    this.#clear()
    for (const { waiters } of groups) for (const synced of waiters) synced()
  }

  /**
   * Called when the log is closed or deleted. The waiters are called first, so that what they write
   * still leaves out the unsynced moves.
   */
  stop(): void {
    this.#isStopped = true
    for (const { waiters } of this.#groups()) for (const waiter of waiters.splice(0)) waiter()
    this.#clear()
  }

  #clear(): void {
    this.#stopTimer()
    this.#context.successorSyncs.drop(this.#task)
    this.#syncing = undefined
    this.#next = undefined
  }

  #groups(): Group[] {
    return [this.#syncing, this.#next].filter((group) => group !== undefined)
  }

  #setTimer(ms: number, run: () => void): void {
    this.#cancelTimer = this.#context.clock.after(ms, () => {
      this.#cancelTimer = undefined
      run()
    })
  }

  #stopTimer(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  #syncAfterDelay(): void {
    this.#setTimer(SYNC_AFTER_MS, () => this.#start())
  }

  #start(): void {
    this.#stopTimer()
    this.#syncing = this.#next
    this.#next = undefined
    this.#continue()
  }

  /** Queues the next sync that the current group needs, or releases the group. */
  #continue(): void {
    const group = this.#syncing!
    for (const [log, range] of group.successors)
      if (log.isSynced(range)) group.successors.delete(log)
    if (group.successors.size > 0)
      return group.isUrgent ? this.#task(() => {}) : this.#context.successorSyncs.add(this.#task)
    this.#syncing = undefined
    if (this.#next !== undefined && this.#next.waiters.length > 0) this.#start()
    else if (this.#next !== undefined) this.#syncAfterDelay()
    for (const synced of group.waiters) synced()
    if (group.waiters.length === 0) this.#onReleased()
  }

  readonly #task: SyncTask = (done) => {
    const group = this.#syncing
    const [first] = group?.successors ?? []
    if (first === undefined) return done(false)
    const [log, range] = first
    syncUnlessSynced(log, range, done, (error) => {
      if (this.#syncing !== group) return
      if (error !== null) return this.#failed(error)
      group!.successors.delete(log)
      this.#continue()
    })
  }

  #failed(error: Error): void {
    if (this.#context.disk.failed(error))
      this.#logger.error(`sync of moved messages failed, will retry - ${error.message}`, {
        about: 'disk',
      })
    this.#setTimer(RETRY_MS, () => this.#continue())
  }
}

/** Syncs a range unless the log's own sync has covered the range while this task was queued. */
function syncUnlessSynced(
  log: SuccessorLog,
  range: Range,
  endTask: (hasSynced: boolean) => void,
  done: Done,
): void {
  const isSynced = log.isSynced(range)
  const end: Done = (error) => {
    endTask(!isSynced)
    done(error)
  }
  if (isSynced) end(null)
  else log.syncRangeLater(range, end)
}
