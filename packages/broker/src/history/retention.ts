import type { Alarms, AlarmTarget } from '../time/alarms.ts'
import { ageMarginOf, type Clock } from '../time/clock.ts'
import type { SegmentView } from '../log/readable-log.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Logger } from '../base/logger.ts'
import type { TopicValues } from '../settings/table.ts'

// Only whole segments are deleted, so history outlasts `retain_for`. A segment covers 1/16 of that time, and sealing
// and deletion may each be 1/32 late. The total excess is at most 1/8.
const CHECKS = 32
const CHECKS_PER_SEGMENT = 2
/** With `retain_bytes`, history is made of at least this many segments. */
const SEGMENTS_BY_BYTES = 8
// Shorter intervals would create too many small segments.
const MIN_INTERVAL_MS = 1_000
const MIN_TTL_INTERVAL_MS = 20_000
/** Capped, because the wall clock may be changed in the meantime. */
const MAX_INTERVAL_MS = 3_600_000
/**
 * While a test moves the clock ahead, each check skips this share of the remaining time. A jump of a year then
 * takes a few dozen checks, and the last ones are as frequent as usual.
 */
const SHARE_OF_JUMP = 1 / 2

/** Finished messages that a full disk has deleted, and that the topic's settings would still keep. */
export interface EarlyDeletion {
  /** When the newest of them was published, in Unix ms. */
  readonly untilMs: number
  /** Whether `retain_for` covers some of them, which a replay then lacks. */
  readonly losesHistory: boolean
  /** Whether `dedupe_for` covers some of them. Their ids do not survive a restart. */
  readonly losesIds: boolean
}

/** Decides how long fully consumed segments are retained. */
export class Retention implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  /** Whether a segment behind all cursors still waits for a channel's keys, so that its size is not history. */
  isBacklog: (segment: SegmentView) => boolean = () => false
  /** The publish time of the newest message that a full disk has deleted, in Unix ms; 0 if none. */
  deletedUntilMs = 0
  readonly #log: TopicLog
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onCheck: () => void
  #forMs = 0
  #maxBytes = Infinity
  #dedupeMs = 0
  #ttlMs = Infinity
  /** Whether segments may have been retained under the previous settings. */
  #hasKept = false
  /** Messages below were deleted early to free disk space. */
  #discardedBelow = 0

  /** @param onCheck called periodically to expire messages and delete unneeded segments. */
  constructor(
    log: TopicLog,
    shared: { readonly clock: Clock; readonly alarms: Alarms },
    onCheck: () => void,
  ) {
    this.#log = log
    this.#clock = shared.clock
    this.#alarms = shared.alarms
    this.#onCheck = onCheck
  }

  /** @param keepsIds whether a restart must find the deduplication window in the log. */
  apply({ retainForMs, retainBytes, dedupeForMs }: TopicValues, keepsIds: boolean): void {
    this.#forMs = retainForMs
    this.#dedupeMs = keepsIds ? dedupeForMs : 0
    this.#maxBytes = retainBytes === 0 ? Infinity : retainBytes
    this.#log.limitSegments(this.#maxBytes / SEGMENTS_BY_BYTES)
    this.#checkSoon()
  }

  /** Sets the shortest TTL, which determines how often expiry is checked. */
  expireAfter(ttlMs: number): void {
    if (ttlMs === this.#ttlMs) return
    this.#ttlMs = ttlMs
    this.#checkSoon()
  }

  get #longestMs(): number {
    return Math.max(this.#forMs, this.#dedupeMs)
  }

  get #intervalMs(): number {
    const keepMs = this.#longestMs
    const byHistoryMs = keepMs === 0 ? Infinity : Math.max(keepMs / CHECKS, MIN_INTERVAL_MS)
    return Math.min(byHistoryMs, Math.max(this.#ttlMs / CHECKS, MIN_TTL_INTERVAL_MS))
  }

  #checkSoon(): void {
    this.stop()
    const keeps = this.#intervalMs < Infinity
    // Also check once when retention is turned off, or an idle topic would never delete its history.
    if (keeps || this.#hasKept) this.#alarms.set(this, this.#clock.now())
    this.#hasKept = keeps
  }

  stop(): void {
    this.#alarms.drop(this)
  }

  /** The periodic check. Nothing else triggers deletion in an idle topic. */
  wake(now: number): number {
    const intervalMs = this.#intervalMs
    const { activeSinceMs } = this.#log
    const ageMs = this.#clock.wallMs() - activeSinceMs
    // The clock may have been ahead when the segment was started.
    const isInFuture = activeSinceMs < Infinity && ageMs < -intervalMs
    if (ageMs >= intervalMs * CHECKS_PER_SEGMENT || isInFuture) this.#log.seal()
    this.#onCheck()
    if (intervalMs === Infinity) return Infinity
    const skippedMs = (this.#clock.jumpLeftMs?.() ?? 0) * SHARE_OF_JUMP
    return now + Math.max(Math.min(intervalMs, MAX_INTERVAL_MS), skippedMs)
  }

  /** Whether it keeps finished messages for their ids. */
  get keepsIds(): boolean {
    return this.#dedupeMs > 0
  }

  /** Whether `retain_for` is on. */
  get keepsHistory(): boolean {
    return this.#forMs > 0
  }

  /** Whether it keeps finished messages for any reason. */
  get isOn(): boolean {
    return this.#longestMs > 0
  }

  /** The setting that keeps finished messages longest. */
  get longestSetting(): 'retain_for' | 'dedupe_for' {
    return this.#forMs >= this.#dedupeMs ? 'retain_for' : 'dedupe_for'
  }

  /** Where history begins, if messages from `end` on are still pending. */
  startOf(end: number): number {
    return this.#oldest(end)?.firstSequence ?? end
  }

  /** When the oldest segment of history was published, in Unix ms; Infinity if there is none. */
  oldestMs(end: number): number {
    const newestMs = this.#oldest(end)?.newestMs()
    // A segment that cannot be read counts as new.
    return newestMs === Infinity ? this.#clock.wallMs() : (newestMs ?? Infinity)
  }

  /** Whether the id of a message published at this time, in Unix ms, is still remembered. */
  dedupes(publishedMs: number): boolean {
    return (
      this.#dedupeMs > 0 && this.#clock.wallMs() - publishedMs <= this.#withMargin(this.#dedupeMs)
    )
  }

  /** Notes that history up to this publish time is about to be deleted to free space. */
  recordEarlyDeletion(untilMs: number): void {
    this.deletedUntilMs = Math.max(this.deletedUntilMs, Math.min(untilMs, this.#clock.wallMs()))
  }

  /** Undefined once the deleted messages would have gone anyway. */
  get earlyDeletion(): EarlyDeletion | undefined {
    const untilMs = this.deletedUntilMs
    if (untilMs === 0) return undefined
    const losesHistory =
      this.keepsHistory && this.#clock.wallMs() - untilMs <= this.#withMargin(this.#forMs)
    const losesIds = this.dedupes(untilMs)
    return losesHistory || losesIds ? { untilMs, losesHistory, losesIds } : undefined
  }

  /** Logs an early deletion from before the topic was opened, if it still matters. */
  warnOfEarlyDeletion(logger: Logger): void {
    const deletion = this.earlyDeletion
    if (deletion === undefined) return
    const until = new Date(deletion.untilMs).toISOString()
    const effect = deletion.losesIds ? ', so their duplicates are stored again' : ''
    logger.warn(`a full disk has deleted the finished messages up to ${until} early${effect}`, {
      about: 'disk',
    })
  }

  /** Stops retaining the oldest segment. On a full disk, accepting publishes matters more than history. */
  discardOldest(end: number): void {
    this.#discardedBelow = this.#oldest(end)?.endSequence ?? this.#discardedBelow
  }

  /** Stops retaining the messages below a sequence number. */
  discardBelow(end: number): void {
    this.#discardedBelow = end
  }

  #withMargin(limitMs: number): number {
    return limitMs + ageMarginOf(this.#clock, limitMs)
  }

  #oldest(end: number): SegmentView | undefined {
    if (this.#longestMs === 0) return undefined
    const now = this.#clock.wallMs()
    const forMs = this.#withMargin(this.#forMs)
    const dedupeMs = this.#withMargin(this.#dedupeMs)
    const past = [...this.#log.segmentsBelow(end)]
    const sizes = past.map((segment) => (this.isBacklog(segment) ? 0 : segment.bytes))
    let bytes = sizes.reduce((sum, size) => sum + size, 0)
    return past.find((segment, i) => {
      const ageMs = now - timeOf(past, i, now)
      const isHistory = ageMs <= forMs && bytes <= this.#maxBytes
      const isWanted = isHistory || ageMs <= dedupeMs
      bytes -= sizes[i]!
      return isWanted && segment.firstSequence >= this.#discardedBelow
    })
  }
}

/**
 * When the newest message of a segment was published, in Unix ms. If that is in the future, the clock was ahead or a read failed, and
 * the next valid segment's time is used. Otherwise the segment would be retained until that future time.
 */
function timeOf(segments: readonly SegmentView[], index: number, nowMs: number): number {
  const newestMs = segments[index]!.newestMs()
  if (newestMs <= nowMs) return newestMs
  for (let next = index + 1; next < segments.length; next++) {
    const nextMs = segments[next]!.newestMs()
    if (nextMs > 0 && nextMs <= nowMs) return nextMs
  }
  return nowMs
}
