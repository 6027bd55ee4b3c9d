// Finds the current time in spellings that `times.ts` does not know. Without a known spelling, the
// evidence is the value: it is what the server's clock has shown.

import { type Change, reverted } from '../compare/changes.ts'
import { unescaped } from './escapes.ts'
import { timesIn } from './times.ts'

const MAX_TEXT_CHARS = 1 << 20
const DAY_MS = 86_400_000
/** Every time zone is a multiple of this away from UTC. */
const ZONE_STEP_MS = 15 * 60_000
/** Hours, minutes and seconds with anything between them: 07-00-36, 7h00m36s, 7時00分36秒, or the end of 20260131070036. */
const CLOCK =
  /(?<!\d)(?:20\d{6})?(?<hour>[01]?\d|2[0-3])(?<first>\D{0,3})(?<minute>[0-5]\d)(?<second>\D{0,3})(?<seconds>[0-5]\d)(?:[.,_-]?(?:\d{3}){1,3})?(?!\d)/g
/** Seconds or milliseconds since 1970, as in an ETag. */
const HEX = /(?<![\da-z])(?:[\da-f]{8}|[\da-f]{11})(?![\da-z])/gi
const BASE64 = /(?<![\w-])[\w-]{14,2000}(?![\w-])/g

interface Reading {
  readonly from: number
  readonly to: number
  readonly ms: number
  /** Equal for readings that are written alike. */
  readonly form: string
}

export interface Clock {
  /** When the baseline has answered, by its own clock. */
  readonly nowMs: number
  /** How far apart two servers' times for one event can be. */
  readonly slackMs: number
}

/**
 * Undoes the changes in which both texts show the current time.
 *
 * @param isStored whether a text of the baseline is known not to come from the clock
 */
export function withoutCurrentTimes(
  recorded: string,
  replayed: string,
  clock: Clock,
  isStored: (text: string) => boolean,
): string {
  let result = replayed
  for (const find of [clocksIn, hexTimesIn, encodedTimesIn]) {
    if (result === recorded || Math.max(recorded.length, result.length) > MAX_TEXT_CHARS) break
    const [ones, others] = [recorded, result].map((whole) => {
      const { text, origin } = unescaped(whole)
      return find(text, clock).map((one) => ({
        ...one,
        from: origin(one.from),
        to: origin(one.to),
      }))
    }) as [Reading[], Reading[]]
    if (ones.length !== others.length) continue
    const close = ones.flatMap(({ from, to, ms, form }, i): Change[] => {
      const other = others[i]!
      const isNear = form === other.form && apartMs(ms, other.ms, DAY_MS) <= clock.slackMs + 1_000
      if (!isNear || isStored(recorded.slice(from, to))) return []
      return [{ from, to, otherFrom: other.from, otherTo: other.to }]
    })
    result = reverted(recorded, result, close)
  }
  return result
}

/** The distance on a dial of this period. */
function apartMs(one: number, other: number, periodMs: number): number {
  const ms = Math.abs(one - other) % periodMs
  return Math.min(ms, periodMs - ms)
}

/** A page often shows the time of a request that was made just before it. */
function reachOf({ slackMs }: Clock): number {
  return 2 * slackMs
}

function clocksIn(text: string, clock: Clock): Reading[] {
  const readings: Reading[] = []
  const pattern = new RegExp(CLOCK)
  for (let match; (match = pattern.exec(text));) {
    const { hour = '', first = '', minute, second = '', seconds } = match.groups!
    const ms = ((Number(hour) * 60 + Number(minute)) * 60 + Number(seconds)) * 1_000
    const { index, 0: all } = match
    // The end of a date and the hour can look like a clock too, and hide the one that follows.
    pattern.lastIndex = index + 1
    // A bare number, such as a price, is a clock only after a date.
    const isBare = first === '' || second === ''
    const isDated =
      /^20\d{12}/.test(all) ||
      /20\d\d\D?\d\d\D?\d\d\D$/.test(text.slice(Math.max(0, index - 11), index))
    const isClock = isBare ? isDated : first === second || [first, second].every(isUnit)
    if (!isClock || apartMs(ms, clock.nowMs, ZONE_STEP_MS) > reachOf(clock)) continue
    if (index < (readings.at(-1)?.to ?? 0)) readings.pop()
    const date = /^20\d{12}/.test(all) ? all.slice(0, 8) : ''
    readings.push({ from: index, to: index + all.length, ms, form: `${date} ${first} ${second}` })
  }
  return readings
}

function isUnit(separator: string): boolean {
  return /\p{L}/u.test(separator)
}

function hexTimesIn(text: string, clock: Clock): Reading[] {
  return [...text.matchAll(HEX)].flatMap(({ 0: digits, index: from }) => {
    const ms = Number.parseInt(digits, 16) * (digits.length === 8 ? 1_000 : 1)
    if (Math.abs(ms - clock.nowMs) > reachOf(clock)) return []
    return [{ from, to: from + digits.length, ms, form: String(digits.length) }]
  })
}

/** Such as a cursor that is the base64 of `{"after":1769842836}`. The rest of it must be equal. */
function encodedTimesIn(text: string, clock: Clock): Reading[] {
  return [...text.matchAll(BASE64)].flatMap(({ 0: word, index: from }) => {
    const plain = Buffer.from(word, 'base64').toString('latin1')
    const times = /^[ -~]+$/.test(plain) ? timesIn(plain) : []
    const time = times.find(({ ms }) => apartMs(ms, clock.nowMs, ZONE_STEP_MS) <= reachOf(clock))
    if (time === undefined) return []
    const day = time.ms > DAY_MS ? Math.round((time.ms - clock.nowMs) / DAY_MS) : 0
    const form = `${plain.slice(0, time.from)} ${time.form} ${day} ${plain.slice(time.to)}`
    return [{ from, to: from + word.length, ms: time.ms, form }]
  })
}
