// Parses Stream's aggregation formats, which compute the key that activities are grouped by:
//
//   template => { text | "{{" value "}}" | choice }
//   choice   => "{%" "if" test "%}" template { "{%" "elif" test "%}" template } [ "{%" "else" "%}" template ] "{%" "endif" "%}"
//   test     => and { "or" and }     and => unary { "and" unary }
//   unary    => "not" unary | value [ ( "==" | "!=" ) value ] | "(" test ")"
//   value    => text in quotes | number | name { "." name } [ ".strftime(" text in quotes ")" ]

import { strftime, unknownTimeCode } from '@tsq/daemon'
import { ExpressionError } from '@tsq/expression'

import type { Activity } from '../activity/activity.ts'
import { parseTime } from '../activity/time.ts'
import type { FeedId } from '../feed-id.ts'
import { type Scope, valueOf } from './variables.ts'

export interface Template {
  /** Renders the key of an activity in a feed. Missing fields are empty. */
  readonly render: (activity: Activity, feed: FeedId) => string
  /** The variables that it reads, each split at the dots. */
  readonly variables: readonly (readonly string[])[]
}

type Part = (scope: Scope) => string
type Value = (scope: Scope) => unknown
type Test = (scope: Scope) => boolean

/** `{{`, `{%`, or the literal text between tags. */
const OUTSIDE = /\{\{|\{%|(?:(?!\{\{|\{%)[^])+/y
const INSIDE =
  /\s*(?:(?<end>[%}]\})|(?<operator>==|!=|[().])|(?<quoted>"[^"]*"|'[^']*')|(?<number>-?\d+(?:\.\d+)?)|(?<name>[A-Za-z_]\w*))/y
const MAX_DEPTH = 32

interface Token {
  readonly kind: 'end' | 'operator' | 'quoted' | 'number' | 'name'
  readonly text: string
  readonly start: number
  readonly end: number
}

/** @throws {ExpressionError} with the position of the error */
export function parseTemplate(text: string): Template {
  return new Parser(text).parse()
}

class Parser {
  readonly #text: string
  readonly #variables: string[][] = []
  #at = 0
  #depth = 0

  constructor(text: string) {
    this.#text = text
  }

  parse(): Template {
    const { template, word } = this.#parts()
    if (word !== undefined) this.#fail(word, `${word.text} without a matching if`)
    return { render: (activity, feed) => template({ activity, feed }), variables: this.#variables }
  }

  /** Parses up to the end of the text, or to the next `{%` keyword other than `if`. */
  #parts(): { template: Part; word: Token | undefined } {
    const parts: Part[] = []
    const template: Part = (scope) => parts.map((part) => part(scope)).join('')
    while (this.#at < this.#text.length) {
      OUTSIDE.lastIndex = this.#at
      const [part = ''] = OUTSIDE.exec(this.#text) ?? []
      this.#at += part.length
      if (part === '{{') {
        const value = this.#value(this.#next())
        this.#expect('}}')
        parts.push((scope) => asText(value(scope)))
      } else if (part === '{%') {
        const word = this.#next()
        if (word.text !== 'if') return { template, word }
        parts.push(this.#conditional(word))
      } else {
        parts.push(() => part)
      }
    }
    return { template, word: undefined }
  }

  #conditional(start: Token): Part {
    if (++this.#depth > MAX_DEPTH) this.#fail(start, `more than ${MAX_DEPTH} nested ifs`)
    const cases: { test: Test; template: Part }[] = []
    let test: Test = this.#test()
    for (;;) {
      this.#expect('%}')
      const { template, word } = this.#parts()
      cases.push({ test, template })
      if (word?.text === 'endif') break
      if (word?.text === 'elif') test = this.#test()
      else if (word?.text === 'else') test = () => true
      else this.#fail(word ?? start, word === undefined ? 'this if has no endif' : 'expected endif')
    }
    this.#expect('%}')
    this.#depth--
    return (scope) => cases.find((one) => one.test(scope))?.template(scope) ?? ''
  }

  #test(): Test {
    const tests = [this.#and()]
    while (this.#accept('or')) tests.push(this.#and())
    return (scope) => tests.some((test) => test(scope))
  }

  #and(): Test {
    const tests = [this.#unary()]
    while (this.#accept('and')) tests.push(this.#unary())
    return (scope) => tests.every((test) => test(scope))
  }

  #unary(): Test {
    const token = this.#next()
    if (token.text === 'not') {
      const test = this.#unary()
      return (scope) => !test(scope)
    }
    if (token.text === '(') {
      if (++this.#depth > MAX_DEPTH) this.#fail(token, `more than ${MAX_DEPTH} levels`)
      const test = this.#test()
      this.#expect(')')
      this.#depth--
      return test
    }
    const left = this.#value(token)
    const operator = this.#accept('==') ? '==' : this.#accept('!=') ? '!=' : undefined
    if (operator === undefined) return (scope) => Boolean(left(scope))
    const right = this.#value(this.#next())
    const isWanted = operator === '=='
    return (scope) => (asText(left(scope)) === asText(right(scope))) === isWanted
  }

  #value(token: Token): Value {
    if (token.kind === 'quoted') return () => token.text.slice(1, -1)
    if (token.kind === 'number') return () => Number(token.text)
    if (token.kind !== 'name') this.#fail(token, 'expected a field or a quoted string')
    const path = [token.text]
    this.#variables.push(path)
    while (this.#accept('.')) {
      const name = this.#next()
      if (name.kind !== 'name') this.#fail(name, 'expected the name of a field')
      if (name.text === 'strftime' && this.#accept('(')) return this.#strftime(path)
      path.push(name.text)
    }
    return (scope) => valueOf(scope, path)
  }

  #strftime(path: readonly string[]): Value {
    const format = this.#next()
    if (format.kind !== 'quoted') this.#fail(format, 'expected a format such as "%Y-%m-%d"')
    const text = format.text.slice(1, -1)
    const unknown = unknownTimeCode(text)
    if (unknown !== undefined) this.#fail(format, `unknown time format code ${unknown}`)
    this.#expect(')')
    return (scope) => {
      const time = valueOf(scope, path)
      const micros = typeof time === 'string' ? parseTime(time) : undefined
      return micros === undefined ? '' : strftime(text, new Date(micros / 1_000), 'utc')
    }
  }

  #peek(): Token | undefined {
    INSIDE.lastIndex = this.#at
    const match = INSIDE.exec(this.#text)
    if (match === null) return undefined
    const [kind, text] = Object.entries(match.groups!).find((entry) => entry[1] !== undefined)!
    const end = INSIDE.lastIndex
    return { kind: kind as Token['kind'], text, start: end - text.length, end }
  }

  #next(): Token {
    const token = this.#peek()
    if (token === undefined) {
      const rest = this.#text.slice(this.#at)
      const start = this.#at + rest.length - rest.trimStart().length
      const reason = rest.trim() === '' ? 'unexpected end of template' : 'unexpected character'
      throw new ExpressionError(this.#text, { start, end: start + 1 }, reason)
    }
    this.#at = token.end
    return token
  }

  #accept(text: string): boolean {
    const token = this.#peek()
    if (token?.text !== text) return false
    this.#at = token.end
    return true
  }

  #expect(text: string): void {
    const token = this.#next()
    if (token.text !== text) this.#fail(token, `expected ${text}`)
  }

  #fail(token: Token, reason: string): never {
    throw new ExpressionError(this.#text, token, reason)
  }
}

function asText(value: unknown): string {
  if (value === undefined || value === null) return ''
  return typeof value === 'string' ? value : JSON.stringify(value)
}
