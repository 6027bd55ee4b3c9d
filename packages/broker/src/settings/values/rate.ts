import { parseDuration, parseTime, zoneWarning } from '@tsq/protocol'

import { isOff, number, numberOf, type Setting } from './kinds.ts'
import { DAY_MS, formatSpan } from './units.ts'

const MAX_QUOTA = 1_000_000_000
const MIN_PERIOD_MS = 10
const MAX_PERIOD_MS = 366 * DAY_MS
const UNIT = /^(?:s|sec|second|m|min|minute|h|hr|hour|d|day)$/

/** Deliveries per period, in canonical form, such as `100/h` or `10/5s`. */
export type QuotaText = `${number}/${string}`

const perSecond = number({
  name: 'rate',
  isWhole: false,
  min: 0.1,
  max: 1_000_000,
  zero: 'unlimited',
  default: 0,
  doc: 'maximum rate of deliveries, including redeliveries. It holds on each nsqd, or on all together with rate_scope=cluster, which a job queue gets by default. A number means per second, evenly spaced. A quota such as 30/m, 5000/d or 10/5s may be used up at once, and applies to a sliding window of that length',
})

export const rate: Setting<number | QuotaText> = {
  ...perSecond,
  kind: 'rate',
  read: (raw, limits) => {
    if (typeof raw !== 'string' || !raw.includes('/')) return perSecond.read(raw, limits)
    const slash = raw.indexOf('/')
    const periodText = raw
      .slice(slash + 1)
      .trim()
      .toLowerCase()
    const period = UNIT.test(periodText) ? periodText[0]! : periodText
    const count = numberOf(raw.slice(0, slash)) ?? 0
    // `0/h` reads as "none", but 0 means unlimited.
    if (count === 0) return undefined
    if (period === 's') return perSecond.read(count, limits)
    const periodMs = periodMsOf(period)
    const isPeriod =
      Number.isInteger(periodMs) && periodMs >= MIN_PERIOD_MS && periodMs <= MAX_PERIOD_MS
    if (!isPeriod || !Number.isInteger(count) || count < 0 || count > MAX_QUOTA) return undefined
    // The canonical form of one minute, hour or day has no number.
    return `${count}/${formatSpan(periodMs).replace(/^1(?=[mhd]$)/, '')}`
  },
  write: (value) => value,
  ambiguity: (text) =>
    /[\d.]\s*M(?![a-zA-Z])/.test(text) && !/\/\s*P/i.test(text)
      ? '"M" may mean minutes or months; write 1m for a minute, or 30d for a month'
      : undefined,
  // A unit without a number has always been read in any case, like `/H` and `/D`.
  caution: (_value, raw) =>
    /\/\s*M\s*$/.test(String(raw)) ? '"M" is read as minutes; write 30d for a month' : undefined,
}

export function parseQuota(text: QuotaText): { count: number; periodMs: number } {
  const [count, period] = text.split('/')
  return { count: Number(count), periodMs: periodMsOf(period!) }
}

/** One node's share. With fewer deliveries than nodes, each gets one in a longer period. */
export function shareOfQuota(text: QuotaText, nodes: number): QuotaText {
  const { count, periodMs } = parseQuota(text)
  if (count >= nodes) return `${Math.floor(count / nodes)}/${periodMs}ms`
  return `1/${Math.ceil((periodMs * nodes) / count)}ms`
}

/** 0 if it is invalid. */
function periodMsOf(period: string): number {
  return parseDuration(UNIT.test(period) ? `1${period}` : period) ?? 0
}

/** In Unix ms; 0 for none. */
export const holdUntil: Setting<number> = {
  name: 'hold_until',
  kind: 'time',
  default: 0,
  allowed: 'off, or a time such as 2026-01-31T07:00:00Z',
  doc: 'deliver nothing before this time, as when a provider responds with Retry-After',
  read: (raw) => {
    if (isOff(raw) || numberOf(raw) === 0) return 0
    const ms = typeof raw === 'string' ? parseTime(raw) : undefined
    return ms === undefined ? undefined : Math.max(ms, 0)
  },
  write: (value) => (value === 0 ? 'off' : new Date(value).toISOString()),
  caution: (_value, raw) => zoneWarning(String(raw)),
}
