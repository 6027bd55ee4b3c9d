// Users' JSON, with numbers that a double cannot hold, such as 64-bit ids. The built-in functions are several times
// faster than the library's, so they handle every value that has no such number.

import {
  compareNumber,
  isInteger,
  isLosslessNumber,
  LosslessNumber,
  parse,
  stringify,
} from 'lossless-json'

/** A double keeps 15 digits, unless the exponent is extreme. A match inside a string only costs time. */
const POSSIBLY_UNSAFE_NUMBER = /(?:^|[:,[])\s*-?(?:[\d.]{16}|[\d.]+[eE])/

/**
 * Like `JSON.parse`, but a number that would be rounded becomes a `LosslessNumber`, and a byte order mark is skipped.
 *
 * @throws {SyntaxError} for invalid JSON.
 * @throws {RangeError} when the text has such a number and is nested thousands of levels deep.
 */
export function parseJson(given: string): unknown {
  const text = given.startsWith('\ufeff') ? given.slice(1) : given
  if (!POSSIBLY_UNSAFE_NUMBER.test(text)) return JSON.parse(text)
  return parse(text, undefined, {
    parseNumber,
    onDuplicateKey: ({ newValue }) => newValue,
  })
}

/** Like `JSON.stringify`, but writes a `LosslessNumber` with its original digits. */
export function stringifyJson(value: unknown, indent?: number): string {
  return hasLosslessNumber(value)
    ? stringify(value, undefined, indent)!
    : JSON.stringify(value, undefined, indent)
}

/** Whether a parsed value is a JSON object. */
export function isJsonObject(value: unknown): value is Record<string, unknown> {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !isLosslessNumber(value)
  )
}

function parseNumber(digits: string): number | LosslessNumber {
  const value = Number(digits)
  const isExact = isInteger(digits)
    ? Number.isSafeInteger(value)
    : Number.isFinite(value) && compareNumber(String(value), digits) === 0
  return isExact ? value : new LosslessNumber(digits)
}

function hasLosslessNumber(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  return isLosslessNumber(value) || Object.values(value).some(hasLosslessNumber)
}
