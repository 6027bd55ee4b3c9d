// What a dead letter says about a failure. Neither function throws, whatever a handler has thrown.

import { asError, isObject, truncateReqError } from '@tsq/protocol'

const MAX_CAUSES = 8
/** What nsqd stores. */
const MAX_TEXT_BYTES = 1_024
const UNCONVERTIBLE = 'a value that cannot be converted to text'
const CAUSED_BY = '\ncaused by '

/**
 * A reason as text: an error's name and message, then those of the causes that are not quoted
 * already.
 */
export function describeFailure(reason: unknown): string {
  try {
    const parts = [textOf(reason)]
    for (const cause of causesOf(reason)) {
      // Use only the message of a cause that is not an error, since it may be a request with its
      // credentials.
      const message = messageOf(cause)
      if (message === undefined || parts.some((part) => quotes(part, message))) continue
      parts.push(isError(cause) ? textOf(cause) : message)
    }
    return shortened(parts).join(CAUSED_BY)
  } catch {
    return UNCONVERTIBLE
  }
}

/** The stack traces of an error and its causes. Empty for anything else. */
export function stackOf(reason: unknown): string {
  try {
    const errors = [reason, ...causesOf(reason)].filter(isError)
    return errors.map((error) => error.stack ?? String(error)).join(CAUSED_BY)
  } catch {
    return ''
  }
}

/** Follows `cause`, and the `errors` of an AggregateError. Nearer causes come first. */
function causesOf(reason: unknown): unknown[] {
  // A Set's iterator also visits what is added meanwhile, and a cycle adds nothing.
  const found = new Set([reason])
  for (const one of found) {
    if (!isError(one)) continue
    const members: unknown[] = isAggregate(one) ? one.errors : []
    for (const cause of [one.cause, ...members]) {
      if (cause !== undefined && cause !== null && found.size <= MAX_CAUSES) found.add(cause)
    }
  }
  return [...found].slice(1)
}

/** Also one of another realm, as under Jest. */
function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value)
}

function isAggregate(error: Error): error is AggregateError {
  return error instanceof AggregateError || (error.name === 'AggregateError' && 'errors' in error)
}

/** Its `code` stands in for a missing message. */
function messageOf(value: unknown): string | undefined {
  const found = isObject(value) ? value['message'] || value['code'] || value['message'] : value
  return typeof found === 'string' || typeof found === 'number' ? String(found) : undefined
}

/**
 * As in `query failed: ${cause.message}`. A short message may occur elsewhere in the text by
 * chance.
 */
function quotes(text: string, message: string): boolean {
  return message !== '' && text.endsWith(`: ${message}`)
}

/** Shortens the long parts equally, so that a long message leaves room for its causes. */
function shortened(parts: readonly string[]): readonly string[] {
  if (parts.length === 1) return parts
  let room = MAX_TEXT_BYTES - CAUSED_BY.length * (parts.length - 1)
  const sizes = parts.map((part) => Buffer.byteLength(part)).toSorted((a, b) => a - b)
  while (sizes.length > 1 && sizes[0]! * sizes.length <= room) room -= sizes.shift()!
  return parts.map((part) => truncateReqError(part, Math.floor(room / sizes.length)))
}

function textOf(reason: unknown): string {
  if (typeof reason === 'string') return reason
  if (isError(reason)) {
    const code = reason.message === '' ? messageOf(reason) : undefined
    return code ? `${String(reason)}: ${code}` : String(reason)
  }
  try {
    return JSON.stringify(reason) ?? asError(reason).message
  } catch {
    // It is circular, or has a BigInt.
    return messageOf(reason) ?? UNCONVERTIBLE
  }
}
