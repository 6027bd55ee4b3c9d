// Users' JSON, with numbers that a double cannot hold, such as 64-bit ids.

import { isLosslessNumber, isSameNumber, LosslessNumber } from '@tsq/protocol/values'

/**
 * A double keeps 15 digits, unless the exponent is extreme. A text without a match needs no reviver, and so is
 * parsed several times faster. A match inside a string only costs time.
 */
const POSSIBLY_UNSAFE_NUMBER = /(?:^|[:,[])\s*-?(?:[\d.]{16}|[\d.]+[eE])/
const INTEGER = /^-?\d+$/

/**
 * Like `JSON.parse`, but a number that would be rounded becomes a `LosslessNumber`, and a byte order mark is skipped.
 *
 * @throws {SyntaxError} for invalid JSON.
 * @throws {RangeError} when the text has such a number and is nested thousands of levels deep.
 */
export function parseJson(given: string): unknown {
  const text = given.startsWith('\ufeff') ? given.slice(1) : given
  return POSSIBLY_UNSAFE_NUMBER.test(text) ? JSON.parse(text, keepDigits) : JSON.parse(text)
}

/** Whether a parsed value is a JSON object. */
export function isJsonObject(value: unknown): value is Record<string, unknown> {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !isLosslessNumber(value)
  )
}

function keepDigits(_name: string, value: unknown, context?: { source?: string }): unknown {
  if (typeof value !== 'number') return value
  const digits = context!.source!
  const isExact = INTEGER.test(digits)
    ? Number.isSafeInteger(value)
    : Number.isFinite(value) && isSameNumber(String(value), digits)
  return isExact ? value : new LosslessNumber(digits)
}
