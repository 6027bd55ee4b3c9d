import { arithmetic, type Language, type Name, valueAt } from '../src/index.ts'

/** What the tests evaluate expressions for. */
export interface Order {
  readonly topic?: string
  readonly client?: string
  readonly attempts?: number
  readonly latency?: number
  readonly body?: unknown
}

const names = new Map<string, Name<Order>>([
  ['topic', { type: 'text', read: ({ topic }) => topic ?? '' }],
  ['client', { type: 'text', read: ({ client }) => client ?? '' }],
  ['attempts', { type: 'number', read: ({ attempts }) => attempts ?? Number.NaN }],
  ['latency', { type: 'number', read: ({ latency }) => latency ?? Number.NaN }],
])

/** A language with text operators, in which the matcher knows only `^` and letters. */
export const orders: Language<Order> = {
  names,
  paths: new Map([
    ['body.json', (path) => ({ type: 'any', read: ({ body }) => valueAt(body, path) })],
  ]),
  functions: arithmetic,
  matcher: (pattern) => {
    if (!/^\^?\w+$/.test(pattern)) throw new Error(`the pattern ${pattern} is wrong`)
    return pattern.startsWith('^')
      ? (text) => text.startsWith(pattern.slice(1))
      : (text) => text.includes(pattern)
  },
}
