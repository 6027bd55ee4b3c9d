// Messages that are given as JSON objects in a request's body.

import { bodyText, HttpError } from '@tsq/daemon'
import { isObject, MAX_HEADERS_BYTES, parseExactJson, stringifyExactJson } from '@tsq/protocol'

const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{')

export function encodeHeaders(headers: object): Buffer {
  let json: Buffer
  try {
    json = Buffer.from(stringifyExactJson(headers)!)
  } catch {
    throw new HttpError(400, 'INVALID_HEADER headers nested too deeply')
  }
  if (json.length > MAX_HEADERS_BYTES) throw tooBig()
  return json
}

function tooBig(): HttpError {
  return new HttpError(400, 'INVALID_HEADER headers too big')
}

/**
 * Whether JSON text has more than `max` values; by default, more than valid headers have bytes. Parsing
 * takes far longer for a value than for a byte, so this is checked first. Every value but the outermost
 * follows a comma or an opening bracket that is outside a string.
 */
export function hasTooManyValues(json: string, max = MAX_HEADERS_BYTES): boolean {
  if (json.length <= max) return false
  let count = 0
  let isInString = false
  for (let at = 0; at < json.length && count <= max; at++) {
    const code = json.charCodeAt(at)
    if (code === BACKSLASH) at++
    else if (code === QUOTE) isInString = !isInString
    else if (!isInString && (code === COMMA || code === BRACKET || code === BRACE)) count++
  }
  return count > max
}

/** Parses a body that holds one message. Undefined if it is not JSON. @throws {HttpError} 400 */
export function parseMessage(body: Buffer): unknown {
  const json = bodyText(body)
  if (hasTooManyValues(json)) throw tooBig()
  try {
    return parseExactJson(json)
  } catch {
    return undefined
  }
}

/** @param reservedHeaders those that the message must not have. @throws {HttpError} 400 */
export function contentOf(
  fields: unknown,
  reservedHeaders: readonly string[],
): { body: Buffer; headers: object } {
  const {
    body: text,
    body_base64: base64,
    headers = {},
    ...others
  } = isObject(fields) ? fields : {}
  let body: Buffer | undefined
  if (typeof text === 'string' && base64 === undefined) body = Buffer.from(text)
  if (typeof base64 === 'string' && text === undefined && /^[\w+/-]*={0,2}$/.test(base64))
    body = Buffer.from(base64, 'base64')
  if (body === undefined || !isObject(headers) || Object.keys(others).length > 0)
    throw new HttpError(
      400,
      'INVALID_BODY',
      {},
      'expected a JSON object with the string body or body_base64, and optionally the object headers',
    )
  if (body.length === 0) throw new HttpError(400, 'MSG_EMPTY')
  const reserved = reservedHeaders.find((name) => Object.hasOwn(headers, name))
  if (reserved !== undefined)
    throw new HttpError(400, `INVALID_HEADER header ${reserved} is not allowed here`)
  return { body, headers }
}
