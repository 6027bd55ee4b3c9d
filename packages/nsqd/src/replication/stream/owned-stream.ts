import {
  type Clock,
  type CopyEvents,
  type LogFiles,
  type Note,
  type Turn,
  TimeSlicer,
} from '@tsq/broker'

import type { Claim } from '../owners/claim.ts'
import { CopiedTopic } from './copied-topic.ts'
import type { ReplicationMetrics } from '../metrics.ts'
import { LIMITS, type Limits } from '../compaction/due.ts'
import { StreamWriter } from './writer.ts'
import { HomeFile } from './home-file.ts'
import type { ReplicaStreams, StreamView } from './replica-streams.ts'
import type { Kept } from '../compaction/kept.ts'
import type { Ledger, Stretch } from '../compaction/ledger.ts'
import { Compactor } from '../compaction/compactor.ts'
import type { OwnerStatement } from '../owners/owner.ts'
import { type Coverage, coverageOf } from '../restart/coverage.ts'
import { InitialSync } from '../compaction/initial-sync.ts'

/** A recurring failure, such as a full disk, is logged at this interval. */
const REPORT_AGAIN_MS = 600_000
/** Enough for a NATS election. A shutdown has 30 s in all, whatever `--quorum-timeout` is. */
const MAX_STOP_MS = 8_000

/** What the streams of a node share. */
export interface StreamWorld {
  readonly replicaStreams: ReplicaStreams
  /** Set for the streams of shards, whose next owner appends to the same logs. */
  readonly role?: 'shard'
  readonly clock: Clock
  readonly turn: Turn
  readonly files: LogFiles
  readonly recordBytes: number
  /** Tests set smaller ones. */
  readonly partBytes?: number
  readonly limits?: Limits
  readonly quorumTimeoutMs: number
  readonly syncTimeoutMs: number
  readonly metrics: ReplicationMetrics
  readonly note: Note
}

/** Where `.home` is written, and its initial values. */
export interface HomePlace {
  /** The id of the data path. */
  readonly key: string
  /** `--replicated-topics` */
  readonly patterns: string
  /** The disk has everything up to this record. */
  readonly record: number
  readonly file: string
}

/** One term as the owner of a stream (the node's own, an adopted one or a shard's): writer, initial sync and compaction. */
export class OwnedStream {
  readonly name: string
  readonly writer: StreamWriter
  /** Called when another node has claimed the stream. */
  onLost: (() => void) | undefined
  /** Set before {@link begin} if the stream has unreadable records. Nothing is purged from it then. */
  isPreserved = false
  /** Called after each acknowledged record. */
  onRecord: (() => void) | undefined
  readonly #world: StreamWorld
  readonly #statement: () => OwnerStatement
  readonly #slicer: TimeSlicer
  /** Records that were acknowledged before {@link begin} provided the index. */
  #early: [number: number, record: Buffer][] = []
  #ledger: Ledger | undefined
  #kept: Kept | undefined
  #initialSync: InitialSync | undefined
  #whole = Promise.resolve(false)
  #file: HomeFile | undefined
  #compactor: Compactor | undefined
  /** The first record at the first poll. An earlier term may have purged part of the oldest purge range. */
  #first: number | undefined
  /** The last failure that was logged. */
  #told = { message: '', ms: 0 }
  /** The bytes copied forward that the metrics already include. */
  #countedCopies = 0

  /** Starts the heartbeats. Metadata that must be read from the topics is written only after {@link begin}. */
  constructor(world: StreamWorld, claim: Claim, statement: () => OwnerStatement) {
    this.name = claim.home
    this.#world = world
    this.#statement = statement
    this.#slicer = new TimeSlicer(world.clock)
    this.writer = new StreamWriter(
      world,
      { ...claim, statement },
      {
        onRecord: (number, record) => {
          if (this.#ledger === undefined) this.#early.push([number, Buffer.from(record)])
          else this.#ledger.add(number, record)
          this.#countCopies()
          this.#file?.refresh()
          this.onRecord?.()
        },
        onLost: () => {
          this.#abandon()
          this.onLost?.()
        },
        onChanges: () => void this.#catchUp(),
        onNote: this.#note,
      },
    )
  }

  /** Whether the stream has been lost or closed. */
  get isGivenUp(): boolean {
    return this.#slicer.isStopped
  }

  /** What the stream holds of the open topics. Call after {@link begin}. */
  coverage(): Coverage {
    return coverageOf(this.#ledger!, this.#kept!)
  }

  get bytes(): number {
    return this.#ledger?.bytes ?? 0
  }

  /** Bytes that exist only on this node's disk. */
  get withoutCopyBytes(): number {
    return this.#initialSync?.withoutCopyBytes ?? 0
  }

  #countCopies(): void {
    const copied = this.#compactor?.copiedBytes ?? 0
    this.#world.metrics.copiedForwardBytes += copied - this.#countedCopies
    this.#countedCopies = copied
  }

  /**
   * Whether the stream lacks records that were not purged.
   *
   * @param view the result of a poll; undefined if the stream has been deleted.
   * @param last the last acknowledged record when the poll began.
   */
  isDamaged(view: StreamView | undefined, last: number): boolean {
    if (view === undefined) return true
    if (!view.isLed) return false
    this.#first ??= Math.min(view.first, this.#purgeableEnd())
    const first = Math.max(this.#first, (this.#compactor?.purgedRecord ?? 0) + 1)
    return !view.isWhole || view.last < last || view.first > first
  }

  /** Where an earlier term's purges may have ended. `.home` can predate them, above all on a full disk. */
  #purgeableEnd(): number {
    if (this.#ledger === undefined) return Infinity
    const { stretches } = this.#ledger
    const needed = this.#ledger
      .places()
      .reduce((min, { record }) => Math.min(min, record), Infinity)
    const isNeeded = ({ last, messages }: Stretch): boolean =>
      last >= needed ||
      [...messages].some(([epoch, ranges]) =>
        [...ranges.values()].some(({ from, to }) => this.#kept!.find(epoch)?.hasPending(from, to)),
      )
    let end = stretches[0]?.last ?? Infinity
    for (const stretch of stretches) {
      if (isNeeded(stretch)) break
      end = stretch.last
    }
    return end + 1
  }

  /**
   * Whether only deleting the stream can free its space: NATS is too full even for the records that precede a purge, and no
   * message is pending.
   */
  get isStuckFull(): boolean {
    if (
      this.#world.replicaStreams.fullBecause?.(this.name) === undefined ||
      !this.writer.isWaitingLong ||
      this.#kept === undefined
    )
      return false
    return (
      this.bytes > LIMITS.lastPurgeBytes &&
      ![...this.#kept.topics()].some((topic) => topic.hasPending(1, topic.end))
    )
  }

  /** @param endAtStart the sequence number after the topic's last message in the stream. */
  copyOf(epoch: number, events: CopyEvents, endAtStart = Infinity): CopiedTopic {
    return new CopiedTopic(this.writer, epoch, events, endAtStart)
  }

  /**
   * Starts the initial sync and compaction. The topics must be open, and nothing may have been published yet.
   *
   * @param streamIndex has all records up to the claim.
   * @param location undefined if the stream is restored in full at each start, and so needs no `.home`.
   * @throws what the file system reports.
   */
  begin(ledger: Ledger, kept: Kept, place?: HomePlace): void {
    const { replicaStreams, clock, limits, role } = this.#world
    for (const [number, record] of this.#early) ledger.add(number, record)
    this.#early = []
    ledger.dropOriginals()
    this.#ledger = ledger
    this.#kept = kept
    this.#initialSync = new InitialSync(kept, ledger, this.writer, this.#slicer)
    this.#initialSync.stateNewChannels()
    this.#file = place && this.#makeFile(ledger, kept, place)
    this.#compactor = new Compactor(
      {
        home: this.name,
        restatesAll: role === 'shard',
        replicaStreams,
        ledger,
        kept,
        outgoing: this.writer,
        file: this.#file ?? { record: Infinity },
        clock,
        note: this.#note,
        onFailure: this.#onFailure,
      },
      limits,
    )
    if (!this.isPreserved) this.#compactor.start()
    if (role === 'shard' || this.#statement().from === undefined)
      replicaStreams.reserveStorage?.(this.name)
    this.#whole = this.#state(this.#initialSync)
    void this.#catchUp()
  }

  #makeFile(ledger: Ledger, kept: Kept, place: HomePlace): HomeFile {
    const { files, clock, syncTimeoutMs } = this.#world
    const { key, patterns, record, file } = place
    const homeFile = new HomeFile(
      { files, clock, file, syncTimeoutMs, kept, onFailure: this.#onFailure },
      { home: this.name, key, patterns, term: this.writer.term, record, ledger },
    )
    homeFile.start()
    return homeFile
  }

  /** Names the stream, because a node may own several. */
  readonly #note: Note = (level, text) =>
    this.#world.note(level, `${this.#world.role ?? 'replica stream'} ${this.name}: ${text}`)

  readonly #onFailure = (error: unknown): void => {
    const { message } = error as Error
    const now = this.#world.clock.now()
    if (message === this.#told.message && now - this.#told.ms < REPORT_AGAIN_MS) return
    this.#told = { message, ms: now }
    this.#note('warn', `will try again - ${message}`)
  }

  /** Takes over the topics of the stream that this one replaces. */
  inherit({ writer }: OwnedStream): void {
    for (const topic of writer.topics) topic.moveTo(this.writer)
    writer.topics.clear()
  }

  /** Resolves to true when the initial sync is complete; to false if some messages are unreadable or the term ends first. */
  whole(): Promise<boolean> {
    return this.#whole
  }

  async #state(initialSync: InitialSync): Promise<boolean> {
    const { withoutCopyBytes } = initialSync
    try {
      const hasAll = await initialSync.run()
      this.#file?.refresh()
      if (!hasAll)
        this.#note(
          'error',
          'some messages are unreadable on the local disk, and were not replicated',
        )
      else if (withoutCopyBytes > 0) this.#note('info', 'initial sync complete')
      return hasAll
    } catch (error) {
      this.#failed(error)
      return false
    }
  }

  /** Writes the changes that accumulated without a quorum, then accepts publishes again. */
  async #catchUp(): Promise<void> {
    try {
      while (!this.writer.accept()) {
        // The topics are not open yet. `begin` calls this again.
        if (this.#kept === undefined) return
        await this.#slicer.run(this.writer.changes.state(this.#kept, this.writer))
      }
    } catch (error) {
      this.#failed(error)
    }
  }

  #failed(error: unknown): void {
    if (this.#slicer.isStopped) return
    this.#note('error', `internal error - ${(error as Error).stack}`)
    // The stream's state is now unknown, so treat it as lost.
    this.writer.close()
    this.#abandon()
    this.onLost?.()
  }

  #abandon(): void {
    this.#slicer.stop()
    this.#compactor?.stop()
    this.#file?.abandon()
  }

  /**
   * Records a graceful shutdown. All topics must be closed. Waits for the quorum for a limited time.
   *
   * @throws what the file system reports.
   */
  async stop(waitMs: number): Promise<void> {
    this.#compactor?.stop()
    this.#slicer.stop()
    const isWritten = await this.#written({ ...this.#statement(), waitMs })
    this.writer.close()
    if (isWritten) this.#file?.stop()
    else this.#file?.abandon()
  }

  /** Ends the term and leaves the stream in NATS for an operator. Waits for the quorum without a timeout. */
  async retire(): Promise<void> {
    // Older versions know only the delay.
    const statement = {
      ...this.#statement(),
      waitMs: Number.MAX_SAFE_INTEGER,
      isRetired: true,
    } as const
    this.onLost = undefined
    await this.writer.end(statement).catch(() => undefined)
    this.close()
  }

  async #written(statement: OwnerStatement): Promise<boolean> {
    const { clock, quorumTimeoutMs } = this.#world
    let cancel: (() => void) | undefined
    const late = new Promise<boolean>((resolve) => {
      cancel = clock.after(Math.min(quorumTimeoutMs, MAX_STOP_MS), () => resolve(false))
    })
    const written = this.writer.end(statement).then(
      () => true,
      () => false,
    )
    const isWritten = await Promise.race([written, late])
    cancel?.()
    return isWritten
  }

  /** Abandons the stream without writing an owner record. */
  close(): void {
    this.writer.close()
    this.#abandon()
  }
}
