import assert from 'node:assert/strict'

import {
  type Clock,
  doAll,
  type ReplicaEvents,
  type Replicator,
  type LogFiles,
  type Logger,
  PrefixedLogger,
  type Turn,
  TimeSlicer,
} from '@tsq/broker'
import { withTimeout } from '@tsq/daemon'

import type { Claim } from './claim.ts'
import { ReplicatedTopic } from '../stream/replicated-topic.ts'
import type { ReplicationMetrics } from '../metrics.ts'
import { LIMITS, type Limits } from '../compaction/due.ts'
import { StreamWriter } from '../stream/writer.ts'
import { StreamStateFile } from '../stream/state-file.ts'
import type { ReplicaStreams, StreamView } from '../stream/replica-streams.ts'
import type { ReplicationSource } from '../stream/source.ts'
import type { StreamIndex, PurgeRange } from '../stream/stream-index.ts'
import { Compactor } from '../compaction/compactor.ts'
import type { OwnerRecord } from '../record/owner-record.ts'
import { type Coverage, coverageOf } from '../stream/coverage.ts'
import { BacklogCopy } from '../compaction/backlog-copy.ts'
import { Changes } from '../stream/changes.ts'
import { InitialSync } from '../compaction/initial-sync.ts'
import { RECORD_HEADER_BYTES } from '../record/record.ts'
import { type Position, PositionFile } from './position-file.ts'

const UNREADABLE = 'some messages are unreadable on the local disk, and were not replicated'
/** A recurring failure, such as a full disk, is logged at this interval. */
const REPORT_EVERY_MS = 600_000
/**
 * The longest that a shutdown waits for a stream's last record. This is enough for a NATS election.
 * A shutdown has 30 s in all, whatever `--quorum-timeout` is.
 */
export const MAX_STOP_MS = 8_000

/** What the streams of a node share. */
export interface StreamContext {
  /** Whether the shutdown has already waited for a quorum, which is still missing. */
  readonly hasWaitedToStop?: () => boolean
  readonly replicaStreams: ReplicaStreams
  /** Set for the streams of shards, whose next owner appends to the same logs. */
  readonly role?: 'shard'
  readonly clock: Clock
  readonly turn: Turn
  readonly files: LogFiles
  readonly recordBytes: number
  /** Only tests set `partBytes` and `limits`, to smaller values. */
  readonly partBytes?: number
  readonly limits?: Limits
  readonly quorumTimeoutMs: number
  readonly syncTimeoutMs: number
  readonly metrics: ReplicationMetrics
  readonly logger: Logger
}

/** Where `.home` is written, and its initial values. */
export interface StateFileOptions {
  /** The id of the data path. */
  readonly key: string
  /** The value of `--replicated-topics`. */
  readonly patterns: string
  /** The disk has everything up to this record. */
  readonly record: number
  readonly file: string
}

/**
 * The topics of a stream while they are being opened one by one. Both fields grow with each topic.
 */
export interface OpeningTopics {
  /** Lacks the topics that are not open yet, so nothing may be concluded from a topic's absence. */
  readonly source: ReplicationSource
  /** By epoch, where each log ended when it was opened. */
  readonly ends: ReadonlyMap<number, number>
}

/**
 * ```
 * claimStream ─► restoring ─► serving ◄─► finishing
 *                    └───────────┴────────────┴─► closing ─► ended
 * ```
 * - `restoring`: heartbeats are written, while the role reads the stream and opens its topics. A shard already serves those that are open.
 * - `serving`: changes are replicated, and the initial sync and compaction run.
 * - `finishing`: as `serving`, but deliveries are held back so that handlers can finish before a handover.
 * - `closing`: the last records are being written.
 * - `ended`: nothing more is written. A lost or abandoned term gets here from any state.
 */
export type TermState = 'restoring' | 'serving' | 'finishing' | 'closing' | 'ended'

const TRANSITIONS: Readonly<Record<TermState, readonly TermState[]>> = {
  restoring: ['serving', 'closing', 'ended'],
  serving: ['finishing', 'closing', 'ended'],
  finishing: ['closing', 'ended'],
  closing: ['ended'],
  ended: [],
}

/** Why a term ended: by {@link StreamTerm.stop}, `retire` or `close`, or because another node claimed the stream. */
export type TermOutcome = 'stopped' | 'retired' | 'abandoned' | 'lost'

/**
 * One term as the owner of a stream, from the claim to the last record. The term owns the writer,
 * the initial sync and compaction. The roles (`ShardLeader`, `OwnStream` and `RestoredStream`)
 * decide when to claim, where the topics go and what follows the end.
 */
export class StreamTerm {
  readonly name: string
  readonly writer: StreamWriter
  /** Called once if another node has claimed the stream, after the term has ended. */
  onLost: (() => void) | undefined
  /**
   * Set this before {@link begin} if the stream has unreadable records. Nothing is then purged from
   * the stream, so that an operator can inspect it.
   */
  isPreserved = false
  /** How many logs are being copied into the stream. Nothing is purged meanwhile. */
  incomingCopies = 0
  /** Called after each acknowledged record. */
  onRecord: (() => void) | undefined
  readonly #context: StreamContext
  readonly #ownerRecord: () => OwnerRecord
  readonly #slicer: TimeSlicer
  #state: TermState = 'restoring'
  #outcome: TermOutcome | undefined
  /** Records that were acknowledged before {@link begin} provided the index. */
  #early: [number: number, record: Buffer][] = []
  #streamIndex: StreamIndex | undefined
  #source: ReplicationSource | undefined
  /** Set from {@link beginOpening} to {@link begin}. */
  #opening: OpeningTopics | undefined
  #initialSync: InitialSync | undefined
  readonly #backlogCopies = new Set<BacklogCopy>()
  #file: StreamStateFile | undefined
  readonly #writerId: string
  #positionFile: PositionFile | undefined
  #compactor: Compactor | undefined
  /**
   * The stream's first record at the first poll. It is taken from NATS, because an earlier term may
   * have purged part of the oldest purge range.
   */
  #first: number | undefined
  /** The last failure that was logged. */
  #lastLogged = { message: '', ms: 0 }
  /** The bytes copied forward that the metrics already include. */
  #countedCopiedBytes = 0

  /** Starts the heartbeats. Metadata that must be read from the topics is written only after {@link begin}. */
  constructor(context: StreamContext, claim: Claim, ownerRecord: () => OwnerRecord) {
    this.name = claim.streamName
    this.#writerId = Buffer.from(claim.term.writer).toString('hex')
    this.#context = context
    this.#ownerRecord = ownerRecord
    this.#slicer = new TimeSlicer(context.clock)
    this.writer = new StreamWriter(
      context,
      { ...claim, ownerRecord },
      {
        onRecord: (number, record) => {
          if (this.#streamIndex === undefined) this.#early.push([number, Buffer.from(record)])
          else this.#streamIndex.add(number, record)
          this.#countCopiedBytes()
          this.#file?.refresh()
          if (record.length > RECORD_HEADER_BYTES && this.#state !== 'ended')
            this.#positionFile?.save(number)
          this.onRecord?.()
        },
        onLost: () => this.#lose(),
        onChanges: () => void this.#catchUp(),
        logger: this.#logger,
      },
    )
  }

  get state(): TermState {
    return this.#state
  }

  /** Undefined until the term has ended. */
  get outcome(): TermOutcome | undefined {
    return this.#outcome
  }

  /**
   * Changes the state. Returns false, and changes nothing, if there is no such transition. That is
   * no bug, because a request can race with the end of the term.
   */
  #enter(state: TermState): boolean {
    if (!TRANSITIONS[this.#state].includes(state)) return false
    if (state === 'serving' || state === 'finishing')
      assert(
        this.#compactor !== undefined,
        `stream ${this.name} is served before its term has begun`,
      )
    // A successor may claim the stream from here on, so the writer must be closed.
    if (state === 'ended')
      assert(this.writer.isClosed, `stream ${this.name} is written after its term`)
    this.#state = state
    return true
  }

  #end(outcome: TermOutcome): void {
    if (this.#enter('ended')) this.#outcome = outcome
    this.#positionFile?.close()
  }

  /**
   * From now on, saves the number of each record in `folder`, before the record's publishes are
   * answered.
   *
   * @param stream see {@link Position.stream}.
   */
  savePositionIn(folder: string, stream: string): void {
    const { term, last: record } = this.writer
    const { history = [] } = this.#ownerRecord()
    const start = { stream, term, writer: this.#writerId, history, isStandby: false, record }
    assert(this.#positionFile === undefined, `stream ${this.name} has a position file already`)
    this.#positionFile = new PositionFile(this.#context, folder, start)
  }

  /** Undefined before {@link savePositionIn}. */
  get position(): Position | undefined {
    return this.#positionFile?.position
  }

  /** Goes from `serving` to `finishing`. Returns whether the state changed. */
  beginFinishing(): boolean {
    return this.#enter('finishing')
  }

  /**
   * Enters `closing` early, for a role that has work to complete before {@link stop}. Returns false
   * if the term is already closing or has ended.
   */
  beginClosing(): boolean {
    return this.#enter('closing')
  }

  /** What the stream holds of the open topics. Call after {@link begin}. */
  coverage(): Coverage {
    return coverageOf(this.#streamIndex!, this.#source!)
  }

  get bytes(): number {
    return this.#streamIndex?.bytes ?? 0
  }

  /** What the messages of a topic take in the stream, except those that compaction has found finished. */
  bytesOf(epoch: number): number {
    return this.#streamIndex?.heldBytes.get(epoch) ?? 0
  }

  /** The records up to this number are no longer needed. 0 until this term has purged any. */
  get purgedRecord(): number {
    return this.#compactor?.purgedRecord ?? 0
  }

  /** Bytes that exist only on this node's disk. */
  get unreplicatedBytes(): number {
    let bytes = this.#initialSync?.unreplicatedBytes ?? 0
    for (const copy of this.#backlogCopies) bytes += copy.unreplicatedBytes
    return bytes
  }

  #countCopiedBytes(): void {
    const copied = this.#compactor?.copiedBytes ?? 0
    this.#context.metrics.copiedForwardBytes += copied - this.#countedCopiedBytes
    this.#countedCopiedBytes = copied
  }

  /**
   * Whether the stream lacks records that were not purged.
   *
   * @param view the result of a poll; undefined if the stream has been deleted.
   * @param last the last acknowledged record when the poll began.
   */
  isDamaged(view: StreamView | undefined, last: number): boolean {
    if (view === undefined) return true
    if (!view.hasLeader) return false
    this.#first ??= Math.min(view.first, this.#purgeableEnd())
    const first = Math.max(this.#first, this.purgedRecord + 1)
    return !view.isContiguous || view.last < last || view.first > first
  }

  /**
   * The furthest point up to which an earlier term may have purged. This is computed from the
   * records, because `.home` can be older than those purges, above all on a full disk.
   */
  #purgeableEnd(): number {
    if (this.#streamIndex === undefined) return Infinity
    const { purgeRanges } = this.#streamIndex
    const needed = this.#streamIndex
      .locations()
      .reduce((min, { record }) => Math.min(min, record), Infinity)
    const isNeeded = ({ last, messages }: PurgeRange): boolean =>
      last >= needed ||
      [...messages].some(([epoch, ranges]) =>
        ranges.values().some(({ from, to }) => this.#source!.find(epoch)?.hasPending(from, to)),
      )
    let end = purgeRanges[0]?.last ?? Infinity
    for (const purgeRange of purgeRanges) {
      if (isNeeded(purgeRange)) break
      end = purgeRange.last
    }
    return end + 1
  }

  /**
   * Whether only deleting the stream can free its space. That is so if no message is pending, and
   * NATS is too full even for the records that must precede a purge.
   */
  get isStuckFull(): boolean {
    if (
      this.#context.replicaStreams.fullBecause?.(this.name) === undefined ||
      !this.writer.isWaitingLong ||
      this.#source === undefined
    )
      return false
    return (
      this.bytes > LIMITS.lastPurgeBytes &&
      ![...this.#source.topics()].some((topic) => topic.hasPending(1, topic.end))
    )
  }

  /** @param endAtStart the sequence number after the topic's last message in the stream. */
  replicaOf(epoch: number, events: ReplicaEvents, endAtStart = Infinity): ReplicatedTopic {
    return new ReplicatedTopic(this.writer, epoch, events, endAtStart)
  }

  /**
   * Writes the state of a topic that has just got its replica, and starts to copy its backlog.
   * Outside `serving` that is left to the initial sync of this term or the next.
   */
  addTopic(epoch: number): void {
    if (this.#state !== 'serving') return
    const { writer } = this
    const source = this.#source!
    const topic = source.find(epoch)!
    // The state must precede the first publish, since readers ignore a log without one. A writer
    // that refuses publishes writes its changes before it accepts any.
    const changes = writer.isRefusing ? writer.changes : new Changes()
    changes.addTopic(epoch)
    for (const name of topic.channels) changes.addChannel(epoch, name)
    if (!writer.isRefusing) doAll(changes.writeAll(source, writer))
    void this.#copyBacklog(new BacklogCopy(topic, source, this.#streamIndex!, writer, this.#slicer))
  }

  async #copyBacklog(copy: BacklogCopy): Promise<void> {
    this.#backlogCopies.add(copy)
    try {
      if (!(await copy.run())) this.#logger.error(UNREADABLE)
      this.#file?.refresh()
    } catch (error) {
      this.#failed(error)
    } finally {
      this.#backlogCopies.delete(copy)
    }
  }

  /** Replicates all topics of a mounted data path to this stream. */
  replicator(nextEpoch: Replicator['nextEpoch']): Replicator {
    return {
      closedBecause: undefined,
      isReplicated: () => true,
      nextEpoch,
      replicaOf: (_, epoch, events) => this.replicaOf(epoch, events),
    }
  }

  /**
   * Starts to replicate the changes of the topics that are open, while other topics are still
   * closed. The initial sync and compaction would treat the closed topics as deleted, so both wait
   * for {@link begin}.
   */
  beginOpening(streamIndex: StreamIndex, topics: OpeningTopics): void {
    this.#assertRestoring()
    this.#takeIndex(streamIndex)
    this.#opening = topics
    void this.#catchUp()
  }

  #assertRestoring(): void {
    assert(
      this.#state === 'restoring',
      `stream ${this.name} is opened while its term is ${this.#state}`,
    )
  }

  #takeIndex(streamIndex: StreamIndex): void {
    assert(this.#streamIndex === undefined, `stream ${this.name} has an index already`)
    for (const [number, record] of this.#early) streamIndex.add(number, record)
    this.#early = []
    streamIndex.dropOriginals()
    this.#streamIndex = streamIndex
  }

  /**
   * Enters `serving`, and starts the initial sync and compaction. All topics must be open. Without
   * {@link beginOpening}, nothing may have been published yet.
   *
   * @param streamIndex has all records up to the claim.
   * @param options undefined if the stream is restored in full at each start, and so needs no `.home`.
   * @throws what the file system reports.
   */
  begin(streamIndex: StreamIndex, source: ReplicationSource, options?: StateFileOptions): void {
    const { replicaStreams, clock, limits, role } = this.#context
    assert(this.#source === undefined, `the term of stream ${this.name} has begun already`)
    this.#assertRestoring()
    if (this.#opening === undefined) this.#takeIndex(streamIndex)
    assert(this.#streamIndex === streamIndex, `stream ${this.name} was opened with another index`)
    this.#source = source
    this.#initialSync = new InitialSync(
      source,
      streamIndex,
      this.writer,
      this.#slicer,
      this.#opening?.ends,
    )
    this.#opening = undefined
    this.#initialSync.writeNewChannels()
    this.#file = options && this.#makeFile(streamIndex, source, options)
    this.#compactor = new Compactor(
      {
        streamName: this.name,
        rewritesAll: role === 'shard',
        isSuspended: () => this.incomingCopies > 0,
        replicaStreams,
        streamIndex,
        source,
        outgoing: this.writer,
        file: this.#file ?? { record: Infinity },
        clock,
        logger: this.#logger,
        onFailure: this.#onFailure,
      },
      limits,
    )
    if (!this.isPreserved) this.#compactor.start()
    if (role === 'shard' || this.#ownerRecord().from === undefined)
      replicaStreams.reserveStorage?.(this.name)
    void this.#runInitialSync(this.#initialSync)
    void this.#catchUp()
    this.#enter('serving')
  }

  #makeFile(
    streamIndex: StreamIndex,
    source: ReplicationSource,
    options: StateFileOptions,
  ): StreamStateFile {
    const { files, clock, syncTimeoutMs } = this.#context
    const { key, patterns, record, file } = options
    const stateFile = new StreamStateFile(
      { files, clock, file, syncTimeoutMs, source, onFailure: this.#onFailure },
      { streamName: this.name, key, patterns, term: this.writer.term, record, streamIndex },
    )
    stateFile.start()
    return stateFile
  }

  /** Names the stream, because a node may own several. */
  get #logger(): Logger {
    const { logger, role = 'replica stream' } = this.#context
    return new PrefixedLogger(logger, `${role} ${this.name}: `)
  }

  readonly #onFailure = (error: unknown): void => {
    const { message } = error as Error
    const now = this.#context.clock.now()
    if (message === this.#lastLogged.message && now - this.#lastLogged.ms < REPORT_EVERY_MS) return
    this.#lastLogged = { message, ms: now }
    this.#logger.warn(`will try again - ${message}`, { about: 'cluster' })
  }

  async #runInitialSync(initialSync: InitialSync): Promise<void> {
    const { unreplicatedBytes } = initialSync
    try {
      const hasAll = await initialSync.run()
      this.#file?.refresh()
      if (!hasAll) this.#logger.error(UNREADABLE)
      else if (unreplicatedBytes > 0) this.#logger.info('initial sync complete')
    } catch (error) {
      this.#failed(error)
    }
  }

  /** Writes the changes that accumulated without a quorum, then accepts publishes again. */
  async #catchUp(): Promise<void> {
    try {
      while (!this.writer.accept()) {
        // Only a topic that has been opened can have changes.
        const source = this.#source ?? this.#opening?.source
        // The topics are not open yet. `begin` calls this again.
        if (source === undefined) return
        await this.#slicer.run(this.writer.changes.writeAll(source, this.writer))
      }
    } catch (error) {
      this.#failed(error)
    }
  }

  #failed(error: unknown): void {
    if (this.#slicer.isStopped) return
    this.#logger.error(`internal error - ${(error as Error).stack}`)
    // The stream's state is now unknown, so treat it as lost.
    this.#lose()
  }

  #lose(): void {
    this.close('lost')
    this.onLost?.()
  }

  /**
   * Records a graceful shutdown. All topics must be closed.
   *
   * @param limitMs the longest wait for the quorum, unless the quorum timeout is shorter.
   * @throws what the file system reports.
   */
  async stop(waitMs: number, usedTopics?: readonly string[], limitMs = MAX_STOP_MS): Promise<void> {
    this.beginClosing()
    this.#compactor?.stop()
    this.#slicer.stop()
    const isWritten = await this.#written({ ...this.#ownerRecord(), waitMs, usedTopics }, limitMs)
    this.writer.close()
    this.#end('stopped')
    if (isWritten) this.#file?.stop()
    else this.#file?.abandon()
  }

  /** Ends the term and leaves the stream in NATS for an operator. Waits for the quorum without a timeout. */
  async retire(): Promise<void> {
    // Like a shutdown, this ends the term, but the wait before a claim never ends.
    const ownerRecord = {
      ...this.#ownerRecord(),
      waitMs: Number.MAX_SAFE_INTEGER,
      isRetired: true,
    } as const
    this.onLost = undefined
    this.beginClosing()
    await this.writer.end(ownerRecord).catch(() => undefined)
    this.close('retired')
  }

  #written(ownerRecord: OwnerRecord, limitMs: number): Promise<boolean> {
    const { clock, quorumTimeoutMs } = this.#context
    const written = this.writer.end(ownerRecord).then(
      () => true,
      () => false,
    )
    const waitMs = this.#context.hasWaitedToStop?.() ? 0 : Math.min(quorumTimeoutMs, limitMs)
    return withTimeout(clock, waitMs, written, () => false)
  }

  /** Ends the term at once, without writing an owner record. */
  close(outcome: TermOutcome = 'abandoned'): void {
    this.writer.close()
    this.#slicer.stop()
    this.#compactor?.stop()
    this.#file?.abandon()
    this.#end(outcome)
  }
}
