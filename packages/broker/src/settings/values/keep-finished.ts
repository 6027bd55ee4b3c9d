import { isOff, millisecondsOf, numberOf, type Setting } from './kinds.ts'
import { DAY_MS, formatSpan } from './units.ts'

/** How long a channel keeps the records of finished messages, and how many in each log. */
export interface KeepFinished {
  readonly forMs: number
  readonly count: number
}

/** The highest limits, which apply where the setting names none. The count bounds the index. */
export const MAX_KEPT: KeepFinished = { forMs: 3_650 * DAY_MS, count: 10_000_000 }
const MIN_MS = 1_000
/** A count before a duration can look like one number, as in `1,5d`, `365,25d` and `604,800s`. */
const LIKE_ONE_NUMBER = /^\s*\+?(?:\d,\d|\d{2,3},(?:[27]?5|\d{3})(?!\d))/
/** Those that are refused, because nobody is likely to want so few records. The others get a warning. */
const LIKELY_ONE_NUMBER = /^\s*\+?\d,(?:[27]?5|\d{3})(?!\d)/
const ADVICE =
  'the comma may be part of a number; write a duration as 1.5d or 1095d, and a count after it, as in 7d,100'

export const keepFinished: Setting<KeepFinished | 'off'> = {
  name: 'keep_finished',
  default: 'off',
  allowed: `off, a duration from 1s to ${formatSpan(MAX_KEPT.forMs)}, a count up to ${MAX_KEPT.count}, or both such as 7d,100000`,
  doc: 'keep a record of each message that was finished, cancelled, replaced or has expired. The duration counts from its end, and the count applies to each node or partition',
  read: (raw) => {
    if (isOff(raw) || numberOf(raw) === 0) return 'off'
    const parts = typeof raw === 'string' ? raw.split(',').map((part) => part.trim()) : [raw]
    const counts = parts.map(numberOf).filter((count) => count !== undefined)
    const spans = parts.filter((part) => numberOf(part) === undefined)
    if (counts.length > 1 || spans.length > 1) return undefined
    const [count = MAX_KEPT.count] = counts
    const forMs = spans.length === 0 ? MAX_KEPT.forMs : (millisecondsOf(spans[0]) ?? 0)
    const isCount = Number.isInteger(count) && count >= 1 && count <= MAX_KEPT.count
    return isCount && forMs >= MIN_MS && forMs <= MAX_KEPT.forMs ? { forMs, count } : undefined
  },
  ambiguity: (text) => (LIKELY_ONE_NUMBER.test(text) ? ADVICE : undefined),
  caution: (value, raw) =>
    value !== 'off' && LIKE_ONE_NUMBER.test(String(raw))
      ? `this keeps ${value.count} records for ${formatSpan(value.forMs)}, but ${ADVICE}`
      : undefined,
  write: (value) => {
    if (value === 'off') return value
    const span = formatSpan(value.forMs)
    if (value.count === MAX_KEPT.count) return span
    return value.forMs === MAX_KEPT.forMs ? value.count : `${span},${value.count}`
  },
}
