// Resolves names, checks types and folds constants, so that evaluation cannot fail.

import { ExpressionError, type Span } from './expression-error.ts'
import type { FunctionDefinition, Language, Name } from './language.ts'
import { didYouMean } from './nearest.ts'
import { OPERATIONS, type Operator } from './operators.ts'
import { type BinaryOperator, type Limits, type Node, parse } from './parser.ts'
import { type Form, isTime, type Term } from './term.ts'

export interface Checked<Context> {
  readonly text: string
  readonly term: Term<Context>
  /** The names that it reads. Callers need not provide any others. */
  readonly names: ReadonlySet<string>
}

const LIMITS: Limits = { characters: 4_096, nodes: 256, depth: 32 }

/** @throws {ExpressionError} with the line and column of the first error */
export function check<Context>(text: string, language: Language<Context>): Checked<Context> {
  const limits = { ...LIMITS, ...language.limits }
  const tree = parse(text, limits, language.matcher !== undefined)
  const checker = new Checker(text, language)
  return { text, term: checker.number(tree), names: checker.names }
}

class Checker<Context> {
  readonly names = new Set<string>()
  readonly #text: string
  readonly #language: Language<Context>

  constructor(text: string, language: Language<Context>) {
    this.#text = text
    this.#language = language
  }

  number(node: Node): Term<Context> {
    const { start, end } = node
    switch (node.kind) {
      case 'number':
        return { kind: 'constant', constant: node.value, start, end }
      case 'text':
        return this.#fail(node, 'a string cannot be used as a number')
      case 'name':
        return this.#numberNamed(node, node.name, 'number')
      case 'call':
        return this.#call(node, node.name, node.values)
      case 'unary':
        return operation(node, node.operator === '-' ? 'minus' : '!', [this.number(node.value)])
      case 'binary':
        return this.#binary(node, node.operator, node.left, node.right)
      case 'choice': {
        const { condition, yes, no } = node
        return operation(node, '?:', [this.number(condition), this.number(yes), this.number(no)])
      }
      case 'in':
        return this.#in(node, [node.value, ...node.list])
      case 'search':
        break
    }
    const values = [this.#textOf(node.value)]
    return { kind: 'search', values, matches: this.#matcher(node), start, end }
  }

  #textOf(node: Node): Term<Context> {
    const { start, end } = node
    if (node.kind === 'text') return { kind: 'constant', constant: node.value, start, end }
    if (node.kind === 'name') {
      const name = this.#find(node, node.name)
      if (name.type !== 'number') {
        return { kind: 'name', text: node.name, name, form: 'text', start, end }
      }
    }
    const shown = this.#text.slice(start, end)
    const hint = node.kind === 'number' ? `write "${shown}" for a string` : undefined
    return this.#fail(node, `${shown} is a number, but a string is expected`, hint)
  }

  #fail(span: Span, reason: string, hint?: string): never {
    throw new ExpressionError(this.#text, span, reason, hint)
  }

  #find(span: Span, text: string): Name<Context> {
    const { names, paths, functions } = this.#language
    const name = names.get(text) ?? this.#findPath(text)
    if (name !== undefined) {
      this.names.add(text)
      return name
    }
    if (functions.has(text.toLowerCase())) {
      this.#fail(span, `${text} is a function`, `write ${text}(…)`)
    }
    const known = [...names.keys(), ...(paths?.keys() ?? [])].filter((one) => !one.startsWith('#'))
    return this.#fail(span, `unknown name ${text}`, didYouMean(text, known))
  }

  /** The longest prefix in `paths` wins. */
  #findPath(text: string): Name<Context> | undefined {
    const { paths } = this.#language
    if (paths === undefined) return undefined
    const keys = text.split('.')
    for (let length = keys.length - 1; length >= 0; length--) {
      const make = paths.get(keys.slice(0, length).join('.'))
      if (make !== undefined) return make(keys.slice(length))
    }
    return undefined
  }

  #numberNamed(span: Span, text: string, form: Form): Term<Context> {
    const name = this.#find(span, text)
    if (name.type === 'text') {
      this.#fail(
        span,
        `${text} is a string, but a number is expected`,
        `compare it, as in ${text} == "…"`,
      )
    }
    return { kind: 'name', text, name, form, start: span.start, end: span.end }
  }

  #binary(span: Span, operator: BinaryOperator, left: Node, right: Node): Term<Context> {
    const isEquality = operator === '==' || operator === '!='
    const digits = isEquality ? this.#asDigits([left, right]) : undefined
    if (isEquality && digits !== undefined) {
      return { kind: 'texts', operator, values: digits, start: span.start, end: span.end }
    }
    if (isEquality && (this.#isText(left) || this.#isText(right))) {
      const values = [this.#textOf(left), this.#textOf(right)]
      return { kind: 'texts', operator, values, start: span.start, end: span.end }
    }
    return operation(span, operator, [this.number(left), this.number(right)])
  }

  /**
   * Neighbouring 64-bit ids round to the same double, so a JSON field is compared with such an integer by its digits.
   * Returns undefined for any other comparison.
   */
  #asDigits(nodes: readonly Node[]): Term<Context>[] | undefined {
    if (this.#language.hasExactIntegers !== true) return undefined
    const source = ({ start, end }: Span): string => this.#text.slice(start, end)
    const integers = nodes.filter((node) => /^-?\d+$/.test(source(node)))
    if (integers.every((node) => Number.isSafeInteger(Number(source(node))))) return undefined
    const fields = nodes.filter(
      (node) => node.kind === 'name' && this.#find(node, node.name).type === 'any',
    )
    if (fields.length + integers.length < nodes.length) return undefined
    return nodes.map((node) =>
      fields.includes(node)
        ? this.#textOf(node)
        : { kind: 'constant', constant: source(node), start: node.start, end: node.end },
    )
  }

  #isText(node: Node): boolean {
    return (
      node.kind === 'text' || (node.kind === 'name' && this.#find(node, node.name).type === 'text')
    )
  }

  #in({ start, end }: Span, nodes: readonly Node[]): Term<Context> {
    const areTexts = nodes.some((one) => this.#isText(one))
    const values =
      this.#asDigits(nodes) ?? nodes.map((one) => (areTexts ? this.#textOf(one) : this.number(one)))
    return { kind: 'in', values, start, end }
  }

  #matcher(node: Node & { readonly kind: 'search' }): (text: string) => boolean {
    const { wanted } = node
    if (node.operator === 'contains') return (text) => text.includes(wanted)
    try {
      return this.#language.matcher!(wanted)
    } catch (error) {
      return this.#fail(node.wantedAt, error instanceof Error ? error.message : String(error))
    }
  }

  #call(span: Span, written: string, values: readonly Node[]): Term<Context> {
    const { functions, names } = this.#language
    const name = written.toLowerCase()
    const definition = functions.get(name)
    if (definition === undefined) {
      const hint = names.has(written)
        ? `${written} is a name; write it without parentheses`
        : didYouMean(name, functions.keys())
      const at = { start: span.start, end: span.start + written.length }
      return this.#fail(at, `unknown function ${written}`, hint)
    }
    const { takes, required = takes.length } = definition
    if (values.length < required || values.length > takes.length) {
      const count = required === takes.length ? String(required) : `${required} to ${takes.length}`
      const noun = takes.length === 1 ? 'value' : 'values'
      this.#fail(span, `${name} takes ${count} ${noun}, not ${values.length}`)
    }
    const given = values.map((value, index) => this.#argument(value, takes[index]!))
    return this.#applied(span, name, definition, given)
  }

  #argument(node: Node, type: Form): Term<Context> {
    if (type === 'text') {
      if (node.kind === 'text') return this.#textOf(node)
      return this.#fail(node, 'expected a quoted string')
    }
    return node.kind === 'name' ? this.#numberNamed(node, node.name, type) : this.number(node)
  }

  #applied(
    span: Span,
    name: string,
    definition: FunctionDefinition,
    given: readonly Term<Context>[],
  ): Term<Context> {
    const { start, end } = span
    const refusal = definition.refuse?.(
      given.map((one) => ({ ...constantOf(one.constant), isTime: isTime(one) })),
    )
    if (refusal !== undefined) this.#fail(span, refusal.reason, refusal.hint)
    const known = (constant: number): Term<Context> => ({ kind: 'constant', constant, start, end })
    const read = (definition.reads ?? []).map((one) =>
      typeof one === 'number' ? known(one) : this.#numberNamed(span, one, 'number'),
    )
    const values = [...read, ...(definition.isPlaced ? [known(start)] : []), ...given]
    const constants = values.map(({ constant }) => constant)
    const term = { kind: 'call', name, definition, values, start, end } as const
    if (constants.includes(undefined)) return term
    const value = (definition.run as (...values: unknown[]) => number)(...constants)
    if (Number.isNaN(value) && !constants.some(Number.isNaN)) {
      const written = given.map((one) => one.constant).join(', ')
      this.#fail(span, `${name}(${written}) has no value`)
    }
    return { ...term, constant: value }
  }
}

function constantOf(constant: number | string | undefined): { constant?: number | string } {
  return constant === undefined ? {} : { constant }
}

function operation<Context>(
  { start, end }: Span,
  operator: Operator,
  values: readonly Term<Context>[],
): Term<Context> {
  const term = { kind: 'operation', operator, values, start, end } as const
  // A constant condition selects one branch.
  const [first, second, third] = values.map(({ constant }) => constant as number | undefined)
  if (operator === '?:' && first !== undefined) {
    return { ...term, ...constantOf(OPERATIONS['!'].run(first, 0, 0) === 1 ? third : second) }
  }
  if (values.some(({ constant }) => constant === undefined)) return term
  return { ...term, constant: OPERATIONS[operator].run(first!, second ?? 0, third ?? 0) }
}
