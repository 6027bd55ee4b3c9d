/** Parses `true`, `yes`, `on`, `t`, `y`, `1` and their opposites, in any case. */
export function parseBoolean(text: string): boolean | undefined {
  const word = text.trim()
  if (/^(?:true|yes|on|t|y|1)$/i.test(word)) return true
  return /^(?:false|no|off|f|n|0)$/i.test(word) ? false : undefined
}

/**
 * Parses a non-negative decimal integer: `10000`, `10_000`, or `10.0` as some encoders write it.
 * `10.000` and `10,000` are refused, because they mean 10 or 10000 depending on the locale.
 */
export function parseCount(text: string): number | undefined {
  const digits = /^\+?(\d+(?:_\d+)*)(?:\.00?|\.0{4,})?$/.exec(text.trim())?.[1]
  const count = Number(digits?.replaceAll('_', ''))
  return Number.isSafeInteger(count) ? count : undefined
}
