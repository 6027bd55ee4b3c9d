// Hot: every batch that is published to a replicated topic passes through here.

import type { Clock, Dispatchable, Turn, Logger } from '@tsq/broker'

import { HEARTBEAT_MS, SHARD_HEARTBEAT_MS } from '../../detection/times.ts'
import { type FencedAppender, StreamLost } from './fenced-appender.ts'
import { Changes } from './changes.ts'
import { CheckpointSpacing } from './checkpoint-spacing.ts'
import { GroupCommit } from './group-commit.ts'
import type { ReplicaStreams } from './replica-streams.ts'
import { Draft, type Mark } from '../record/draft.ts'
import { channelNameIn } from '../record/entries.ts'
import type { EntrySink } from './source.ts'
import { encodeOwnerRecord, type OwnerRecord } from '../record/owner-record.ts'
import type { ReplicationMetrics } from '../metrics.ts'
import { FragmentQueue } from '../record/fragment-queue.ts'
import { ENTRY, type EntryKind, MAX_PART_BYTES } from '../record/record.ts'

const POLL_MS = 1_000
/** A missing acknowledgement is logged after this long. */
const WARN_AFTER_MS = 5_000
/**
 * Drafts are sent in order. Once they hold more than this, further batches are queued by topic, so
 * that one topic's burst does not delay the others.
 */
const BURST_BYTES = 1024 * 1024
/** After a record that took longer than this, a topic adds only one fragment to the next record. */
const SLOW_RECORD_MS = 250
/**
 * While more than this is waiting, publishes to the topics that have a queue are refused. Other
 * topics may exceed the limit by `SPARE_BYTES`.
 */
const MAX_WAITING_BYTES = 64 * 1024 * 1024
const SPARE_BYTES = 16 * 1024 * 1024
/**
 * The waiting bytes are also limited to this share of NATS's free space, because other streams have
 * records waiting for the same space.
 */
const MAX_WAITING_SHARE = 1 / 4
/** A batch with this many senders is likely to come from a node that gathers them. */
const MANY_SENDERS = 3
/** The size of the pool of reusable drafts. */
const MAX_FREE_DRAFTS = 4

/** One period of ownership. */
export interface Term {
  readonly number: number
  /** A random id that distinguishes this owner's records from those of competing claimants. */
  readonly writer: Uint8Array
}

/** A topic whose publishes wait for a writer. */
export interface WriterTopic {
  /** Fails the unacknowledged messages and returns their count. */
  fail(reason: string): number
}

export interface WriterEvents {
  /** Called when NATS has acknowledged a record. `record` is valid only during the call. */
  onRecord(number: number, record: Buffer): void
  /** Called when another node has claimed the stream. No further events follow. */
  onLost(): void
  /**
   * Called when {@link StreamWriter.changes} can be written. After an outage, publishes are refused
   * until {@link StreamWriter.accept} is called.
   */
  onChanges(): void
  readonly logger: Logger
}

/**
 * Packs entries into records and appends them. One record is in flight at a time, and entries that arrive meanwhile go into the
 * next, so all topics share one round trip.
 *
 * ```
 *   entries ──► open draft ──► sealed drafts ──► appender ──► JetStream
 *         └───► fragment queue (by topic) ───────┘
 * ```
 */
export class StreamWriter implements EntrySink, Dispatchable {
  isDirty = false
  /**
   * The topics and channels to write again later, because they changed while there was no quorum,
   * or their checkpoint was delayed.
   */
  readonly changes = new Changes()
  readonly spacing: CheckpointSpacing
  /** When the last record was acknowledged, on the broker's clock. */
  lastAckedMs: number
  /**
   * When the last acknowledged record was first sent. At that time, no other node can have owned
   * the stream.
   */
  lastConfirmedMs = -Infinity
  readonly quorumTimeoutMs: number
  readonly #heartbeatMs: number
  readonly #clock: Clock
  readonly #replicaStreams:
    | Pick<ReplicaStreams, 'fullBecause' | 'error' | 'space' | 'checks'>
    | undefined
  readonly #name: string
  readonly #groupCommit: GroupCommit
  readonly #turn: Turn
  readonly #metrics: ReplicationMetrics
  readonly #recordBytes: number
  readonly #events: WriterEvents
  readonly topics = new Set<WriterTopic>()
  readonly #appender: FencedAppender
  readonly #term: Term
  readonly #ownerRecord: () => OwnerRecord
  #open: Draft
  #sealed: Draft[] = []
  readonly #free: Draft[] = []
  readonly #partBytes: number
  readonly #fragments: FragmentQueue
  /** How many drafts have been sent. */
  #sent = 0
  #draftBytes = 0
  /** The number of forwarded batches that wait for a record. Undefined unless this is a shard. */
  #batches: number | undefined
  /** How many of those have many senders. */
  #gatheredBatches = 0
  #hadFragments = false
  /** When the record in flight was first sent, on the broker's clock. */
  #writingSinceMs: number | undefined
  /** Why publishes are refused, as long as there is no quorum. */
  #noQuorum: string | undefined
  #isWaitingLong = false
  #isOver = false
  /**
   * Set once the last record of the term is queued. Resolves to whether the stream has stored that
   * record and every change before it.
   */
  #lastRecord: Promise<boolean> | undefined
  /** Whether no node will read the stream again. */
  #isObsolete = false
  /** The functions that reject the pending {@link settled} calls if the stream is lost. */
  readonly #waiting = new Set<(error: Error) => void>()
  #cancelPoll: (() => void) | undefined

  /** @param owner the claim that started the term. `ownerRecord` builds the current owner record for rewriting it. */
  constructor(
    context: {
      clock: Clock
      turn: Turn
      replicaStreams?: Pick<ReplicaStreams, 'fullBecause' | 'error' | 'space' | 'checks'>
      role?: 'shard'
      recordBytes: number
      /** Longer entries are split into fragments of this size. */
      partBytes?: number
      quorumTimeoutMs: number
      metrics: ReplicationMetrics
    },
    owner: {
      streamName: string
      appender: FencedAppender
      term: Term
      ownerRecord: () => OwnerRecord
    },
    events: WriterEvents,
  ) {
    this.#clock = context.clock
    const isShard = context.role === 'shard'
    this.#heartbeatMs = isShard ? SHARD_HEARTBEAT_MS : HEARTBEAT_MS
    this.#batches = isShard ? 0 : undefined
    this.spacing = new CheckpointSpacing(context.clock)
    this.#replicaStreams = context.replicaStreams
    this.#name = owner.streamName
    // A shard never backs off from the wait. Without the wait, the nodes that forward to the shard
    // would split into groups that take turns again.
    this.#groupCommit = new GroupCommit(context.clock, () => this.#wake(), isShard ? 0 : undefined)
    this.#turn = context.turn
    this.#metrics = context.metrics
    this.#recordBytes = context.recordBytes
    this.quorumTimeoutMs = context.quorumTimeoutMs
    this.#appender = owner.appender
    this.#term = owner.term
    this.#ownerRecord = owner.ownerRecord
    this.#events = events
    this.#open = new Draft(context.recordBytes)
    this.#partBytes = Math.min(context.partBytes ?? MAX_PART_BYTES, this.#open.record.room)
    this.#fragments = new FragmentQueue(this.#partBytes)
    this.lastAckedMs = context.clock.now()
    this.#pollLater()
  }

  get term(): number {
    return this.#term.number
  }

  /** The number of the last record. */
  get last(): number {
    return this.#appender.last
  }

  /** Bytes that are not in the stream yet. */
  get waitingBytes(): number {
    return this.#draftBytes + this.#fragments.bytes
  }

  get isClosed(): boolean {
    return this.#isOver
  }

  /** Whether an acknowledgement has been overdue for several seconds. */
  get isWaitingLong(): boolean {
    return this.#isWaitingLong
  }

  /** Whether publishes are refused for lack of a quorum. Metadata updates then go to {@link changes}. */
  get isRefusing(): boolean {
    return this.#noQuorum !== undefined
  }

  /** Why publishes are refused now. */
  get refusal(): string | undefined {
    return this.refusalFor(false)
  }

  /**
   * Why a topic's publishes are refused now; undefined if they are not.
   *
   * @param topic the topic's epoch; undefined for a topic that has nothing queued.
   */
  refusalFor(isDeadLetter: boolean, topic?: number): string | undefined {
    const reason = this.#replicaStreams?.fullBecause?.(this.#name, isDeadLetter) ?? this.#noQuorum
    if (reason !== undefined) return reason
    const unsynced = this.#replicaStreams?.checks?.refusal
    if (unsynced !== undefined) return unsynced
    const freeBytes = this.#replicaStreams?.space?.freeBytes ?? Infinity
    if (this.waitingBytes > freeBytes * MAX_WAITING_SHARE)
      return 'NATS storage is full (the waiting publishes would use too much of what is left)'
    return this.#isBackedUp(topic)
      ? 'too many bytes are waiting for the quorum of NATS servers'
      : undefined
  }

  #isBackedUp(topic: number | undefined): boolean {
    const bytes = this.waitingBytes
    if (bytes <= BURST_BYTES) return false
    const sinceMs = topic === undefined ? undefined : this.#fragments.sinceMs(topic)
    if (sinceMs === undefined) return bytes > MAX_WAITING_BYTES + SPARE_BYTES
    const waitedMs = this.lastAckedMs - sinceMs
    return waitedMs > this.quorumTimeoutMs || bytes > MAX_WAITING_BYTES
  }

  join(topic: WriterTopic): void {
    this.topics.add(topic)
  }

  forget(topic: WriterTopic): void {
    this.topics.delete(topic)
  }

  // ---- Queueing -------------------------------------------------------------------------------------------------

  add(kind: EntryKind, topic: number, parts: readonly Uint8Array[]): void {
    this.put(kind, topic, parts, undefined)
  }

  /**
   * Adds an entry, and copies its bytes.
   *
   * @param mark is notified when the entry is acknowledged.
   */
  put(kind: EntryKind, topic: number, parts: readonly Uint8Array[], mark: Mark | undefined): void {
    if (this.#isOver) return
    let bytes = 0
    for (const part of parts) bytes += part.length
    const isBurst =
      kind === ENTRY.batch && this.#sealed.length > 1 && this.#draftBytes > BURST_BYTES
    if (bytes > this.#partBytes || isBurst || this.#fragments.postpones(kind, topic)) {
      if (kind === ENTRY.channel && bytes > this.#partBytes) {
        this.spacing.sent(topic, channelNameIn(Buffer.from(parts[0]!))!, bytes)
      }
      const before = this.#sent + this.#sealed.length
      this.#fragments.add(
        kind,
        topic,
        parts,
        mark,
        this.#open.isEmpty ? before : before + 1,
        this.#clock.now(),
      )
    } else {
      if (this.#open.record.room < bytes) this.#seal()
      this.#open.add(kind, topic, parts, false, mark)
      this.#draftBytes += bytes
    }
    this.#wake()
  }

  /** Notes that a forwarded batch is being appended to the shard. */
  countBatch(senderCount: number): void {
    this.#batches! += 1
    if (senderCount >= MANY_SENDERS) this.#gatheredBatches += 1
  }

  writeOwnerRecord(): void {
    this.#addOwnerRecord(ENTRY.owner, this.#ownerRecord())
  }

  /** An owner record has its own NATS subject, so it cannot share a record with any other entry. */
  #addOwnerRecord(kind: EntryKind, ownerRecord: OwnerRecord): void {
    if (!this.#open.isEmpty) this.#seal()
    this.put(kind, 0, [encodeOwnerRecord(ownerRecord)], undefined)
    this.#seal()
  }

  settled(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isOver) {
        reject(new StreamLost('the replica stream belongs to another node'))
        return
      }
      let left = 1
      const notify = (): void => {
        left -= 1
        if (left > 0) return
        this.#waiting.delete(reject)
        resolve()
      }
      left += this.#fragments.whenAcked(notify)
      this.#open.whenAcked(notify)
      this.#waiting.add(reject)
      this.#wake()
    })
  }

  /** Resolves once everything done so far is in the stream, or is no longer needed there. @throws {StreamLost} */
  async written(): Promise<void> {
    try {
      while (this.#lastRecord === undefined) {
        // Changes made without a quorum are queued only once the quorum returns, so wait once more
        // for those.
        const wasRefusing = this.isRefusing
        await this.settled()
        if (!wasRefusing) return
      }
      if (!(await this.#lastRecord))
        throw new StreamLost('the term has ended without its last changes')
    } catch (error) {
      if (!this.#isObsolete) throw error
    }
  }

  #seal(): void {
    this.#sealed.push(this.#open)
    this.#open = this.#freshDraft()
  }

  #freshDraft(): Draft {
    return this.#free.pop() ?? new Draft(this.#recordBytes)
  }

  #wake(): void {
    if (!this.isDirty) this.#turn.addChannel(this)
  }

  // ---- Sending --------------------------------------------------------------------------------------------------

  /** Runs after the commits of an event-loop turn. */
  dispatch(): void {
    if (this.#writingSinceMs === undefined) void this.#write()
  }

  async #write(): Promise<void> {
    for (let draft = this.#next(); draft !== undefined; draft = this.#next()) {
      this.#groupCommit.stop()
      this.#writingSinceMs = this.#clock.now()
      // A batch may span several records, and counts as waiting until the last of those records.
      const batches = this.#sealed.length === 0 && this.#open.isEmpty ? this.#batches : undefined
      const gathered = this.#gatheredBatches
      const record = draft.record.finish(this.#term.number, this.#term.writer)
      try {
        await this.#appender.write(record)
      } catch (error) {
        this.#lose(error as Error)
        return
      }
      // Closed meanwhile, so publishes must stay refused.
      if (this.#isOver) return
      const roundTripMs = this.#clock.now() - this.#writingSinceMs
      const isGathered = 2 * this.#gatheredBatches > this.#demand()
      this.#groupCommit.acknowledged(this.#demand(), roundTripMs, isGathered)
      if (batches !== undefined) {
        this.#batches! -= batches
        this.#gatheredBatches -= gathered
      }
      this.#acked(draft, record)
    }
    this.#writingSinceMs = undefined
  }

  /**
   * The amount that group commit waits for. A shard counts batches instead of bytes, because it
   * gets one batch from each node per record, and their sizes vary too much.
   */
  #demand(): number {
    return this.#batches ?? this.#draftBytes
  }

  /** The next record to write. Fragments of large entries alternate with ordinary drafts. */
  #next(): Draft | undefined {
    if (this.#isOver) return undefined
    const hasDraft = this.#sealed.length > 0 || !this.#open.isEmpty
    if (!this.#fragments.isEmpty && !(hasDraft && this.#hadFragments)) {
      const draft = this.#freshDraft()
      const isFast = this.lastAckedMs - this.lastConfirmedMs < SLOW_RECORD_MS
      const fillsRecord = isFast && this.#fragments.bytes > MAX_PART_BYTES
      this.#fragments.fill(draft, this.#sent, fillsRecord ? this.#recordBytes : this.#partBytes)
      this.#draftBytes += draft.bytes
      this.#hadFragments = true
      if (!draft.isEmpty) return draft
      this.#free.push(draft)
    }
    this.#hadFragments = false
    if (!hasDraft) return undefined
    if (this.#sealed.length === 0) {
      // Do not wait while there are fragments. After a wait it would be the fragments' turn again,
      // so the draft would never be sent.
      if (this.#fragments.isEmpty && this.#groupCommit.shouldWait(this.#demand())) return undefined
      this.#seal()
    }
    this.#sent += 1
    return this.#sealed.shift()
  }

  #acked(draft: Draft, record: Buffer): void {
    const now = this.#clock.now()
    this.lastAckedMs = now
    this.lastConfirmedMs = this.#writingSinceMs!
    this.#metrics.ackTimes.record(now - this.#writingSinceMs!)
    this.#metrics.records += 1
    this.#metrics.bytes += record.length
    this.#draftBytes -= draft.bytes
    this.#events.onRecord(this.last, record)
    draft.acked()
    if (this.#free.length < MAX_FREE_DRAFTS) this.#free.push(draft)
    if (this.#isWaitingLong) {
      this.#isWaitingLong = false
      this.#events.logger.info('quorum restored')
      if (this.#noQuorum !== undefined) this.#events.onChanges()
    }
  }

  // ---- Heartbeats and timeouts ----------------------------------------------------------------------------------

  #pollLater(): void {
    this.#cancelPoll = this.#clock.after(POLL_MS, () => {
      this.#poll()
      if (!this.#isOver) this.#pollLater()
    })
  }

  #poll(): void {
    const now = this.#clock.now()
    if (this.#noQuorum === undefined) {
      this.spacing.addDue(this.changes)
      if (!this.changes.isEmpty) this.#events.onChanges()
    }
    if (this.#writingSinceMs === undefined) {
      // A shard's mandate counts from when a record was sent, so the next heartbeat must too.
      // Otherwise a slow acknowledgement would delay the heartbeat.
      const hasMandate = this.#batches !== undefined && this.lastConfirmedMs > -Infinity
      const lastMs = hasMandate ? this.lastConfirmedMs : this.lastAckedMs
      // Send the heartbeat half a poll early, since the next poll may come late.
      if (now - lastMs < this.#heartbeatMs - POLL_MS / 2) return
      this.#seal()
      this.#wake()
      return
    }
    const waitedMs = now - this.#writingSinceMs
    if (waitedMs >= WARN_AFTER_MS && !this.#isWaitingLong) {
      this.#isWaitingLong = true
      const text = `no quorum for ${seconds(waitedMs)} s`
      this.#events.logger.warn(this.#isRestored() ? text : `${text}: publishes wait`, {
        about: 'cluster',
      })
    }
    if (waitedMs < this.quorumTimeoutMs || this.#noQuorum !== undefined) return
    const reason = this.#replicaStreams?.error ? ` (${this.#replicaStreams.error})` : ''
    this.#noQuorum = `no quorum: NATS has not acknowledged for ${seconds(waitedMs)} s${reason}`
    if (!this.#isRestored()) {
      this.#events.logger.error(`${this.#noQuorum}. Publishes are refused until it does`, {
        about: 'cluster',
      })
    }
    this.#failAll(this.#noQuorum)
  }

  /** The stream of another node takes no publishes, so its log messages must not mention any. */
  #isRestored(): boolean {
    return this.#ownerRecord().from !== undefined
  }

  /** Accepts publishes again if there is a quorum. Returns false if {@link changes} must be written first. */
  accept(): boolean {
    if (!this.changes.isEmpty) return false
    if (!this.#isWaitingLong) this.#noQuorum = undefined
    return true
  }

  #failAll(reason: string): void {
    for (const topic of this.topics) this.#metrics.refused += topic.fail(reason)
  }

  // ---- Closing --------------------------------------------------------------------------------------------------

  #lose(error: Error): void {
    if (this.#isOver) return
    if (!(error instanceof StreamLost)) this.#events.logger.error(`internal error - ${error.stack}`)
    this.close()
    this.#events.onLost()
  }

  /** Writes the owner record of a graceful shutdown, and waits for everything that is queued. */
  async end(ownerRecord: OwnerRecord): Promise<void> {
    this.#addOwnerRecord(ENTRY.stopped, ownerRecord)
    // Without a quorum, the logs' last checkpoints have gone to `changes`, which will never be
    // written now.
    const hasAll = !this.isRefusing
    const settled = this.settled()
    this.#lastRecord = settled.then(
      () => hasAll,
      () => false,
    )
    await settled
  }

  /**
   * Call this before {@link close} if the stream's backlog has moved, and no node will claim the
   * stream again. {@link written} then resolves instead of rejecting.
   */
  markObsolete(): void {
    this.#isObsolete = true
  }

  /** Stops writing, and fails the publishes that are still waiting. */
  close(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#appender.close()
    this.#groupCommit.stop()
    this.#cancelPoll?.()
    this.#noQuorum = 'this node no longer writes the replica stream'
    this.#failAll(this.#noQuorum)
    for (const reject of this.#waiting)
      reject(new StreamLost('the replica stream belongs to another node'))
    this.#waiting.clear()
  }
}

function seconds(ms: number): number {
  return Math.round(ms / 1_000)
}
