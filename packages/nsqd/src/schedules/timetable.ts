// Due times. All times are Unix milliseconds, except "local" ones: a zone's wall clock, read as if it were UTC.

import { Cron } from 'croner'
import { LRUCache } from 'lru-cache'

import { offsetsOf } from './zones.ts'

const SECOND_MS = 1_000
const DAY_MS = 86_400_000
/** No zone changes its offset twice within this time. */
const STEP_MS = 7 * DAY_MS
const MAX_REMEMBERED = 8

/** Returns the first due time after a time; Infinity if there is none. It has no state, so every node gets the same. */
export type Timetable = (afterMs: number) => number

/** A parsed pattern takes 4 KiB and 0.1 ms to make, so all zones share it. A day has 1,440 minutes. */
const patterns = new LRUCache<string, Cron>({
  max: 2_048,
  memoMethod: (pattern) => new Cron(pattern, { utcOffset: 0 }),
})

/** The multiples of the interval since the Unix epoch. */
export function intervalTimetable(intervalMs: number): Timetable {
  return (afterMs) => (Math.floor(afterMs / intervalMs) + 1) * intervalMs
}

/**
 * Daylight saving follows Vixie cron. A fixed time runs at the jump if the clock skips it, and the first time if the clock repeats it.
 * A pattern whose minute or hour begins with `*` follows the clock.
 *
 * @throws for an invalid pattern or zone.
 */
export function cronTimetable(pattern: string, zone: string): Timetable {
  patterns.memo(pattern)
  const offsetAt = offsetsOf(zone)
  const isFixed = hasFixedTime(pattern)
  const isRepeated = (ms: number, offset: number): boolean => {
    const earlier = offsetAt(ms - DAY_MS)
    return earlier > offset && offsetAt(ms + offset - earlier) === earlier
  }
  return (afterMs) => {
    let from = (Math.floor(afterMs / SECOND_MS) + 1) * SECOND_MS
    let offset = offsetAt(from - SECOND_MS)
    for (;;) {
      const cron = patterns.memo(pattern)
      const local = cron.nextRun(new Date(from + offset - SECOND_MS))?.getTime()
      if (local === undefined) return Infinity
      const due = local - offset
      const change = firstChange(offsetAt, offset, from, due)
      if (change === undefined) {
        if (!isFixed || !isRepeated(due, offset)) return due
        from = due + SECOND_MS
      } else {
        offset = offsetAt(change)
        if (isFixed && local < change + offset) return change
        from = change
      }
    }
  }
}

function hasFixedTime(pattern: string): boolean {
  if (pattern.startsWith('@')) return pattern.toLowerCase() !== '@hourly'
  const fields = pattern.split(' ')
  const minuteAndHour = fields.length > 5 ? fields.slice(1, 3) : fields.slice(0, 2)
  return !minuteAndHour.some((field) => /^[*?]/.test(field))
}

/** The first second from `from` to `to` with another offset. */
function firstChange(
  offsetAt: (ms: number) => number,
  offset: number,
  from: number,
  to: number,
): number | undefined {
  for (let same = from - SECOND_MS; same < to; same += STEP_MS) {
    const end = Math.min(same + STEP_MS, to)
    if (offsetAt(end) !== offset) return bisect(same, end, (ms) => offsetAt(ms) !== offset)
  }
  return undefined
}

/** The first time, in whole seconds after `low`, at which a condition holds. It must hold at `high`. */
function bisect(low: number, high: number, holds: (ms: number) => boolean): number {
  let [before, first] = [low, high]
  while (first - before > SECOND_MS) {
    const middle = before + Math.ceil((first - before) / 2 / SECOND_MS) * SECOND_MS
    if (holds(middle)) first = middle
    else before = middle
  }
  return first
}

/**
 * Remembers the latest answers of a timetable. Finding a due time takes up to 0.2 ms, and schedules
 * with one pattern ask about the same few intervals.
 */
export function remembering(next: Timetable): Timetable {
  /** No due time lies between the two, exclusive. */
  const known: { afterMs: number; readonly dueMs: number }[] = []
  return (afterMs) => {
    for (const one of known) if (one.afterMs <= afterMs && afterMs < one.dueMs) return one.dueMs
    const dueMs = next(afterMs)
    const same = known.find((one) => one.dueMs === dueMs)
    if (same !== undefined) same.afterMs = afterMs
    else if (known.unshift({ afterMs, dueMs }) > MAX_REMEMBERED) known.pop()
    return dueMs
  }
}

/** The last due time at or before `ms`, given an earlier one. It searches, since a year has 31 million seconds. */
export function lastDue(next: Timetable, knownMs: number, ms: number): number {
  const end = Math.floor(ms / SECOND_MS) * SECOND_MS
  let span = SECOND_MS
  while (end - span > knownMs && next(end - span) > end) span *= 2
  return bisect(Math.max(end - span, knownMs - SECOND_MS), end, (from) => next(from) > end)
}

/** Up to `count` due times after a time. */
export function dueTimes(next: Timetable, afterMs: number, count: number): number[] {
  const times: number[] = []
  for (let ms = next(afterMs); ms < Infinity && times.push(ms) < count;) ms = next(ms)
  return times
}
