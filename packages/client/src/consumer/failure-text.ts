// What a dead letter says about a failure. Neither function throws, whatever a handler has thrown.

import { asError } from '../errors.ts'
import { isObject } from '../json.ts'

const MAX_CAUSES = 8

/** A reason as text: an error's name and message, then those of the causes that are not quoted already. */
export function describeFailure(reason: unknown): string {
  try {
    let text = textOf(reason)
    for (const cause of causesOf(reason)) {
      // Of another object only the message is used, since it may be a request with its credentials.
      const message = isObject(cause) ? cause['message'] : cause
      if (typeof message !== 'string' || (message !== '' && text.includes(message))) continue
      text += `\ncaused by ${cause instanceof Error ? String(cause) : message}`
    }
    return text
  } catch {
    return 'a value that cannot be converted to text'
  }
}

/** The stack traces of an error and its causes. Empty for anything else. */
export function stackOf(reason: unknown): string {
  try {
    const errors = [reason, ...causesOf(reason)].filter((one) => one instanceof Error)
    return errors.map((error) => error.stack ?? String(error)).join('\ncaused by ')
  } catch {
    return ''
  }
}

/** Follows `cause`, and the `errors` of an AggregateError. Nearer causes come first. */
function causesOf(reason: unknown): unknown[] {
  // A Set's iterator also visits what is added meanwhile, and a cycle adds nothing.
  const found = new Set([reason])
  for (const one of found) {
    if (!(one instanceof Error)) continue
    const members: unknown[] = one instanceof AggregateError ? one.errors : []
    for (const cause of [one.cause, ...members]) {
      if (cause !== undefined && cause !== null && found.size <= MAX_CAUSES) found.add(cause)
    }
  }
  return [...found].slice(1)
}

function textOf(reason: unknown): string {
  if (typeof reason === 'string' || reason instanceof Error) return String(reason)
  return JSON.stringify(reason) ?? asError(reason).message
}
