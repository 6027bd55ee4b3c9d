import { Histogram } from '@tsq/broker'
import type { Durations } from '@tsq/daemon'

const MAX_LOSSES = 20

/** Counters since the start of the process. */
export interface ReplicationTotals {
  readonly records: number
  readonly bytes: number
  readonly ackTimes: Durations
  /** Publishes refused because the quorum was missing. */
  readonly refused: number
  readonly copiedForwardBytes: number
  /** Records that JetStream acknowledged and no longer has. */
  readonly lostRecords: number
}

/** A record's place in a stream. */
export interface StreamPosition {
  /** Distinguishes the stream from a later one with the same name, whose numbers start again. */
  readonly key: string
  readonly record: number
}

/** Data that NATS was found to have lost. */
export interface Loss {
  /** A sentence without its full stop. */
  readonly what: string
  /** Whether all messages were still on this node's disk. */
  readonly isRecovered?: boolean
  /** Whether it is of changes to topics or schedules, and not of messages. */
  readonly isOfCatalog?: boolean
  /** The shard or replica stream, if a stranded copy of it or a backup could have the messages. */
  readonly stream?: string
  /** The topic, if the loss is of changes to it. */
  readonly topic?: string
  /** How many records, if that is known. */
  readonly records?: number
  /** For records that are missing inside a shard's stream, the last of them. */
  readonly upTo?: StreamPosition
}

export class ReplicationMetrics implements ReplicationTotals {
  records = 0
  bytes = 0
  readonly ackTimes = new Histogram()
  refused = 0
  copiedForwardBytes = 0
  lostRecords = 0
  /** The local copies of streams that NATS has lost, wholly or in part. */
  readonly strandedFolders = new Set<string>()
  /** Those for which that cannot be ruled out. */
  readonly unverifiedFolders = new Set<string>()
  /** Called for each loss. Returns a test for whether a backup has since replaced what was lost. */
  watchRestores: (loss: Loss) => () => boolean = () => () => false
  readonly #now: () => number
  #delivered: { readonly stream: string; readonly atMs: number }[] = []
  #losses: (Loss & { readonly atMs: number; readonly isRestored: () => boolean })[] = []

  /** @param now a monotonic clock. */
  constructor(now: () => number = () => 0) {
    this.#now = now
  }

  /** The latest ones, oldest first. */
  get losses(): (Loss & { readonly ageMs: number; readonly isRestored?: boolean })[] {
    return this.#losses.map(({ atMs, isRestored, ...loss }) => ({
      ...loss,
      ageMs: this.#now() - atMs,
      ...(isRestored() && { isRestored: true }),
    }))
  }

  /** The streams whose last owner's copy this node has delivered lately. */
  get deliveredCopies(): { readonly stream: string; readonly ageMs: number }[] {
    return this.#delivered.map(({ stream, atMs }) => ({ stream, ageMs: this.#now() - atMs }))
  }

  addDeliveredCopy(stream: string): void {
    this.#delivered = [...this.#delivered, { stream, atMs: this.#now() }].slice(-MAX_LOSSES)
  }

  /** Every loss must be reported here, since an alert watches {@link lostRecords}. */
  addLoss(loss: Loss): void {
    const isRestored = this.watchRestores(loss)
    // Each new leader of a shard finds a gap again, until the gap is purged.
    if (!isRestored()) this.lostRecords += loss.records ?? 1
    const others = this.#losses.filter(({ what }) => what !== loss.what)
    const added = { ...loss, atMs: this.#now(), isRestored }
    this.#losses = [...others, added].slice(-MAX_LOSSES)
  }
}
