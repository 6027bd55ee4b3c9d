import { parseDuration } from './duration.ts'

const MINUTE_MS = 60_000
const MAX_LENGTH = 256

const TIME =
  /^(\d{4}-\d\d-\d\d)(?:(?:t|,? )(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?([ap])m)?)? ?(.*)$/
/** Go and JavaScript print the zone's name after the offset. */
const OFFSET = /^(?:utc|gmt)?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?(?: [a-z]+| \(.*\))?$/
/** The zone names of RFC 2822, in hours. Other abbreviations are ambiguous. */
const ZONES: ReadonlyMap<string, number> = new Map([
  ...Object.entries({ z: 0, ut: 0, utc: 0, gmt: 0 }),
  ...Object.entries({ edt: -4, est: -5, cdt: -5, cst: -6, mdt: -6, mst: -7, pdt: -7, pst: -8 }),
])

/**
 * Parses `2026-01-31`, `2026-01-31 07:00` or `2026-01-31T07:00:00.5+01:00`. A time without a zone is local.
 * Dates that do not exist, such as 30 February, are refused.
 *
 * @param nowMs when given, `now` and a duration before it (`2h`, `2 hours ago`) are accepted too.
 * @returns Unix milliseconds.
 */
export function parseTime(text: string, nowMs?: number): number | undefined {
  if (text.length > MAX_LENGTH) return undefined
  const plain = withSingleSpaces(text)
  const absoluteMs = parseAbsolute(plain.toLowerCase())
  if (absoluteMs !== undefined || nowMs === undefined) return absoluteMs
  if (/^now$/i.test(plain)) return nowMs
  // A sign leaves the direction unclear, a bare 0 could mean the epoch, and 07:00:00 a time of day.
  if (/^[+-]|^0$|:/.test(plain)) return undefined
  const agoMs = parseDuration(plain.replace(/ ago$/i, ''))
  return agoMs === undefined ? undefined : nowMs - Math.round(agoMs)
}

/** Adds this process's zone to a time that has none, so that it means the same on other machines. Other text is unchanged. */
export function withLocalZone(text: string): string {
  const ms = parseTime(text)
  if (ms === undefined) return text
  const zone = TIME.exec(withSingleSpaces(text).toLowerCase())!.at(-1)
  return zone === '' ? formatTime(ms) : text
}

/** Whether the text is a time without a zone. */
export function lacksZone(text: string): boolean {
  return withLocalZone(text) !== text
}

/** Says how this process reads a time without a zone. Undefined for other text. */
export function zoneWarning(text: string): string | undefined {
  const understood = withLocalZone(text)
  return understood === text ? undefined : `the time has no zone and is read as ${understood}`
}

function withSingleSpaces(text: string): string {
  return text.trim().replace(/\s+/g, ' ')
}

function parseAbsolute(text: string): number | undefined {
  const [, date, givenHour, minute = '00', second = '00', fraction = '', half, zone = ''] =
    TIME.exec(text) ?? []
  // Date rolls 30 February over into March.
  if (date === undefined || new Date(date).getUTCDate() !== Number(date.slice(8))) return undefined
  // `2026-01-31-07:00` is more likely a time of day than an offset.
  if (givenHour === undefined && zone.startsWith('-')) return undefined
  let hour = Number(givenHour ?? 0)
  if (half !== undefined) {
    if (hour > 12) return undefined
    hour = (hour % 12) + (half === 'p' ? 12 : 0)
  }
  const iso = `${date}T${twoDigits(hour)}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}`
  const ms = zone === '' ? Date.parse(iso) : Date.parse(`${iso}Z`) - offsetMinutes(zone) * MINUTE_MS
  return Number.isNaN(ms) ? undefined : ms
}

/** NaN for an unknown zone. */
function offsetMinutes(zone: string): number {
  const [, sign, hours, minutes = '0'] = OFFSET.exec(zone) ?? []
  if (sign === undefined) return (ZONES.get(zone) ?? Number.NaN) * 60
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes))
}

/** Formats Unix milliseconds as RFC 3339 in the local zone: `2026-01-31T07:00:00+01:00`. */
export function formatTime(ms: number): string {
  const offset = -Math.round(new Date(ms).getTimezoneOffset())
  const local = new Date(ms + offset * MINUTE_MS).toISOString().replace(/(?:\.000)?Z$/, '')
  if (offset === 0) return `${local}Z`
  const minutes = Math.abs(offset)
  return `${local}${offset < 0 ? '-' : '+'}${twoDigits(Math.floor(minutes / 60))}:${twoDigits(minutes % 60)}`
}

function twoDigits(value: number): string {
  return String(value).padStart(2, '0')
}
