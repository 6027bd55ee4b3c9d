// JSON whose integers keep their digits. Other languages write 64-bit integers, which `JSON.parse` rounds.

/** Every integer that a number cannot hold has at least 16 digits. This test is all that usual JSON costs. */
const MANY_DIGITS = /\d{16}/
/** Rules out fractions and most strings, because a reviver is slow. */
const LONG_INTEGER = /(?:^|[\s:,[])-?\d{16}/
const INTEGER = /^-?\d{16,}$/

/** Editors on Windows begin a file with one, and `JSON.parse` refuses it. */
export function withoutByteOrderMark(text: string): string {
  return text.charCodeAt(0) === 0xfeff ? text.slice(1) : text
}

/**
 * As `JSON.parse`, but an integer that a number would print with other digits becomes a bigint.
 * Whatever `JSON.stringify` has written is therefore read as by `JSON.parse`. A byte order mark is
 * skipped, as nsqd's filters skip it.
 *
 * @throws {SyntaxError}
 */
export function parseExactJson(given: string): unknown {
  const text = withoutByteOrderMark(given)
  const mayRound = MANY_DIGITS.test(text) && LONG_INTEGER.test(text)
  return mayRound ? JSON.parse(text, keepDigits) : JSON.parse(text)
}

function keepDigits(_name: string, value: unknown, context?: { source?: string }): unknown {
  if (typeof value !== 'number') return value
  const source = context!.source!
  return INTEGER.test(source) && String(value) !== source ? BigInt(source) : value
}

/**
 * As `JSON.stringify`, but writes a bigint as an integer.
 *
 * @throws {TypeError} for a circular value.
 */
export function stringifyExactJson(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch (error) {
    if (!String(error).includes('BigInt')) throw error
  }
  return JSON.stringify(value, (_name, one: unknown) =>
    typeof one === 'bigint' ? JSON.rawJSON(String(one)) : one,
  )
}
