// C's strftime, with English names.

const DAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')
const MONTHS =
  'January February March April May June July August September October November December'.split(' ')
const MINUTE_MS = 60_000
const DAY_MS = 86_400_000

/** `wall` holds the wall-clock time in its UTC fields. `local` is the instant, unless the zone is UTC. */
const CODES: Readonly<Record<string, (wall: Date, local?: Date) => number | string>> = {
  Y: (wall) => wall.getUTCFullYear(),
  y: (wall) => two(wall.getUTCFullYear() % 100),
  m: (wall) => two(wall.getUTCMonth() + 1),
  d: (wall) => two(wall.getUTCDate()),
  H: (wall) => two(wall.getUTCHours()),
  I: (wall) => two(wall.getUTCHours() % 12 || 12),
  M: (wall) => two(wall.getUTCMinutes()),
  S: (wall) => two(wall.getUTCSeconds()),
  p: (wall) => (wall.getUTCHours() < 12 ? 'AM' : 'PM'),
  j: (wall) => String(dayOfYear(wall) + 1).padStart(3, '0'),
  A: (wall) => DAYS[wall.getUTCDay()]!,
  a: (wall) => DAYS[wall.getUTCDay()]!.slice(0, 3),
  B: (wall) => MONTHS[wall.getUTCMonth()]!,
  b: (wall) => MONTHS[wall.getUTCMonth()]!.slice(0, 3),
  u: (wall) => wall.getUTCDay() || 7,
  w: (wall) => wall.getUTCDay(),
  // Weeks that begin on Sunday or Monday; days before the first one are in week 0.
  U: (wall) => two(Math.floor((dayOfYear(wall) + 7 - wall.getUTCDay()) / 7)),
  W: (wall) => two(Math.floor((dayOfYear(wall) + 7 - ((wall.getUTCDay() + 6) % 7)) / 7)),
  // An ISO 8601 week belongs to the year of its Thursday.
  V: (wall) => two(Math.floor(dayOfYear(thursdayOf(wall)) / 7) + 1),
  G: (wall) => thursdayOf(wall).getUTCFullYear(),
  Z: (_, local) => (local === undefined ? 'UTC' : zoneName(local)),
  z: (_, local) => (local === undefined ? '+0000' : zoneOffset(local)),
  '%': () => '%',
}

/**
 * Formats a time. Unknown codes are left as they are.
 *
 * @param codes restricts the known codes to these letters, where more would change existing file names.
 */
export function strftime(
  format: string,
  date: Date,
  zone: 'local' | 'utc',
  codes?: string,
): string {
  const local = zone === 'local' ? date : undefined
  const wall = new Date(date.getTime() - (local?.getTimezoneOffset() ?? 0) * MINUTE_MS)
  return format.replace(/%(.)/gs, (whole, code: string) =>
    codes?.includes(code) === false ? whole : String(CODES[code]?.(wall, local) ?? whole),
  )
}

/** The first unknown code in a format, such as `%q`. */
export function unknownTimeCode(format: string): string | undefined {
  return format.match(/%.?/gs)?.find((code) => !Object.hasOwn(CODES, code.slice(1)))
}

function dayOfYear(time: Date): number {
  return Math.floor((time.getTime() - Date.UTC(time.getUTCFullYear(), 0, 1)) / DAY_MS)
}

function thursdayOf(time: Date): Date {
  return new Date(time.getTime() + (4 - (time.getUTCDay() || 7)) * DAY_MS)
}

/** Short names of time zones depend on the country: CET is unknown in America, EST in Britain. */
const LOCALES = ['en-US', 'en-GB', 'en-AU', 'en-IN', 'en-ZA', 'en-NZ'] as const

function zoneName(date: Date): string {
  for (const locale of LOCALES) {
    const format = new Intl.DateTimeFormat(locale, { timeZoneName: 'short' })
    const name = format.formatToParts(date).find(({ type }) => type === 'timeZoneName')?.value
    if (name !== undefined && !/^GMT[+-]/.test(name)) return name
  }
  return zoneOffset(date)
}

function zoneOffset(date: Date): string {
  const minutes = -date.getTimezoneOffset()
  const size = Math.abs(minutes)
  return `${minutes < 0 ? '-' : '+'}${two(Math.floor(size / 60))}${two(size % 60)}`
}

function two(value: number): string {
  return String(value).padStart(2, '0')
}
