// Replaces values in the text of JSON. Writing the parsed value anew would also change the others: `1.0` would become an
// integer, and JSON inside a string would no longer equal what its server sends.

import { isLosslessNumber } from '@tsq/daemon/json'

import type { Step } from './paths.ts'

const SEPARATORS = /[\s,:]*/y
const LITERAL = /[^\s,\]}]+/y

/** Stands in a parsed value where the text is to change. */
export class Replacement {
  readonly json: string

  /** A number or a boolean keeps its type, if the new value can be read as one. */
  constructor(old: unknown, value: string) {
    const keepsType =
      typeof old === 'number' || isLosslessNumber(old)
        ? /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(value)
        : typeof old === 'boolean' && /^(?:true|false)$/.test(value)
    this.json = keepsType ? value : JSON.stringify(value)
  }
}

/**
 * @param json must be valid, and repeat no key
 * @param edited its parsed value, with replacements
 */
export function withReplacements(json: string, edited: unknown): string {
  let [result, copied, at] = ['', 0, 0]
  const skip = (pattern: RegExp): void => {
    pattern.lastIndex = at
    at += pattern.exec(json)![0].length
  }
  const readString = (): string => {
    const from = at
    for (at += 1; json[at] !== '"'; at++) if (json[at] === '\\') at++
    return json.slice(from, ++at)
  }
  const readValue = (value: unknown): void => {
    skip(SEPARATORS)
    const from = at
    if (json[at] === '"') readString()
    else if (json[at] !== '{' && json[at] !== '[') skip(LITERAL)
    else {
      at += 1
      skip(SEPARATORS)
      for (let index = 0; json[at] !== '}' && json[at] !== ']'; index++) {
        const step = json[from] === '[' ? index : (JSON.parse(readString()) as string)
        readValue((value as Record<Step, unknown> | undefined)?.[step])
        skip(SEPARATORS)
      }
      at += 1
    }
    if (!(value instanceof Replacement)) return
    result += json.slice(copied, from) + value.json
    copied = at
  }
  readValue(edited)
  return result + json.slice(copied)
}
