/** Parses `true`, `yes`, `on`, `t`, `y`, `1` and their opposites, in any case. */
export function parseBoolean(text: string): boolean | undefined {
  const word = text.trim()
  if (/^(?:true|yes|on|t|y|1)$/i.test(word)) return true
  return /^(?:false|no|off|f|n|0)$/i.test(word) ? false : undefined
}

const DECIMAL = /^[+-]?(?:\d+(?:_\d+)*(?:\.\d+)?|\.\d+)$/
/** `1.500` is 1500 in many locales, while `1.125` is a plausible fraction. */
const LIKE_THOUSANDS = /^[+-]?[1-9]\d{0,2}\.\d\d0$/

/**
 * Parses a decimal number: `-1`, `+0.5`, `.5` or `10_000`. `1.500` and `1,500` are refused, because they
 * mean 1.5 or 1500 depending on the locale.
 */
export function parseNumber(text: string): number | undefined {
  const trimmed = text.trim()
  if (!DECIMAL.test(trimmed) || LIKE_THOUSANDS.test(trimmed)) return undefined
  // Adding 0 turns -0 into 0.
  const value = Number(trimmed.replaceAll('_', '')) + 0
  return Number.isFinite(value) ? value : undefined
}

/** Like {@link parseNumber}, for a whole number. Some encoders write that as `-1.0`. */
export function parseInteger(text: string): number | undefined {
  const value = parseNumber(text)
  return Number.isSafeInteger(value) ? value : undefined
}

/** Like {@link parseInteger}, without a minus sign. */
export function parseCount(text: string): number | undefined {
  return text.includes('-') ? undefined : parseInteger(text)
}
