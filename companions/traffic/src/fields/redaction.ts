// `--redact`: which fields the user wants masked, and which of the paths have missed.

import { isJsonObject } from '@tsq/daemon/json'

import { covers, nameOf, parseRules, type PathRule, pathText, type Step } from './paths.ts'

export const MASK = '***'
/** Replayed in place of a credential that the recorded server refused. */
export const REFUSED = 'Refused-When-Recorded-401'

interface Rule {
  readonly text: string
  /** As a path of `--ignore`, and as keys between dots, which may contain any other character. */
  readonly readings: readonly PathRule[]
  /** The key that it ends with. */
  readonly name: unknown
  isUsed: boolean
  /** A field of that name which it does not cover. */
  missed: string | undefined
}

export class Redaction {
  readonly #rules: readonly Rule[]

  constructor(given: readonly string[]) {
    this.#rules = given.flatMap((list) => {
      const texts = parseRules(list)?.map(({ text }) => text) ?? list.split(',')
      // A text with commas may also be the name of one field.
      const whole = { text: list, route: undefined, pattern: list.split('.') }
      return texts.flatMap((spaced) => {
        const text = spaced.trim()
        const keys = { text, route: undefined, pattern: text.split('.') }
        const readings = [...(parseRules(text) ?? []), keys, whole]
        const name = readings[0]!.pattern.at(-1)
        return text === '' ? [] : [{ text, readings, name, isUsed: false, missed: undefined }]
      })
    })
  }

  get isEmpty(): boolean {
    return this.#rules.length === 0
  }

  /** One sentence for each path that may not have done what the user meant. */
  get warnings(): string[] {
    return this.#rules.flatMap(({ text, name, isUsed, missed }) => {
      if (missed === undefined) return isUsed ? [] : [`--redact=${text} matched no field`]
      const what = isUsed ? 'leaves' : 'matched no field, and leaves'
      return [
        `--redact=${text} ${what} ${missed} unmasked; '**.${String(name)}' masks it at any depth`,
      ]
    })
  }

  /** Whether to mask this field of a JSON value. */
  covers(path: readonly Step[], route = ''): boolean {
    let isCovered = false
    for (const rule of this.#rules) {
      const isMatch = rule.readings.some(
        (one) => (one.route ?? route) === route && covers(one.pattern, path, true),
      )
      rule.isUsed ||= isMatch
      isCovered ||= isMatch
    }
    if (isCovered) return true
    for (const rule of this.#rules) {
      const { pattern, route: only } = rule.readings[0]!
      if (pattern.length === 1 && only === undefined && rule.name === path.at(-1))
        rule.missed ??= pathText(path, false).slice(0, 200)
    }
    return false
  }

  /** Whether to mask this field of a form or a query. `password` also names `user[password]`. */
  coversParameter(name: string, path: readonly Step[], route: string): boolean {
    let isNamed = false
    for (const rule of this.#rules) {
      if (rule.text !== name && rule.text !== nameOf(path)) continue
      isNamed = rule.isUsed = true
    }
    return isNamed || this.covers(path, route)
  }

  /** Masks a parsed JSON value in place, and returns it. */
  mask(value: unknown, path: Step[] = []): unknown {
    if (this.covers(path)) return MASK
    if (!Array.isArray(value) && !isJsonObject(value)) return value
    const fields = value as Record<Step, unknown>
    for (const step of Array.isArray(value) ? value.keys() : Object.keys(value)) {
      path.push(step)
      fields[step] = this.mask(fields[step], path)
      path.pop()
    }
    return value
  }
}
