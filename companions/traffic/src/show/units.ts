const SIZES = ['B', 'kB', 'MB', 'GB', 'TB'] as const

/** Such as `85 µs`, `51.1 ms` or `2.5 s`; `-` for NaN. */
export function duration(us: number): string {
  if (Number.isNaN(us)) return '-'
  if (us < 0) return `-${duration(-us)}`
  if (us < 1_000) return `${Math.round(us)} µs`
  if (us < 1_000_000) return `${short(us / 1_000)} ms`
  if (us < 120_000_000) return `${short(us / 1_000_000)} s`
  return `${short(us / 60_000_000)} min`
}

/** Such as `200 B` or `1.5 MB`. */
export function size(bytes: number): string {
  let value = bytes
  let unit = 0
  while (value >= 1_000 && unit < SIZES.length - 1) {
    value /= 1_000
    unit++
  }
  return `${unit === 0 ? value : short(value)} ${SIZES[unit]!}`
}

/** Such as `1,234,567`. */
export function whole(count: number): string {
  return String(Math.round(count)).replace(/\B(?=(\d{3})+$)/g, ',')
}

/** `1 message`, `2 messages`. */
export function counted(count: number, what: string): string {
  return `${whole(count)} ${what}${count === 1 ? '' : 's'}`
}

/** For JSON output, which omits the undefined that NaN becomes. */
export function nanoseconds(us: number): number | undefined {
  return Number.isNaN(us) ? undefined : Math.round(us * 1_000)
}

/** Rounds to three significant digits. */
function short(value: number): string {
  if (value >= 99.95) return String(Math.round(value))
  return value.toFixed(value >= 9.995 ? 1 : 2).replace(/\.?0+$/, '')
}
