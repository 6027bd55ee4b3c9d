// The values of the flags that change requests. Those of goreplay's flags work unchanged.

import { percentEncoded } from '../../fields/field.ts'

export class Substitution {
  /** As the user wrote it. */
  readonly text: string
  hasMatched = false
  readonly #pattern: RegExp
  readonly #replacement: string

  /**
   * @param rule `s#expression#replacement#`, or the two with `separator` between them
   * @throws {Error} if it is invalid
   */
  constructor(rule: string, separator: ':' | ',', text = rule) {
    const [, , ...sed] = /^s([/#|!@~])(.+?)(?<!\\)\1(.*)\1g?$/.exec(rule) ?? []
    // Neither `(?:` nor `{1,3}` ends the expression.
    const plain = separator === ':' ? /^(.+?)(?<!\\|\(\?):(.*)$/ : /^(.+?)(?<!\\|\{\d+),(.*)$/
    const [expression, replacement] = sed.length > 0 ? sed : (plain.exec(rule)?.slice(1) ?? [])
    if (expression === undefined || replacement === undefined)
      throw new Error(
        `must have the form expression${separator}replacement or s#expression#replacement#`,
      )
    this.text = text
    this.#pattern = new RegExp(expression.replaceAll('(?P<', '(?<'), 'g')
    this.#replacement = Buffer.from(replacement)
      .toString('latin1')
      .replace(/\$\{(\d)\}/g, '$$0$1')
      .replace(/\$\{(\w+)\}/g, '$$<$1>')
  }

  /** Returns undefined if the expression does not match. */
  apply(text: string): string | undefined {
    if (text.search(this.#pattern) === -1) return undefined
    this.hasMatched = true
    // `(.*)` would match once more, at the end.
    const isWhole = text.match(this.#pattern)![0] === text
    return text.replace(isWhole ? new RegExp(this.#pattern, '') : this.#pattern, this.#replacement)
  }
}

/** @throws {Error} if it is invalid */
export function parseHeaderRule(given: string): [name: string, rule: Substitution] {
  const [, name, rule] = /^\s*([\w-]+)\s*:\s*(.+)$/.exec(given) ?? []
  if (name === undefined) throw new Error("must have the form 'Name: expression,replacement'")
  return [name.toLowerCase(), new Substitution(rule!, ',', given)]
}

/** Returns both parts percent-encoded. Escapes that they have already are kept. @throws {Error} if it is invalid */
export function parseParameter(given: string): [name: string, value: string] {
  const [, ...parts] = /^([^=]+)=(.*)$/s.exec(given) ?? []
  if (parts.length === 0) throw new Error('must have the form name=value')
  return parts.map((part) => percentEncoded(part).replace(/%25(?=[\da-f]{2})/gi, '%')) as [
    string,
    string,
  ]
}

/** Checks the values of a flag with their parser. */
export function problemIn(
  parse: (given: string) => unknown,
): (list: readonly string[]) => string | undefined {
  return (list) => {
    try {
      for (const given of list) parse(given)
      return undefined
    } catch (error) {
      return (error as Error).message
    }
  }
}
