// JSON whose integers keep their digits. Other languages write 64-bit integers, which `JSON.parse` rounds.

import { randomUUID } from 'node:crypto'

/** Every integer that a number cannot hold has at least 16 digits. This test is all that usual JSON costs. */
const MANY_DIGITS = /\d{16}/
/** Rules out fractions and most strings, before the text is split into tokens. */
const LONG_INTEGER = /(?:^|[\s:,[])-?\d{16}/
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
const INTEGER = /^-?\d{16,}$/

/**
 * As `JSON.parse`, but an integer that a number would print with other digits becomes a bigint.
 * Whatever `JSON.stringify` has written is therefore read as by `JSON.parse`.
 *
 * @throws {SyntaxError}
 */
export function parseExactJson(text: string): unknown {
  const value: unknown = JSON.parse(text)
  if (!MANY_DIGITS.test(text) || !LONG_INTEGER.test(text)) return value
  // Node 20 gives a reviver no source text, so each such integer passes through it as a marked string.
  const mark = randomUUID()
  const marked = text.replace(STRING_OR_NUMBER, (token) =>
    INTEGER.test(token) && String(Number(token)) !== token ? `"${mark}${token}"` : token,
  )
  if (marked.length === text.length) return value
  return JSON.parse(marked, (_name, one: unknown) =>
    typeof one === 'string' && one.startsWith(mark) ? BigInt(one.slice(mark.length)) : one,
  )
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
  const mark = randomUUID()
  const marked = JSON.stringify(value, (_name, one: unknown) =>
    typeof one === 'bigint' ? `${mark}${one}` : one,
  )
  return marked.replace(new RegExp(`"${mark}(-?\\d+)"`, 'g'), '$1')
}
