const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)?)?(Z|[+-]\d\d:?\d\d)?$/i

/**
 * Microseconds since 1970 of a time in ISO 8601; NaN where the text is none. Without a zone it is in UTC. A double holds them exactly
 * until the year 2255.
 */
export function microsOf(text: string): number {
  const match = TIME.exec(text)
  if (match === null) return Number.NaN
  const [, day, minute = '00:00', second = '00', fraction = '', zone = 'Z'] = match
  // `Date` would read 30 February as 2 March.
  if (new Date(day!).getUTCDate() !== Number(day!.slice(-2))) return Number.NaN
  // Dates of JavaScript know only milliseconds.
  const atMs = Date.parse(`${day}T${minute}:${second}${zone.toUpperCase()}`)
  return atMs * 1_000 + Number(fraction.slice(0, 6).padEnd(6, '0'))
}
