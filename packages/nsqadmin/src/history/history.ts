import type { QueueStats } from '../sampler/queue-stats.ts'
import { HistorySeries, hourOf, type Resolution } from './series.ts'

/** How often series are replaced by busier ones. */
const REVIEW_MS = 60_000
/** Weight of the old value in the smoothed activity. It looks back about five minutes. */
const SMOOTHING = 0.98

type SubjectKind = 'node' | 'topic' | 'channel'

export interface Subject {
  readonly kind: SubjectKind
  /** A node's address, a topic's name, or `topic/channel`. */
  readonly key: string
  readonly totals: QueueStats
}

interface Entry {
  readonly kind: SubjectKind
  readonly key: string
  readonly series: HistorySeries
  /** Messages a second, smoothed. */
  activity: number
  recordedAt: number
}

const KIND_ORDER: readonly SubjectKind[] = ['node', 'topic', 'channel']

/**
 * The history of samples, in memory: an hour by sample and a day by minute. The number of series besides the
 * cluster's is limited. If there are more, idle ones are dropped first, channels before topics before nodes, then
 * the least busy.
 */
export class History {
  readonly #hour: Resolution
  readonly #maxSeries: number
  readonly cluster: HistorySeries
  readonly #entries = new Map<string, Entry>()
  #reviewedAt = 0

  constructor(sampleIntervalMs: number, maxSeries: number) {
    this.#hour = hourOf(sampleIntervalMs)
    this.#maxSeries = maxSeries
    this.cluster = new HistorySeries(this.#hour)
  }

  get seriesCount(): number {
    return this.#entries.size
  }

  /** The memory of all points. */
  get bytes(): number {
    let bytes = this.cluster.bytes
    for (const { series } of this.#entries.values()) bytes += series.bytes
    return bytes
  }

  /** Undefined for a series that is unknown or was evicted. */
  find(kind: SubjectKind, key: string): HistorySeries | undefined {
    return this.#entries.get(`${kind} ${key}`)?.series
  }

  record(timeMs: number, cluster: QueueStats, subjects: Iterable<Subject>): void {
    this.cluster.record(timeMs, cluster)
    const isReview = timeMs - this.#reviewedAt >= REVIEW_MS
    const newcomers: Subject[] = []
    for (const subject of subjects) {
      const entry = this.#entries.get(`${subject.kind} ${subject.key}`)
      if (entry === undefined) {
        newcomers.push(subject)
        continue
      }
      entry.activity = entry.activity * SMOOTHING + activityOf(subject.totals) * (1 - SMOOTHING)
      entry.recordedAt = timeMs
      entry.series.record(timeMs, subject.totals)
    }
    if (isReview) {
      this.#reviewedAt = timeMs
      this.#makeRoom(newcomers, timeMs)
    }
    this.#admit(newcomers, timeMs)
  }

  #admit(newcomers: Subject[], timeMs: number): void {
    const room = this.#maxSeries - this.#entries.size
    if (room <= 0 || newcomers.length === 0) return
    const chosen =
      newcomers.length <= room ? newcomers : newcomers.toSorted(compareSubjects).slice(0, room)
    for (const { kind, key, totals } of chosen) {
      const series = new HistorySeries(this.#hour)
      series.record(timeMs, totals)
      const activity = activityOf(totals)
      this.#entries.set(`${kind} ${key}`, { kind, key, series, activity, recordedAt: timeMs })
    }
  }

  /** Evicts series without points for a day, and the least busy ones if busier ones need their slots. */
  #makeRoom(newcomers: readonly Subject[], timeMs: number): void {
    const oldest = timeMs - 24 * 3_600_000
    for (const [id, { recordedAt }] of this.#entries)
      if (recordedAt < oldest) this.#entries.delete(id)
    if (this.#entries.size + newcomers.length <= this.#maxSeries) return
    const waiting = newcomers.filter(({ totals }) => totals.isBusy).toSorted(compareSubjects)
    const idle = [...this.#entries.entries()].toSorted(([, a], [, b]) => compareRanks(b, a))
    for (const [i, subject] of waiting.entries()) {
      const [id, entry] = idle[i] ?? []
      if (id === undefined || entry === undefined) return
      // A newcomer must be at least twice as busy to be worth losing a day's history.
      const worth = { kind: subject.kind, activity: activityOf(subject.totals) / 2 }
      if (compareRanks(worth, entry) >= 0) return
      this.#entries.delete(id)
    }
  }
}

function activityOf({ publish, deliver, depth }: QueueStats): number {
  return publish + deliver + Math.log10(1 + depth)
}

type Rank = Pick<Entry, 'kind' | 'activity'>

/** Sorts by priority, the highest first. */
function compareRanks(a: Rank, b: Rank): number {
  const idle = Number(a.activity < IDLE) - Number(b.activity < IDLE)
  return idle || KIND_ORDER.indexOf(a.kind) - KIND_ORDER.indexOf(b.kind) || b.activity - a.activity
}

const IDLE = 1e-3

function compareSubjects(a: Subject, b: Subject): number {
  return compareRanks(
    { kind: a.kind, activity: activityOf(a.totals) },
    { kind: b.kind, activity: activityOf(b.totals) },
  )
}
