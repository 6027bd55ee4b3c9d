import { isUtf8 } from 'node:buffer'

import { HttpError } from './http-error.ts'

/** The query parameters of a request. If one is repeated, its first value is used. */
export class Query {
  /** A parameter that was repeated with another value. */
  readonly conflicting: string | undefined
  readonly #values: ReadonlyMap<string, string>

  constructor(values: ReadonlyMap<string, string>, conflicting?: string) {
    this.#values = values
    this.conflicting = conflicting
  }

  names(): Iterable<string> {
    return this.#values.keys()
  }

  get(name: string): string | undefined {
    return this.#values.get(name)
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }
}

const BAD_ESCAPE = /%(?![0-9a-fA-F]{2})/
const ESCAPED = /[%+]/
/** Their own check refuses any character outside ASCII, with the error that NSQ gives. */
const NAME_PARAMETERS = new Set<string | undefined>(['topic', 'channel'])

/**
 * Reads the part of a request's target after the first `?`.
 *
 * @throws {HttpError} 400 `INVALID_REQUEST` for a bad `%` escape, a raw `;` or text that is not UTF-8.
 */
export function parseQuery(target: string): Query {
  const values = new Map<string, string>()
  const start = target.indexOf('?')
  if (start === -1) return new Query(values)
  const text = target.slice(start + 1)
  if (text.includes(';') || BAD_ESCAPE.test(text)) throw new HttpError(400, 'INVALID_REQUEST')
  let conflicting: string | undefined
  // Runs for every publish, and `split` would cost more than all the rest.
  for (let at = 0; at < text.length;) {
    const next = text.indexOf('&', at)
    const part = text.slice(at, next === -1 ? text.length : next)
    at += part.length + 1
    if (part === '') continue
    const equals = part.indexOf('=')
    const name = decode(equals === -1 ? part : part.slice(0, equals))
    const value = equals === -1 ? '' : decode(part.slice(equals + 1), name)
    if (!values.has(name)) values.set(name, value)
    else if (values.get(name) !== value) conflicting = name
  }
  return new Query(values, conflicting)
}

/** @param name of the parameter whose value this is. @throws {HttpError} 400 */
function decode(text: string, name?: string): string {
  if (!ESCAPED.test(text)) return text
  const bytes = bytesOf(text)
  if (isUtf8(bytes) || NAME_PARAMETERS.has(name)) return bytes.toString()
  throw new HttpError(400, 'INVALID_REQUEST', {}, notUtf8(name))
}

/** For a query or a form that `URLSearchParams` reads, which would replace invalid bytes. Returns why it is refused, if it is. */
export function invalidEscapesIn(form: string): string | undefined {
  if (!/%[89a-f]/i.test(form)) return undefined
  const invalid = form
    .split('&')
    .find((part) => !isUtf8(bytesOf(Buffer.from(part).toString('latin1'))))
  return invalid === undefined ? undefined : notUtf8(invalid.split('=', 1)[0])
}

/** @param text one character for each byte. */
function bytesOf(text: string): Buffer {
  const bytes = text
    .replaceAll('+', ' ')
    .replace(/%([0-9a-fA-F]{2})/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    )
  return Buffer.from(bytes, 'latin1')
}

function notUtf8(name: string | undefined): string {
  const subject =
    name === undefined ? "a parameter's name" : `the parameter ${JSON.stringify(name.slice(0, 64))}`
  return `${subject} is not UTF-8 text; encode it as UTF-8`
}
