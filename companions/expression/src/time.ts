const TIME =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)?)?(?: ?(?:Z|UTC|([+-]\d\d)(?::?(\d\d))?))?$/i

/**
 * Microseconds since 1970 of a time in ISO 8601; NaN if the text is not one. Without a zone it is in UTC. A double holds them exactly
 * until the year 2255.
 */
export function microsOf(text: string): number {
  const match = TIME.exec(text)
  if (match === null) return Number.NaN
  const [, day, minute = '00:00', second = '00', fraction = '', zoneHours, zoneMinutes] = match
  // In `2026-07-01-05` the last part is more likely a typo than a zone.
  if (match[2] === undefined && zoneHours !== undefined && zoneMinutes === undefined) {
    return Number.NaN
  }
  const zone = zoneHours === undefined ? 'Z' : `${zoneHours}:${zoneMinutes ?? '00'}`
  // `Date` would read 30 February as 2 March.
  if (new Date(day!).getUTCDate() !== Number(day!.slice(-2))) return Number.NaN
  // `Date` has only millisecond precision.
  const atMs = Date.parse(`${day}T${minute}:${second}${zone}`)
  return atMs * 1_000 + Number(fraction.slice(0, 6).padEnd(6, '0'))
}
