// A generator of random expression trees, and a minimal reference interpreter for them.

import * as fc from '@tsq/testing/fast-check'

import type { Order } from './orders.ts'

/** A number, a name, or a text in quotes. */
export type Tree = number | string | Branch

interface Branch {
  readonly operator: string
  readonly values: readonly Tree[]
}

export const BINARY: readonly string[] = '|| && < <= > >= == != + - * / % ^'.split(' ')
const LEVEL: Readonly<Record<string, number>> = {
  '?': 0,
  '||': 1,
  '&&': 2,
  '<': 3,
  '<=': 3,
  '>': 3,
  '>=': 3,
  '==': 3,
  '!=': 3,
  '+': 4,
  '-': 4,
  '*': 5,
  '/': 5,
  '%': 5,
  '^': 7,
}
const SIGNED = 6
const ATOM = 8

export const { tree } = fc.letrec<{ tree: Tree }>((tie) => {
  const branch = (operators: readonly string[], count: number): fc.Arbitrary<Tree> =>
    fc.record({
      operator: fc.constantFrom(...operators),
      values: fc.array(tie('tree'), { minLength: count, maxLength: count }),
    })
  return {
    tree: fc.oneof(
      { maxDepth: 5, withCrossShrink: true },
      fc.constantFrom<Tree>(
        0,
        1,
        2,
        3,
        0.5,
        10,
        'attempts',
        'latency',
        'body.json.n',
        { operator: '==', values: ['topic', '"a"'] },
        { operator: '!=', values: ['topic', 'client'] },
      ),
      branch([...BINARY, 'min', 'max'], 2),
      branch(['neg', '!', 'abs', 'floor'], 1),
      branch(['?'], 3),
    ),
  }
})

/** Writes no parentheses that aren't needed. */
export function write(node: Tree, minLevel = 0): string {
  if (typeof node !== 'object') return String(node)
  const { operator, values } = node
  const [first = 0, second = 0, third = 0] = values
  if (/^[a-z]+$/.test(operator) && operator !== 'neg') {
    return `${operator}(${values.map((one) => write(one)).join(', ')})`
  }
  const level = operator === 'neg' || operator === '!' ? SIGNED : LEVEL[operator]!
  const text = ((): string => {
    if (level === SIGNED) return `${operator === 'neg' ? '-' : '!'}${write(first, SIGNED)}`
    if (operator === '?') return `${write(first, 1)} ? ${write(second)} : ${write(third)}`
    if (operator === '^') return `${write(first, ATOM)} ^ ${write(second, SIGNED)}`
    // Comparisons cannot be chained.
    return `${write(first, level === 3 ? 4 : level)} ${operator} ${write(second, level + 1)}`
  })()
  return level < minLevel ? `(${text})` : text
}

function read(name: string, { attempts, latency, topic, client, body }: Order): unknown {
  if (name.startsWith('"')) return name.slice(1, -1)
  if (name === 'attempts') return attempts ?? Number.NaN
  if (name === 'latency') return latency ?? Number.NaN
  if (name === 'topic') return topic ?? ''
  if (name === 'client') return client ?? ''
  return (body as { readonly n?: number } | undefined)?.n ?? Number.NaN
}

function holds(value: number): boolean {
  return !Number.isNaN(value) && value !== 0
}

export function walk(node: Tree, order: Order): number {
  if (typeof node === 'number') return node
  // A string is only ever compared with another string.
  if (typeof node === 'string') return read(node, order) as number
  const { operator, values } = node
  const [a = 0, b = 0, c = 0] = values.map((one) => walk(one, order))
  switch (operator) {
    case '?':
      return holds(a) ? b : c
    case '||':
      return holds(a) || holds(b) ? 1 : 0
    case '&&':
      return holds(a) && holds(b) ? 1 : 0
    case '<':
      return a < b ? 1 : 0
    case '<=':
      return a <= b ? 1 : 0
    case '>':
      return a > b ? 1 : 0
    case '>=':
      return a >= b ? 1 : 0
    case '==':
      return a === b ? 1 : 0
    case '!=':
      return !Number.isNaN(a) && !Number.isNaN(b) && a !== b ? 1 : 0
    case '+':
      return a + b
    case '-':
      return a - b
    case '*':
      return a * b
    case '/':
      return a / b
    case '%': {
      const rest = a % b
      if (rest === 0 || Number.isNaN(rest)) return rest
      return rest > 0 === b > 0 ? rest : rest + b
    }
    case '^':
      return a ** b
    case 'neg':
      return -a
    case '!':
      return holds(a) ? 0 : 1
    case 'abs':
      return Math.abs(a)
    case 'floor':
      return Math.floor(a)
    case 'min':
      return Math.min(a, b)
    case 'max':
      return Math.max(a, b)
  }
  throw new Error(`unknown operator ${operator}`)
}
