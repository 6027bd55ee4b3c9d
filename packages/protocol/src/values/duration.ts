const NS_PER_MS = 1_000_000n
const SECOND_NS = 1_000n * NS_PER_MS
/** Go's limit, about 292 years. */
const MAX_NS = 2n ** 63n - 1n

const UNITS: readonly (readonly [RegExp, bigint])[] = [
  [/^ns$/i, 1n],
  [/^[u\u00b5\u03bc]s$/i, 1_000n],
  [/^(?:ms|msecs?|millis|milliseconds?)$/i, NS_PER_MS],
  [/^(?:s|secs?|seconds?)$/i, SECOND_NS],
  // A capital M is refused, because it often means months.
  [/^m$/, 60n * SECOND_NS],
  [/^(?:mins?|minutes?)$/i, 60n * SECOND_NS],
  [/^(?:h|hrs?|hours?)$/i, 3_600n * SECOND_NS],
  [/^(?:d|days?)$/i, 86_400n * SECOND_NS],
  [/^(?:w|wks?|weeks?)$/i, 604_800n * SECOND_NS],
]

const PART = /(\d*)(?:\.(\d*))?\s*([a-z\u00b5\u03bc]+)\s*/iy
/** How Python prints a `timedelta`. */
const CLOCK = /^(?:(\d+) days?, )?(\d+):(\d\d):(\d\d(?:\.\d+)?)$/
const ISO_8601 = /^P(?=.)(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i
const MAX_LENGTH = 256

/**
 * Parses Go's notation (`1h30m`, `-1.5s`, `100µs`), days, weeks and spelled-out units (`7d`, `1w`, `30 min`),
 * Python's `0:01:30` and ISO 8601's `PT1M30S`. Only `0` may omit the unit. A day is always 24 hours.
 *
 * @returns milliseconds, which may be negative or fractional.
 */
export function parseDuration(text: string): number | undefined {
  const signed = text.trim()
  const unsigned = signed.replace(/^[+-]/, '')
  if (unsigned === '0') return 0
  if (unsigned === '' || unsigned.length > MAX_LENGTH) return undefined

  const fields = CLOCK.exec(signed) ?? ISO_8601.exec(signed)
  if (fields !== null) {
    const [, days = '0', hours = '0', minutes = '0', seconds = '0'] = fields
    return parseDuration(`${days}d${hours}h${minutes}m${seconds}s`)
  }

  let totalNs = 0n
  PART.lastIndex = 0
  while (PART.lastIndex < unsigned.length) {
    const [, whole = '', fraction = '', unit = ''] = PART.exec(unsigned) ?? []
    const unitNs = UNITS.find(([names]) => names.test(unit))?.[1]
    if (unitNs === undefined || whole + fraction === '') return undefined
    totalNs += (BigInt(whole + fraction) * unitNs) / 10n ** BigInt(fraction.length)
  }
  if (totalNs > MAX_NS) return undefined
  const ms = Number(totalNs / NS_PER_MS) + Number(totalNs % NS_PER_MS) / 1e6
  return signed.startsWith('-') && ms !== 0 ? -ms : ms
}

const WHOLE_UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 }

/** Formats milliseconds so that `parseDuration` reads them back: `250ms`, `3.6s`, `1h30m`, `7d`. */
export function formatDuration(ms: number): string {
  if (!Number.isFinite(ms)) return String(ms)
  if (ms < 0) return `-${formatDuration(-ms)}`
  if (ms === 0) return '0s'
  if (ms < 1_000) return `${decimal(ms, 6)}ms`
  let text = ''
  let restMs = ms
  for (const [unit, unitMs] of Object.entries(WHOLE_UNITS_MS)) {
    if (restMs >= unitMs) text += `${Math.floor(restMs / unitMs)}${unit}`
    restMs %= unitMs
  }
  return restMs === 0 ? text : `${text}${decimal(restMs / 1_000, 9)}s`
}

function decimal(value: number, digits: number): string {
  return value.toFixed(digits).replace(/\.?0+$/, '')
}
