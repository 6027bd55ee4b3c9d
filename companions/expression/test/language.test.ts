import assert from 'node:assert/strict'
import { test } from 'node:test'

import { arithmetic, compile, valueAt } from '../src/index.ts'
import { inColumns } from './in-columns.ts'
import { type Order, orders } from './orders.ts'

function distance(from: number, to: number, unit = 'km'): number {
  return Math.abs(from - to) * (unit === 'm' ? 1_000 : 1)
}

function valuesOf(expected: Readonly<Record<string, number>>, order: Order = {}): void {
  const found = Object.keys(expected).map((text) => [text, compile(text, orders).evaluate(order)])
  assert.deepEqual(Object.fromEntries(found), expected)
  const { matcher: _matcher, ...scores } = orders
  for (const [text, value] of Object.entries(expected)) {
    if (/ (?:in|contains|~) /.test(text)) continue
    assert.deepEqual(inColumns(text, scores, [order, order]), [value, value], text)
  }
}

test('operator precedence and associativity', () => {
  valuesOf({
    '1 + 2 * 3': 7,
    '(1 + 2) * 3': 9,
    '10 - 4 - 3': 3,
    '12 / 4 / 3': 1,
    '-2^2': -4,
    '2^-1': 0.5,
    '2^3^2': 512,
    '!0 + 1': 2,
    '!!5': 1,
    '- - 3': 3,
    '1 + 1 == 2 && 3 > 2': 1,
    '0 && 0 || 1': 1,
    '0 && (0 || 1)': 0,
    '1 < 2 ? 3 : 4': 3,
    '0 ? 1 : 0 ? 2 : 3': 3,
    '1 ? 0 ? 1 : 2 : 3': 2,
  })
})

test('a remainder has the sign of the divisor, and halves round away from zero', () => {
  valuesOf({
    '7 % 3': 1,
    '-7 % 3': 2,
    '7 % -3': -2,
    '-7 % -3': -1,
    '6 % 3': 0,
    '5 % 0': Number.NaN,
    '1 / 0': Number.POSITIVE_INFINITY,
    'round(2.5)': 3,
    'round(-2.5)': -3,
    'round(0.49999999999999994)': 0,
    'trunc(-2.7)': -2,
    'floor(-2.1)': -3,
    'ceil(2.1)': 3,
  })
})

test('function names are case-insensitive', () => {
  valuesOf({
    'LOG(1000)': 3,
    'log10(100)': 2,
    'ln(exp(2))': 2,
    'log(0)': Number.NEGATIVE_INFINITY,
    'sqrt(9)': 3,
    'abs(-1)': 1,
    'sign(-5)': -1,
    'Min(1, 2) + max(1, 2)': 3,
    'clamp(7, 0, 5)': 5,
    'if(0, 1, 2)': 2,
    'sin(0) + cos(0) + tan(0)': 1,
  })
})

test('durations are seconds, sizes are bytes', () => {
  valuesOf({
    '50ms': 0.05,
    '7us': 0.000_007,
    '3ns': 0.000_000_003,
    '1h30m': 5_400,
    '1h1.5m': 3_690,
    '1.5d': 129_600,
    '2w': 1_209_600,
    '10KB': 10_240,
    '10KiB': 10_240,
    '1MB / 1KB': 1_024,
    '1GB / 1MB': 1_024,
    '1TB': 1_099_511_627_776,
    '12B': 12,
    '1.5e3': 1_500,
    '2e-2s': 0.02,
  })
})

test('strings are compared, searched and matched', () => {
  valuesOf(
    {
      'topic == "orders"': 1,
      "'orders' != topic": 0,
      'topic == client': 0,
      'topic in ("a", "orders")': 1,
      'topic in ("a", client)': 0,
      'topic contains "der"': 1,
      'topic ~ "^ord"': 1,
      'client ~ "^ord"': 0,
      'client == "a\\"\\\\\\\'b"': 1,
      'attempts in (1, 1 + 1)': 1,
      'attempts in (3)': 0,
      '!(topic contains "x") && attempts == 2': 1,
    },
    { topic: 'orders', client: 'a"\\\'b', attempts: 2 },
  )
})

test('a missing number fails every comparison, and a missing string is empty', () => {
  valuesOf({
    'attempts == 1': 0,
    'attempts != 1': 0,
    'attempts < 1 || attempts >= 1': 0,
    'attempts in (1, 2)': 0,
    'attempts ? 1 : 2': 2,
    '!attempts': 1,
    'attempts + 1': Number.NaN,
    'topic == ""': 1,
    'topic != "orders"': 1,
    'topic contains "a"': 0,
  })
})

test('a JSON value is a string when compared with a string, and otherwise a number', () => {
  const body = {
    user: 7,
    name: 'ann',
    paid: true,
    list: [{ id: 'x' }],
    deep: { '1a': 2 },
    no: null,
  }
  valuesOf(
    {
      'body.json.user == 7': 1,
      'body.json.user == "7"': 1,
      'body.json.user > 6 && body.json.user < 8': 1,
      'body.json.name == "ann"': 1,
      'body.json.name == 7': 0,
      'body.json.name contains "n"': 1,
      'body.json.name in ("bob", "ann")': 1,
      'body.json.paid': 1,
      'body.json.paid == "true"': 1,
      'body.json.list.0.id == "x"': 1,
      'body.json.deep.1a': 2,
      'body.json.no == ""': 1,
      'body.json.deep == ""': 1,
      'body.json.none.at.all == 1': 0,
      'body.json.constructor.name == ""': 1,
      'body.json.__proto__ == ""': 1,
      'body.json.toString != "x"': 1,
    },
    { body },
  )
})

test('an expression lists the names that it reads, and can be used as a condition', () => {
  const expression = compile('topic == "a" && body.json.x > 1 || latency > 1s', orders)
  assert.deepEqual([...expression.names], ['topic', 'body.json.x', 'latency'])
  assert.equal(expression.holds({ latency: 2 }), true)
  assert.equal(expression.holds({ latency: 1 }), false)
  assert.equal(compile('latency', orders).holds({}), false)
  assert.equal(compile('-1', orders).holds({}), true)
})

test('a language can accept any path, and functions with string and optional arguments', () => {
  const scores = {
    names: new Map(),
    paths: new Map([
      [
        '',
        (path: readonly string[]) => ({
          type: 'any' as const,
          read: (activity: unknown) => valueAt(activity, path),
        }),
      ],
    ]),
    functions: new Map([
      ...arithmetic,
      ['dist', { takes: ['number', 'number', 'text'] as const, required: 2, run: distance }],
    ]),
  }
  const activity = { likes: 3, place: { x: 4 }, in: 5 }
  const score = (text: string): number => compile(text, scores).evaluate(activity)
  assert.equal(score('likes * 2 + in'), 11)
  assert.equal(score('dist(likes, place.x)'), 1)
  assert.equal(score('dist(likes, place.x, "m")'), 1_000)
  assert.throws(() => score('likes in (1)'), /operator in is not available here/)
  assert.throws(() => score('likes ~ "a"'), /unexpected ~/)
})
