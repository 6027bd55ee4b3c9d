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

/** @throws {ShapeError} */
export function objectIn(value: unknown, what: string): Json {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Json
  throw new ShapeError(`${what} is not an object`)
}

/**
 * A list; Go writes null for an empty one.
 *
 * @throws {ShapeError}
 */
export function listIn(object: Json, name: string): readonly unknown[] {
  const value = object[name]
  if (Array.isArray(value)) return value as readonly unknown[]
  if (value === null || value === undefined) return []
  throw new ShapeError(`${name} is not a list`)
}

/** Text, empty where it is absent. @throws {ShapeError} */
export function textIn(object: Json, name: string): string {
  const value = object[name]
  if (typeof value === 'string') return displayText(value)
  if (value === null || value === undefined) return ''
  throw new ShapeError(`${name} is not text`)
}

/** A number, 0 where it is absent. @throws {ShapeError} */
export function numberIn(object: Json, name: string): number {
  const value = object[name]
  if (typeof value === 'number' && Number.isFinite(value)) return value
  if (value === null || value === undefined) return 0
  throw new ShapeError(`${name} is not a number`)
}

/** A boolean, false where it is absent. @throws {ShapeError} */
export function flagIn(object: Json, name: string): boolean {
  const value = object[name]
  if (typeof value === 'boolean') return value
  if (value === null || value === undefined) return false
  throw new ShapeError(`${name} is neither true nor false`)
}

/** Makes one line of another server's text, truncates it, and removes what is invisible. */
export function displayText(text: string): string {
  const lines = text.slice(0, MAX_TEXT_LENGTH).split(/[\n\r]/)
  const line = lines.filter((one) => one !== '').join('; ')
  return line.slice(0, MAX_TEXT_LENGTH).replaceAll('\t', ' ').replace(INVISIBLE, '')
}
