import { isOff, millisecondsOf, type Setting } from './kinds.ts'
import { DAY_MS, formatSpan } from './units.ts'

const MIN_MS = 1_000
const MAX_MS = 3_650 * DAY_MS

/** In milliseconds, and Infinity for `never`. Only monitoring judges by it. */
export const alertAfter: Setting<number | 'unset'> = {
  name: 'alert_after',
  default: 'unset',
  kind: 'duration',
  allowed: `never, or a duration from 1s to ${formatSpan(MAX_MS)}`,
  doc: 'how long a message may wait before "tsq status", the web UI and the alert rules report the backlog. A duration also applies to the channel\'s dead letters. With never, they judge neither its consumers nor which nodes have the channel',
  read: (raw) => {
    if (isOff(raw) || (typeof raw === 'string' && /^never$/i.test(raw.trim()))) return Infinity
    const ms = millisecondsOf(raw)
    return ms !== undefined && ms >= MIN_MS && ms <= MAX_MS ? ms : undefined
  },
  write: (value) => {
    if (value === 'unset') return null
    return value === Infinity ? 'never' : formatSpan(value)
  },
}
