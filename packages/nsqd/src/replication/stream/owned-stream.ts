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

/** What fails every few seconds, as on a full disk, is in the log this often. */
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
  /** Smaller ones for tests. */
  readonly partBytes?: number
  readonly limits?: Limits
  readonly quorumTimeoutMs: number
  readonly syncTimeoutMs: number
  readonly metrics: ReplicationMetrics
  readonly note: Note
}

/** Where it is written down how far a stream and the disk agree. */
export interface HomePlace {
  /** Of the data path. */
  readonly key: string
  /** `--replicated-topics` */
  readonly patterns: string
  /** The disk has everything up to this record. */
  readonly record: number
  readonly file: string
}

/** A stream that this node owns, and all that keeps it whole and small: its own one, or that of a dead node. */
export class OwnedStream {
  readonly name: string
  readonly writer: StreamWriter
  /** Somebody else owns the stream now. */
  onLost: (() => void) | undefined
  /** Set before {@link begin} if the stream has unreadable records. Nothing is purged from it then. */
  isPreserved = false
  /** A record has been acknowledged. */
  onRecord: (() => void) | undefined
  readonly #world: StreamWorld
  readonly #statement: () => OwnerStatement
  readonly #slicer: TimeSlicer
  /** Records that were written before the ledger was there. */
  #early: [number: number, record: Buffer][] = []
  #ledger: Ledger | undefined
  #kept: Kept | undefined
  #initialSync: InitialSync | undefined
  #whole = Promise.resolve(false)
  #file: HomeFile | undefined
  #compactor: Compactor | undefined
  /** The first record at the first poll. A term before this one may have purged a part of the oldest stretch. */
  #first: number | undefined
  /** The last failure in the log. */
  #told = { message: '', ms: 0 }
  /** Of what was copied forward, how much is in the figures. */
  #countedCopies = 0

  /** From now on the stream has heartbeats. What its topics write waits for them until {@link begin}. */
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

  /** Whether nothing is written to it any more: it is lost, or closed. */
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

  /** What only this node's disk has. */
  get withoutCopyBytes(): number {
    return this.#initialSync?.withoutCopyBytes ?? 0
  }

  #countCopies(): void {
    const copied = this.#compactor?.copiedBytes ?? 0
    this.#world.metrics.copiedForwardBytes += copied - this.#countedCopies
    this.#countedCopies = copied
  }

  /**
   * Whether records are missing that nobody let go.
   *
   * @param view what was seen of it; undefined if it is gone.
   * @param last the last record when that was asked.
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

  /** @param endAtStart behind the last message of the topic that the stream was given. */
  copyOf(epoch: number, events: CopyEvents, endAtStart = Infinity): CopiedTopic {
    return new CopiedTopic(this.writer, epoch, events, endAtStart)
  }

  /**
   * Begins to keep the stream. Its topics must be open, and nothing published yet.
   *
   * @param ledger has all records up to the one with which this term began.
   * @param place undefined if the stream is read anew at each start.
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

  /** A node may own several streams. */
  readonly #note: Note = (level, text) =>
    this.#world.note(level, `${this.#world.role ?? 'home'} ${this.name}: ${text}`)

  readonly #onFailure = (error: unknown): void => {
    const { message } = error as Error
    const now = this.#world.clock.now()
    if (message === this.#told.message && now - this.#told.ms < REPORT_AGAIN_MS) return
    this.#told = { message, ms: now }
    this.#note('warn', `will try again - ${message}`)
  }

  /** Takes on the topics of a stream that is gone. */
  inherit({ writer }: OwnedStream): void {
    for (const topic of writer.topics) topic.moveTo(this.writer)
    writer.topics.clear()
  }

  /** Resolves once everything that is here has a copy; with false if some of it cannot be read, or this stream ends before. */
  whole(): Promise<boolean> {
    return this.#whole
  }

  async #state(initialSync: InitialSync): Promise<boolean> {
    const { withoutCopyBytes } = initialSync
    try {
      const hasAll = await initialSync.run()
      this.#file?.refresh()
      if (!hasAll)
        this.#note('error', 'some messages cannot be read from this disk, and have no copy')
      else if (withoutCopyBytes > 0) this.#note('info', 'everything has a copy now')
      return hasAll
    } catch (error) {
      this.#failed(error)
      return false
    }
  }

  /** States what the stream was not told yet, and takes publishes again. */
  async #catchUp(): Promise<void> {
    try {
      while (!this.writer.accept()) {
        // Some topics are still to be opened. `begin` goes on with this.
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
    // Nothing is certain of this stream any more, so another one is begun.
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
   * The owner stops in order. All topics must be closed. Waits for the quorum for a limited time.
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

  /** Ends the term and leaves the stream in NATS for an operator. Waits for the quorum however long that takes. */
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

  /** Gives the stream up without a word. */
  close(): void {
    this.writer.close()
    this.#abandon()
  }
}
