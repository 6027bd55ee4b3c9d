// The offsets of time zones. Node's own rules are as old as its release, and a supported Node can
// predate a change of a country's clocks by years. So tsq brings its own copy of the tz database,
// and uses whichever of the two is newer.

import moment from 'moment-timezone'

const MINUTE_MS = 60_000

/** Returns what a zone's clock is ahead of UTC at a time, in milliseconds. */
export type Offsets = (ms: number) => number

/** By the name in lower case. Making a formatter takes a tenth of a millisecond. */
const zones = new Map<string, { readonly canonical: string; readonly offsets: Offsets }>()

/** @throws for an unknown zone. */
export function offsetsOf(zone: string): Offsets {
  return zone === 'UTC' ? () => 0 : load(zone).offsets
}

/** The name under which this version of Node knows a zone. @throws for an unknown zone. */
export function canonicalZone(zone: string): string {
  return load(zone).canonical
}

function load(timeZone: string): { readonly canonical: string; readonly offsets: Offsets } {
  const key = timeZone.toLowerCase()
  let zone = zones.get(key)
  if (zone !== undefined) return zone
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  const canonical = format.resolvedOptions().timeZone
  const isNodeNewer = (process.versions['tz'] ?? '') > moment.tz.dataVersion
  const rules = isNodeNewer ? null : moment.tz.zone(canonical)
  zone = {
    canonical,
    offsets: rules ? (ms) => -rules.utcOffset(ms) * MINUTE_MS : offsetsIn(format),
  }
  zones.set(key, zone)
  return zone
}

function offsetsIn(format: Intl.DateTimeFormat): Offsets {
  return (ms) => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(ms)) ?? []
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS
  }
}
