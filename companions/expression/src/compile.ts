// Turns an expression into closures. No code is generated.

import { check } from './check.ts'
import { isTrue } from './functions.ts'
import { toMoment, toNumber, toText } from './json-value.ts'
import type { Language } from './language.ts'
import { OPERATIONS, type Operator } from './operators.ts'
import { requiredTexts } from './required.ts'
import { isText, type Term } from './term.ts'

export interface Expression<Context> {
  readonly text: string
  /** The names that it reads. Callers need not provide any others. */
  readonly names: ReadonlySet<string>
  /** For each name that must be one of some strings for the expression to hold, those strings. */
  readonly requires: ReadonlyMap<string, readonly string[]>
  /** False is 0 and true is 1. NaN where a value is missing. */
  readonly evaluate: (context: Context) => number
  /** Whether it holds: the value is neither 0 nor NaN. */
  readonly holds: (context: Context) => boolean
}

/** @throws {ExpressionError} with the line and column of the first error */
export function compile<Context>(text: string, language: Language<Context>): Expression<Context> {
  const { term, names } = check(text, language)
  const evaluate = numberOf(term)
  const requires = requiredTexts(term)
  return { text, names, requires, evaluate, holds: (context) => isTrue(evaluate(context)) }
}

type Run<Context, Value> = (context: Context) => Value

/** Returns the evaluator of a numeric term. */
export function numberOf<Context>(term: Term<Context>): Run<Context, number> {
  if (term.constant !== undefined) {
    const constant = term.constant as number
    return () => constant
  }
  switch (term.kind) {
    case 'name':
      return numberNamed(term)
    case 'operation':
      return operation(term.operator, term.values.map(numberOf))
    case 'texts': {
      const [one, other] = term.values.map(textOf) as [Run<Context, string>, Run<Context, string>]
      const wanted = term.operator === '=='
      return (at) => Number((one(at) === other(at)) === wanted)
    }
    case 'call': {
      const run = term.definition.run as (...values: (number | string)[]) => number
      const values = term.values.map((one) => (isText(one) ? textOf(one) : numberOf(one)))
      return (at) => run(...values.map((value) => value(at)))
    }
    case 'in':
      return isIn(term.values)
    case 'search': {
      const { matches } = term
      const text = textOf(term.values[0]!)
      return (at) => Number(matches(text(at)))
    }
    case 'constant':
  }
  throw new TypeError('a constant has a value')
}

/** Returns the evaluator of a string term. */
export function textOf<Context>(term: Term<Context>): Run<Context, string> {
  if (term.kind !== 'name') {
    const constant = String(term.constant)
    return () => constant
  }
  const { name } = term
  if (name.type === 'text') return name.read
  const { read } = name
  const otherwise = name.type === 'any' ? toText(name.otherwise) : ''
  return (at) => toText(read(at)) || otherwise
}

function numberNamed<Context>({
  name,
  form,
}: Term<Context> & { readonly kind: 'name' }): Run<Context, number> {
  if (name.type === 'number') return name.read
  if (name.type === 'text') throw new TypeError('a string is not a number')
  const { read, otherwise } = name
  const convert = form === 'moment' ? toMoment : toNumber
  if (otherwise === undefined) return (at) => convert(read(at))
  const instead = convert(otherwise)
  return (at) => {
    const value = convert(read(at))
    return Number.isNaN(value) ? instead : value
  }
}

function operation<Context>(
  operator: Operator,
  values: readonly Run<Context, number>[],
): Run<Context, number> {
  const [first, second = first, third = first] = values as [Run<Context, number>]
  // These operators short-circuit.
  if (operator === '&&') return (at) => Number(isTrue(first(at)) && isTrue(second(at)))
  if (operator === '||') return (at) => Number(isTrue(first(at)) || isTrue(second(at)))
  if (operator === '?:') return (at) => (isTrue(first(at)) ? second(at) : third(at))
  const { run } = OPERATIONS[operator]
  if (values.length === 1) return (at) => run(first(at), 0, 0)
  return (at) => run(first(at), second(at), 0)
}

function isIn<Context>([value, ...list]: readonly Term<Context>[]): Run<Context, number> {
  if (!isText(value!)) {
    const run = numberOf(value!)
    const numbers = list.map(numberOf)
    return (at) => {
      const number = run(at)
      return Number(numbers.some((one) => one(at) === number))
    }
  }
  const run = textOf(value!)
  const known = list.map(({ constant }) => constant)
  if (!known.includes(undefined)) {
    const set: ReadonlySet<unknown> = new Set(known)
    return (at) => Number(set.has(run(at)))
  }
  const texts = list.map(textOf)
  return (at) => {
    const text = run(at)
    return Number(texts.some((one) => one(at) === text))
  }
}
