import { number, numberOf, type Setting } from './kinds.ts'
import { DAY_MS } from './units.ts'

const PERIODS_MS = { m: 60_000, h: 3_600_000, d: DAY_MS } as const
const MAX_QUOTA = 1_000_000_000
const PER_PERIOD = /^([^/]+)\/\s*(s|sec|second|m|min|minute|h|hr|hour|d|day)$/

/** Deliveries per minute, hour or day, in canonical form. */
export type QuotaText = `${number}/${keyof typeof PERIODS_MS}`

const perSecond = number({
  name: 'rate',
  isWhole: false,
  min: 0.1,
  max: 1_000_000,
  zero: 'unlimited',
  default: 0,
  doc: 'maximum rate of deliveries on this nsqd, including redeliveries. A number means per second, evenly spaced. A quota such as 30/m, 100/h or 5000/d may be used up at once, and applies to a sliding window of that length',
})

export const rate: Setting<number | QuotaText> = {
  ...perSecond,
  read: (raw, limits) => {
    const match = typeof raw === 'string' ? PER_PERIOD.exec(raw.trim().toLowerCase()) : null
    if (match === null) return perSecond.read(raw, limits)
    const unit = match[2]![0] as 's' | keyof typeof PERIODS_MS
    const count = numberOf(match[1]) ?? 0
    // `0/h` reads as "none", but 0 means unlimited.
    if (count === 0) return undefined
    if (unit === 's') return perSecond.read(count, limits)
    return Number.isInteger(count) && count > 0 && count <= MAX_QUOTA
      ? `${count}/${unit}`
      : undefined
  },
  write: (value) => value,
}

export function parseQuota(text: QuotaText): { count: number; periodMs: number } {
  const [count, unit] = text.split('/')
  return { count: Number(count), periodMs: PERIODS_MS[unit as keyof typeof PERIODS_MS] }
}
