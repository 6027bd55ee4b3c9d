// How durations and sizes are written in settings.json and API responses.

type Units = Readonly<Record<string, number>>

const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
export const DAY_MS = 24 * HOUR

const SPANS: Units = { d: DAY_MS, h: HOUR, m: MINUTE, s: SECOND, ms: 1 }
const SIZES: Units = { TB: 1024 ** 4, GB: 1024 ** 3, MB: 1024 ** 2, KB: 1024 }

/** The shortest way to write a whole number of milliseconds. */
export function formatSpan(ms: number): string {
  return inUnits(ms, SPANS) ?? `${ms}ms`
}

export function formatSize(bytes: number): string {
  return inUnits(bytes, SIZES) ?? `${bytes / 1024}KB`
}

function inUnits(value: number, units: Units): string | undefined {
  const largest = Object.entries(units).find(([, unit]) => value % unit === 0)
  return largest === undefined ? undefined : `${value / largest[1]}${largest[0]}`
}
