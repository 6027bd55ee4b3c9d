// Formats numbers and times for display. Durations are in nanoseconds, as everywhere in NSQ.

export { formatSize as formatBytes } from '@tsq/protocol/values'

const counts = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 })
const compact = new Intl.NumberFormat('en-US', { notation: 'compact', maximumFractionDigits: 1 })

/** `1,234,567` */
export function formatCount(value: number): string {
  return counts.format(value)
}

/** `1.2M`: where there is room for a few characters only. */
export function formatCompact(value: number): string {
  return compact.format(value)
}

/** A rate per second, with fewer decimals as it grows: `0`, `0.25`, `12.5`, `4,210`. */
export function formatRate(perSecond: number): string {
  if (perSecond <= 0) return '0'
  if (perSecond < 0.01) return '<0.01'
  if (perSecond < 10) return trimmed(perSecond, 2)
  if (perSecond < 100) return trimmed(perSecond, 1)
  return formatCount(perSecond)
}

function trimmed(value: number, digits: number): string {
  return String(Number(value.toFixed(digits)))
}

const MICROSECOND = 1e3
const MILLISECOND = 1e6
const SECOND = 1e9

/** `0ns`, `12us`, `1.5ms`, `3.25s`, `9m15s`, `2h5m`, `3d4h` */
export function formatDuration(nanoseconds: number): string {
  if (nanoseconds < MICROSECOND) return `${Math.round(nanoseconds)}ns`
  if (nanoseconds < MILLISECOND) return `${trimmed(nanoseconds / MICROSECOND, 2)}us`
  if (nanoseconds < SECOND) return `${trimmed(nanoseconds / MILLISECOND, 2)}ms`
  // Rounded before it is split, so that 59.999 s does not read "60s" of a minute.
  const seconds = Number((nanoseconds / SECOND).toFixed(2))
  if (seconds < 60) return `${seconds}s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 60) return `${minutes}m${Math.floor(seconds % 60)}s`
  const hours = Math.floor(minutes / 60)
  if (hours < 48) return `${hours}h${minutes % 60}m`
  return `${Math.floor(hours / 24)}d${hours % 24}h`
}

/** A coarse duration: `now`, `12s`, `5m`, `3h`, `2d`. */
export function formatSpan(milliseconds: number): string {
  const seconds = Math.round(Math.abs(milliseconds) / 1000)
  if (seconds < 1) return 'now'
  if (seconds < 60) return `${seconds}s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)}h`
  return `${Math.floor(seconds / 86_400)}d`
}

/** The number before `th` in the head of a percentile column: `99`, `99.9`. */
export function percentile(quantile: number): string {
  return trimmed(quantile * 100, 3)
}

/** Converts a string of Unix nanoseconds, which a number cannot hold exactly, to Unix milliseconds. */
export function millisecondsOf(timestampNs: string): number {
  return /^\d+$/.test(timestampNs) ? Number(BigInt(timestampNs) / 1_000_000n) : 0
}

function two(part: number): string {
  return String(part).padStart(2, '0')
}

/** `14:03:09.120`, in the browser's time zone. */
export function formatClock(milliseconds: number): string {
  const time = new Date(milliseconds)
  const millis = String(time.getMilliseconds()).padStart(3, '0')
  return `${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}.${millis}`
}

/** `2026-11-22 14:03:09` */
export function formatDate(milliseconds: number): string {
  const time = new Date(milliseconds)
  const day = `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())}`
  return `${day} ${formatClock(milliseconds).slice(0, 8)}`
}

/** The time of day for today; otherwise the date too. */
export function formatRecent(milliseconds: number, now = Date.now()): string {
  const isToday = new Date(milliseconds).toDateString() === new Date(now).toDateString()
  return isToday ? formatClock(milliseconds) : formatDate(milliseconds)
}

/** `1 node`, `3 nodes` */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`
}
