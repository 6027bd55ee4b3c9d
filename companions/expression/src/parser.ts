// expr  = cond
// cond  = or [ "?" cond ":" cond ]
// or    = and { "||" and }            and   = cmp { "&&" cmp }
// cmp   = sum [ ("<"|"<="|">"|">="|"=="|"!=") sum | "in" "(" expr { "," expr } ")" | ("contains"|"~") text ]
// sum   = prod { ("+"|"-") prod }     prod  = unary { ("*"|"/"|"%") unary }
// unary = ("-"|"!") unary | power     power = atom [ "^" unary ]
// atom  = number | text | name [ "(" [ expr { "," expr } ] ")" ] | "(" expr ")"

import { ExpressionError, type Span } from './expression-error.ts'
import { type Token, tokensOf } from './tokens.ts'

export type BinaryOperator = '||' | '&&' | Comparison | '+' | '-' | '*' | '/' | '%' | '^'
export type Comparison = '<' | '<=' | '>' | '>=' | '==' | '!='

export type Node = Span &
  (
    | { readonly kind: 'number'; readonly value: number }
    | { readonly kind: 'text'; readonly value: string }
    | { readonly kind: 'name'; readonly name: string }
    | { readonly kind: 'call'; readonly name: string; readonly values: readonly Node[] }
    | { readonly kind: 'unary'; readonly operator: '-' | '!'; readonly value: Node }
    | {
        readonly kind: 'binary'
        readonly operator: BinaryOperator
        readonly left: Node
        readonly right: Node
      }
    | { readonly kind: 'choice'; readonly condition: Node; readonly yes: Node; readonly no: Node }
    | { readonly kind: 'in'; readonly value: Node; readonly list: readonly Node[] }
    | {
        readonly kind: 'search'
        readonly operator: 'contains' | '~'
        readonly value: Node
        readonly wanted: string
        /** The span of the string literal. */
        readonly wantedAt: Span
      }
  )

export interface Limits {
  readonly characters: number
  readonly nodes: number
  /** The nesting of parentheses, calls, unary operators and conditionals. */
  readonly depth: number
}

/** Binary operators, from lowest to highest precedence. All are left-associative. */
const LEVELS: readonly (readonly BinaryOperator[])[] = [
  ['||'],
  ['&&'],
  ['<', '<=', '>', '>=', '==', '!='],
  ['+', '-'],
  ['*', '/', '%'],
]
const COMPARISONS = 2
const WORDS: ReadonlyMap<string, string> = new Map([
  ['and', '&&'],
  ['or', '||'],
  ['is', '=='],
  ['matches', '~'],
])

/** @throws {ExpressionError} */
export function parse(text: string, limits: Limits, hasTextOperators: boolean): Node {
  if (text.length > limits.characters) {
    const span = { start: limits.characters, end: limits.characters + 1 }
    throw new ExpressionError(
      text,
      span,
      `the expression has ${text.length} characters, more than ${limits.characters}`,
    )
  }
  return new Parser(text, limits, hasTextOperators).parse()
}

class Parser {
  readonly #text: string
  readonly #tokens: readonly Token[]
  readonly #limits: Limits
  readonly #hasTextOperators: boolean
  #at = 0
  #nodes = 0
  #depth = 0

  constructor(text: string, limits: Limits, hasTextOperators: boolean) {
    this.#text = text
    this.#tokens = tokensOf(text)
    this.#limits = limits
    this.#hasTextOperators = hasTextOperators
  }

  parse(): Node {
    const node = this.#expression()
    if (this.#next.kind === 'end') return node
    return this.#failOnTrailing(node)
  }

  get #next(): Token {
    return this.#tokens[this.#at]!
  }

  #isSign(value: string): boolean {
    return this.#next.kind === 'sign' && this.#next.value === value
  }

  /** Consumes the next token if it is this symbol. */
  #skip(value: string): boolean {
    if (!this.#isSign(value)) return false
    this.#at += 1
    return true
  }

  #expect(value: string, opening: Span): Token {
    const token = this.#next
    if (this.#skip(value)) return token
    if (token.kind === 'end') this.#fail(opening, `missing ${value}`)
    return this.#fail(token, `expected ${value} instead of ${shown(token)}`)
  }

  #fail(span: Span, reason: string, hint?: string): never {
    throw new ExpressionError(this.#text, span, reason, hint)
  }

  /** Reports the token that follows a complete expression. */
  #failOnTrailing(before: Node): never {
    const token = this.#next
    const value = String(token.value)
    if (token.kind === 'sign') {
      const isChain = (LEVELS[COMPARISONS] as readonly string[]).includes(value)
      const hint = isChain ? 'write a < b && b < c for a < b < c' : undefined
      this.#fail(token, `unexpected ${value}`, hint)
    }
    const operator = token.kind === 'name' ? WORDS.get(value.toLowerCase()) : undefined
    if (operator !== undefined)
      this.#fail(token, `unknown operator ${value}`, `did you mean ${operator}?`)
    const isTextOperator = value === 'in' || value === 'contains'
    if (isTextOperator) this.#fail(token, `operator ${value} is not available here`)
    const first = this.#text.slice(before.start, before.end)
    const hint = first.length < 30 ? `is an operator missing between ${first} and this?` : undefined
    return this.#fail(token, `unexpected ${shown(token)}`, hint)
  }

  #counted<T extends Node>(node: T): T {
    this.#nodes += 1
    if (this.#nodes > this.#limits.nodes) {
      this.#fail(node, `the expression has more than ${this.#limits.nodes} parts`)
    }
    return node
  }

  /** Runs a nested parse, and enforces the depth limit. */
  #nested<T>(read: () => T): T {
    this.#depth += 1
    if (this.#depth > this.#limits.depth) {
      this.#fail(this.#next, `the expression is nested deeper than ${this.#limits.depth} levels`)
    }
    const result = read()
    this.#depth -= 1
    return result
  }

  #expression(): Node {
    return this.#nested(() => this.#choice())
  }

  #choice(): Node {
    const condition = this.#level(0)
    const sign = this.#next
    if (!this.#skip('?')) return condition
    const yes = this.#expression()
    this.#expect(':', sign)
    const no = this.#expression()
    return this.#counted({
      kind: 'choice',
      condition,
      yes,
      no,
      start: condition.start,
      end: no.end,
    })
  }

  #level(level: number): Node {
    const operators = LEVELS[level]
    if (operators === undefined) return this.#unary()
    let left = this.#level(level + 1)
    if (level === COMPARISONS && this.#hasTextOperators) left = this.#textOperator(left)
    for (;;) {
      const { kind, value } = this.#next
      const operator = operators.find((one) => kind === 'sign' && one === value)
      if (operator === undefined) return left
      this.#at += 1
      const right = this.#level(level + 1)
      left = this.#counted({
        kind: 'binary',
        operator,
        left,
        right,
        start: left.start,
        end: right.end,
      })
      if (level === COMPARISONS) return left
    }
  }

  #textOperator(value: Node): Node {
    const token = this.#next
    if (token.kind === 'name' && token.value === 'in') {
      this.#at += 1
      const opening = this.#next
      if (!this.#skip('(')) {
        this.#fail(opening, 'in must be followed by a list', 'such as cmd in ("FIN", "REQ")')
      }
      const list = this.#list(opening)
      if (list.length === 0) this.#fail(opening, 'the list is empty')
      return this.#counted({ kind: 'in', value, list, start: value.start, end: this.#endOfLast })
    }
    const isContains = token.kind === 'name' && token.value === 'contains'
    if (!isContains && !this.#isSign('~')) return value
    this.#at += 1
    const wanted = this.#next
    const operator = isContains ? 'contains' : '~'
    if (wanted.kind !== 'text') {
      return this.#fail(
        wanted,
        `${operator} must be followed by a quoted string, not ${shown(wanted)}`,
      )
    }
    this.#at += 1
    const { start, end } = wanted
    return this.#counted({
      kind: 'search',
      operator,
      value,
      wanted: wanted.value,
      wantedAt: { start, end },
      start: value.start,
      end,
    })
  }

  get #endOfLast(): number {
    return this.#tokens[this.#at - 1]!.end
  }

  /** Parses a comma-separated list, up to and including the closing parenthesis. */
  #list(opening: Span): Node[] {
    const list: Node[] = []
    if (this.#skip(')')) return list
    do list.push(this.#expression())
    while (this.#skip(','))
    this.#expect(')', opening)
    return list
  }

  #unary(): Node {
    const { start } = this.#next
    const operator = this.#isSign('-') ? '-' : this.#isSign('!') ? '!' : undefined
    if (operator === undefined) return this.#power()
    this.#at += 1
    const value = this.#nested(() => this.#unary())
    return this.#counted({ kind: 'unary', operator, value, start, end: value.end })
  }

  #power(): Node {
    const left = this.#atom()
    if (!this.#skip('^')) return left
    const right = this.#nested(() => this.#unary())
    const { start } = left
    return this.#counted({ kind: 'binary', operator: '^', left, right, start, end: right.end })
  }

  #atom(): Node {
    const token = this.#next
    const { start, end } = token
    if (token.kind === 'end') {
      const last = this.#tokens[this.#at - 1]
      if (last === undefined) this.#fail(token, 'the expression is empty')
      this.#fail(last, `expected a value after ${shown(last)}`)
    }
    this.#at += 1
    if (token.kind === 'number')
      return this.#counted({ kind: 'number', value: token.value, start, end })
    if (token.kind === 'text')
      return this.#counted({ kind: 'text', value: token.value, start, end })
    if (token.kind === 'name') {
      const opening = this.#next
      if (!this.#skip('(')) return this.#counted({ kind: 'name', name: token.value, start, end })
      const values = this.#list(opening)
      return this.#counted({ kind: 'call', name: token.value, values, start, end: this.#endOfLast })
    }
    if (token.value !== '(') return this.#fail(token, `unexpected ${token.value}`)
    const inner = this.#expression()
    this.#expect(')', token)
    // The span includes the parentheses, so that errors underline them too.
    return { ...inner, start, end: this.#endOfLast }
  }
}

function shown(token: Token): string {
  if (token.kind === 'end') return 'the end'
  return token.kind === 'text' ? 'this text' : String(token.value)
}
