// `JSON.stringify` writes `{}` for a Promise, a Map or an Error, and so loses the content silently.

import { asError } from '../unknown.ts'
import { kindOf, tagOf, warnOnce } from './warnings.ts'

const REMEDIES: Readonly<Record<string, string>> = {
  Promise: 'await it',
  Map: 'convert it with Object.fromEntries()',
  Set: 'convert it with Array.from()',
  Error: 'pass its message',
}

/**
 * Writes a value as JSON. A value whose whole content would be lost is refused. The loss of one
 * field only gets a warning, because the program may not need that field.
 *
 * @param subject names the value in messages, such as `the data of a job`.
 * @param invalid makes the error to throw.
 */
export function jsonText(
  subject: string,
  value: unknown,
  invalid: (text: string) => Error,
): string {
  const refuse = (reason: string): never => {
    throw invalid(`${subject} cannot be written as JSON: ${reason}`)
  }
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (error) {
    refuse(asError(error).message)
  }
  if (text === undefined) return refuse(`its type is ${typeof value}`)
  if (text.includes('{}')) {
    const loss = lossIn(value, text)
    if (loss !== undefined && text === '{}') refuse(loss)
    if (loss !== undefined) warnOnce(subject, `${subject} loses a field in JSON: ${loss}`)
  }
  if (value instanceof Uint8Array) {
    const advice = 'pass the value itself, not its bytes, or encode binary data as base64'
    warnOnce(subject, `${subject} is written as JSON, so bytes arrive as an object; ${advice}`)
  }
  return text
}

/** The most objects that are searched, which bounds the time that a large value takes. */
const MAX_VISITS = 1_000

/** Describes the first object within `value` that has become `{}` although it has content. */
function lossIn(value: unknown, text: string): string | undefined {
  if (text === '{}' && tagOf(value) === 'Object' && !isThenable(value)) return undefined
  const pending: [name: string, value: unknown][] = [['', value]]
  for (let visits = 0; visits < MAX_VISITS && pending.length > 0; visits++) {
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

function isThenable(value: unknown): boolean {
  return typeof (value as { then?: unknown }).then === 'function'
}
