// `JSON.stringify` writes `{}` for a Promise, a Map or an Error, and `null` for NaN, and so loses the content silently.

import { stringifyExactJson } from '../exact-json.ts'
import { asError } from '../unknown.ts'
import { kindOf, tagOf, warnOnce } from './warnings.ts'

const REMEDIES: Readonly<Record<string, string>> = {
  Promise: 'await it',
  Map: 'convert it with Object.fromEntries()',
  Set: 'convert it with Array.from()',
  Error: 'pass its message',
}

/**
 * Writes a value as JSON, with a bigint as an integer. Refuses a value of which a part would be lost.
 *
 * @param subject names the value in messages, such as `the data of a job`.
 * @param invalid makes the error to throw.
 * @param isLenient whether the loss of a field only gets a warning, as nsqjs's API needs.
 */
export function jsonText(
  subject: string,
  value: unknown,
  invalid: (text: string) => Error,
  isLenient = false,
): string {
  const refuse = (reason: string): never => {
    throw invalid(`${subject} cannot be written as JSON: ${reason}`)
  }
  let text: string | undefined
  try {
    text = stringifyExactJson(value)
  } catch (error) {
    refuse(asError(error).message)
  }
  if (text === undefined) return refuse(`its type is ${typeof value}`)
  if (text.includes('{}')) {
    const loss = lossIn(value, text)
    if (loss !== undefined && (text === '{}' || !isLenient)) refuse(loss)
    if (loss !== undefined) warnOnce(subject, `${subject} loses a field in JSON: ${loss}`)
  }
  // Only a text with `null` can have lost a number, so most values are not searched.
  const number = text.includes('null') ? nonFiniteIn(value, '') : undefined
  if (number !== undefined && !isLenient) refuse(number)
  if (number !== undefined) warnOnce(subject, `${subject} loses a number in JSON: ${number}`)
  if (value instanceof Uint8Array) {
    const advice = 'pass the value itself, not its bytes, or encode binary data as base64'
    if (!isLenient) refuse(`bytes would arrive as an object; ${advice}`)
    warnOnce(subject, `${subject} is written as JSON, so bytes arrive as an object; ${advice}`)
  }
  return text
}

/** Describes the first object within `value` that has become `{}` although it has content. */
function lossIn(value: unknown, text: string): string | undefined {
  if (text === '{}' && tagOf(value) === 'Object' && !isThenable(value)) return undefined
  const pending: [name: string, value: unknown][] = [['', value]]
  while (pending.length > 0) {
    const [name, one] = pending.pop()!
    if (typeof one !== 'object' || one === null || 'toJSON' in one) continue
    const tag = isThenable(one) ? 'Promise' : tagOf(one)
    if (tag === 'Object' || tag === 'Array') {
      for (const [key, field] of Object.entries(one))
        if (typeof field === 'object') pending.push([tag === 'Array' ? name : key, field])
    } else if (Object.keys(one).length === 0 && (one as { size?: number }).size !== 0) {
      const which = name === '' ? (one === value ? 'it' : 'an element') : JSON.stringify(name)
      return `${which} is ${kindOf(one)}, which becomes {}; ${REMEDIES[tag] ?? 'convert it to plain data'}`
    }
  }
  return undefined
}

/** Describes the first NaN or infinity within a value that `JSON.stringify` has accepted, and that is therefore not circular. */
function nonFiniteIn(given: unknown, name: string): string | undefined {
  const { toJSON } = (typeof given === 'object' ? (given ?? {}) : {}) as { toJSON?: unknown }
  const value: unknown = typeof toJSON === 'function' ? toJSON.call(given, name) : given
  if (typeof value === 'number') {
    if (Number.isFinite(value)) return undefined
    const which = name === '' ? 'a value' : JSON.stringify(name)
    return `${which} is ${value}, which becomes null; write null, or the number as a string`
  }
  if (typeof value !== 'object' || value === null) return undefined
  const isList = Array.isArray(value) || ArrayBuffer.isView(value)
  for (const key of Object.keys(value)) {
    const field = (value as Record<string, unknown>)[key]
    if (typeof field !== 'object' && (typeof field !== 'number' || Number.isFinite(field))) continue
    const found = nonFiniteIn(field, isList ? name : key)
    if (found !== undefined) return found
  }
  return undefined
}

function isThenable(value: unknown): boolean {
  return typeof (value as { then?: unknown }).then === 'function'
}
