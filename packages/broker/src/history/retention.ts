import type { Alarms, Sleeper } from '../alarms.ts'
import type { Clock } from '../clock.ts'
import type { PastSegment, TopicLog } from '../log/topic-log.ts'
import type { TopicValues } from '../settings/table.ts'

// Only whole segments are deleted, so history lasts longer than what was asked. A segment covers a sixteenth of that
// time, and is ended and deleted up to a thirty-second late. Together this is an eighth at most.
const LOOKS = 32
const LOOKS_A_SEGMENT = 2
/** With `retain_bytes`, history is made of at least this many segments. */
const SEGMENTS_BY_BYTES = 8
// Shorter ones would make a great many small segments.
const SHORTEST_PAUSE_MS = 1_000
const SHORTEST_PAUSE_BY_TTL_MS = 20_000
/** The wall clock may be set meanwhile. */
const LONGEST_PAUSE_MS = 3_600_000

/** Decides how long segments are kept that every channel is past. */
export class Retention implements Sleeper {
  alarmAt = Infinity
  alarmSlot = -1
  readonly #log: TopicLog
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onLook: () => void
  #forMs = 0
  #maxBytes = Infinity
  #dedupeMs = 0
  #atLeastMs = 0
  #ttlMs = Infinity
  /** Whether there may be segments that were kept for something. */
  #hasKept = false
  /** Messages below were given up to make room. */
  #givenUp = 0

  /** @param onLook called now and then to pass over what has expired and delete what nobody needs. */
  constructor(
    log: TopicLog,
    shared: { readonly clock: Clock; readonly alarms: Alarms },
    onLook: () => void,
  ) {
    this.#log = log
    this.#clock = shared.clock
    this.#alarms = shared.alarms
    this.#onLook = onLook
  }

  apply({ retainForMs, retainBytes, dedupeBy, dedupeForMs }: TopicValues): void {
    this.#forMs = retainForMs
    // The ids are read from the log at a start.
    this.#dedupeMs = dedupeBy === 'off' ? 0 : dedupeForMs
    this.#maxBytes = retainBytes === 0 ? Infinity : retainBytes
    this.#log.limitSegments(this.#maxBytes / SEGMENTS_BY_BYTES)
    this.#lookSoon()
  }

  /** Keeps segments for at least `ms`, whatever `retain_for` and `retain_bytes` say; 0 for no such wish. */
  keepFor(ms: number): void {
    this.#atLeastMs = ms
    this.#lookSoon()
  }

  /** Messages expire after `ttlMs`, at the earliest. */
  expireAfter(ttlMs: number): void {
    if (ttlMs === this.#ttlMs) return
    this.#ttlMs = ttlMs
    this.#lookSoon()
  }

  get #longestMs(): number {
    return Math.max(this.#forMs, this.#dedupeMs, this.#atLeastMs)
  }

  get #pauseMs(): number {
    const keepMs = this.#longestMs
    const byHistoryMs = keepMs === 0 ? Infinity : Math.max(keepMs / LOOKS, SHORTEST_PAUSE_MS)
    return Math.min(byHistoryMs, Math.max(this.#ttlMs / LOOKS, SHORTEST_PAUSE_BY_TTL_MS))
  }

  #lookSoon(): void {
    this.stop()
    const keeps = this.#pauseMs < Infinity
    // Also when nothing is kept any more: a quiet topic would never delete what it has.
    if (keeps || this.#hasKept) this.#alarms.set(this, this.#clock.now())
    this.#hasKept = keeps
  }

  stop(): void {
    this.#alarms.drop(this)
  }

  /** Also for a quiet topic, where nothing else asks what can be deleted. */
  wake(now: number): number {
    const pauseMs = this.#pauseMs
    const { activeSinceMs } = this.#log
    const ageMs = this.#clock.wallMs() - activeSinceMs
    // The clock may have been ahead when it was begun.
    const isOfTheFuture = activeSinceMs < Infinity && ageMs < -pauseMs
    if (ageMs >= pauseMs * LOOKS_A_SEGMENT || isOfTheFuture) this.#log.seal()
    this.#onLook()
    return pauseMs === Infinity ? Infinity : now + Math.min(pauseMs, LONGEST_PAUSE_MS)
  }

  /** Whether `retain_for` is on. */
  get keepsHistory(): boolean {
    return this.#forMs > 0
  }

  /** Whether it keeps finished messages for any reason. */
  get isOn(): boolean {
    return this.#longestMs > 0
  }

  /** Where history begins, if messages from `end` on are still owed. */
  startOf(end: number): number {
    return this.#oldest(end)?.firstSequence ?? end
  }

  /** When the oldest segment of history was published, in Unix ms; Infinity if there is none. */
  oldestMs(end: number): number {
    return this.#oldest(end)?.newestMs() ?? Infinity
  }

  /** Whether the id of a message published at this time, in Unix ms, is still remembered. */
  dedupes(publishedMs: number): boolean {
    return this.#dedupeMs > 0 && this.#clock.wallMs() - publishedMs <= this.#dedupeMs
  }

  /** Taking publishes is worth more than the past. */
  giveUpOldest(end: number): void {
    this.#givenUp = this.#oldest(end)?.endSequence ?? this.#givenUp
  }

  #oldest(end: number): PastSegment | undefined {
    if (this.#longestMs === 0) return undefined
    const now = this.#clock.wallMs()
    const past = [...this.#log.segmentsBelow(end)]
    let bytes = past.reduce((sum, segment) => sum + segment.bytes, 0)
    return past.find((segment, i) => {
      const ageMs = now - timeOf(past, i, now)
      const isHistory = ageMs <= this.#forMs && bytes <= this.#maxBytes
      const isWanted = isHistory || ageMs <= Math.max(this.#dedupeMs, this.#atLeastMs)
      bytes -= segment.bytes
      return isWanted && segment.firstSequence >= this.#givenUp
    })
  }
}

/**
 * When the newest message of a segment was published, in Unix ms. If the clock was ahead then, the next segments tell.
 * Otherwise history would last until the time has come that the clock showed.
 */
function timeOf(segments: readonly PastSegment[], index: number, nowMs: number): number {
  const newestMs = segments[index]!.newestMs()
  if (newestMs <= nowMs) return newestMs
  for (let next = index + 1; next < segments.length; next++) {
    const nextMs = segments[next]!.newestMs()
    if (nextMs > 0 && nextMs <= nowMs) return nextMs
  }
  return nowMs
}
