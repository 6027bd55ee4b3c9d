// Durations in Go's notation. In the code a duration is a number of milliseconds, with a fraction for µs and ns.

const NS_PER_MS = 1e6

/** Writes milliseconds as Go prints a duration: `1m0s`, `250ms`, `39.98µs`, `0s`. */
export function formatGoDuration(ms: number): string {
  if (!Number.isFinite(ms)) return String(ms)
  const sign = ms < 0 ? '-' : ''
  const ns = msToNs(Math.abs(ms))
  if (ns === 0n) return '0s'
  if (ns < 1_000n) return `${sign}${ns}ns`
  if (ns < 1_000_000n) return `${sign}${decimal(ns, 1_000n)}µs`
  if (ns < 1_000_000_000n) return `${sign}${decimal(ns, 1_000_000n)}ms`

  const minutes = ns / 60_000_000_000n
  const seconds = `${decimal(ns % 60_000_000_000n, 1_000_000_000n)}s`
  if (minutes === 0n) return `${sign}${seconds}`
  if (minutes < 60n) return `${sign}${minutes}m${seconds}`
  return `${sign}${minutes / 60n}h${minutes % 60n}m${seconds}`
}

// The whole and the fractional part are converted separately, so that long durations keep their nanoseconds.
function msToNs(ms: number): bigint {
  const whole = Math.floor(ms)
  return BigInt(whole) * 1_000_000n + BigInt(Math.round((ms - whole) * NS_PER_MS))
}

function decimal(value: bigint, unit: bigint): string {
  const fraction = value % unit
  if (fraction === 0n) return String(value / unit)
  const digits = String(unit).length - 1
  return `${value / unit}.${String(fraction).padStart(digits, '0').replace(/0+$/, '')}`
}
