// The basics of checking another server's JSON. Responses are declared and read in `responses/`.

export type Json = Readonly<Record<string, unknown>>

/** A malformed response. The message names the field and the problem. */
export class ShapeError extends Error {
  override readonly name = 'ShapeError'
  readonly code = 'ERR_SHAPE'
}

/** Longer strings are truncated, since they are only displayed. */
const MAX_TEXT_LENGTH = 1_024
/** Invisible characters, and those that change how the others are shown. */
const INVISIBLE = /\p{C}/gu
const PRINTABLE_ASCII = /^[ -~]*$/

/** @throws {ShapeError} */
export function objectIn(value: unknown, what: string): Json {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Json
  throw new ShapeError(`${what} is not an object`)
}

/** Makes one line of another server's text, truncates it, and removes what is invisible. */
export function displayText(text: string): string {
  if (text.length <= MAX_TEXT_LENGTH && PRINTABLE_ASCII.test(text)) return text
  const lines = text.slice(0, MAX_TEXT_LENGTH).split(/[\n\r]/)
  const line = lines.filter((one) => one !== '').join('; ')
  return line.slice(0, MAX_TEXT_LENGTH).replaceAll('\t', ' ').replace(INVISIBLE, '')
}
