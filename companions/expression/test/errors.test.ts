import assert from 'node:assert/strict'
import { test } from 'node:test'

import { compile, ExpressionError } from '../src/index.ts'
import { orders } from './orders.ts'

function errorIn(text: string): ExpressionError {
  try {
    compile(text, orders)
  } catch (error) {
    if (error instanceof ExpressionError) return error
    throw error
  }
  throw new assert.AssertionError({ message: `${text} is accepted` })
}

test('an error message underlines the position and suggests a name', () => {
  assert.equal(
    errorIn('latency > 1s &&\n  topc == "orders"').message,
    [
      'line 2, column 3: unknown name topc',
      '    topc == "orders"',
      '    ^^^^',
      '  did you mean topic?',
    ].join('\n'),
  )
})

test('a long line is shortened around the error', () => {
  const text = `${'1 + '.repeat(40)}"über" + 2${' + 1'.repeat(40)}`
  const [, line = '', marks = ''] = errorIn(text).message.split('\n')
  assert.ok(line.length < 110)
  assert.match(line, /^ {2}….*"über" \+ 2.*…$/)
  assert.equal(marks.indexOf('^'), line.indexOf('"über"'))
  assert.equal(marks.trim(), '^^^^^^')
})

const ERRORS: readonly (readonly [text: string, column: number, reason: string, hint?: string])[] =
  [
    ['', 1, 'the expression is empty'],
    ['1 +', 3, 'expected a value after +'],
    ['(1 + 2', 1, 'missing )'],
    ['min(1, 2', 4, 'missing )'],
    ['1 ? 2', 3, 'missing :'],
    ['(1 2)', 4, 'expected ) instead of 2'],
    ['1 + * 2', 5, 'unexpected *'],
    ['1 2', 3, 'unexpected 2', 'is an operator missing between 1 and this?'],
    ['1 < 2 < 3', 7, 'unexpected <', 'write a < b && b < c for a < b < c'],
    ['latency and 1', 9, 'unknown operator and', 'did you mean &&?'],
    ['topic = "a"', 7, 'unexpected character =', 'did you mean ==?'],
    ['topic == "a', 10, 'the string has no closing "'],
    ['topic ~ "\\d"', 10, 'a \\ may only precede a quote or another \\', 'write \\\\ for one \\'],
    ['topic ~ "("', 9, 'the pattern ( is wrong'],
    ['topic contains 7', 16, 'contains must be followed by a quoted string, not 7'],
    ['topic in "a"', 10, 'in must be followed by a list', 'such as cmd in ("FIN", "REQ")'],
    ['topic in ()', 10, 'the list is empty'],
    ['latency > 5M', 12, 'unknown unit M', 'did you mean m?'],
    ['latency > 5min', 12, 'unknown unit min', 'did you mean m?'],
    ['1h30', 2, 'unknown unit h30', 'did you mean h?'],
    ['1x', 2, 'unknown unit x', 'units are ns us ms s m h d w, and B KB MB GB TB'],
    [`1${'0'.repeat(400)}`, 1, 'the number is too large'],
    ['"a"', 1, 'a string cannot be used as a number'],
    ['topic', 1, 'topic is a string, but a number is expected', 'compare it, as in topic == "…"'],
    ['topic == 7', 10, '7 is a number, but a string is expected', 'write "7" for a string'],
    ['attempts == "7"', 1, 'attempts is a number, but a string is expected'],
    ['topic in ("a", 7)', 16, '7 is a number, but a string is expected', 'write "7" for a string'],
    ['(1 + 2) contains "3"', 1, '(1 + 2) is a number, but a string is expected'],
    ['constructor', 1, 'unknown name constructor'],
    ['__proto__ == 1', 1, 'unknown name __proto__'],
    ['body.jsn.x == 1', 1, 'unknown name body.jsn.x', 'did you mean body.json?'],
    ['sqrt', 1, 'sqrt is a function', 'write sqrt(…)'],
    [
      'latency(1)',
      1,
      'unknown function latency',
      'latency is a name; write it without parentheses',
    ],
    ['rond(1)', 1, 'unknown function rond', 'did you mean round?'],
    ['toString()', 1, 'unknown function toString'],
    ['1 + min(1)', 5, 'min takes 2 values, not 1'],
    ['abs(1, 2)', 1, 'abs takes 1 value, not 2'],
    ['latency + sqrt(1 - 5)', 11, 'sqrt(-4) has no value'],
    ['💥', 1, 'unexpected character 💥'],
  ]

for (const [text, column, reason, hint] of ERRORS) {
  test(`refused: ${text.slice(0, 30)}`, () => {
    const error = errorIn(text)
    assert.deepEqual([error.column, error.reason, error.hint], [column, reason, hint])
  })
}

test('length, parts and depth are limited', () => {
  assert.match(errorIn(' '.repeat(4_097)).reason, /has 4097 characters, more than 4096/)
  assert.match(errorIn(`1${' + 1'.repeat(200)}`).reason, /more than 256 parts/)
  for (const opening of ['(', '-', '!', 'abs(', '1 ? 1 : ', '2 ^ ']) {
    assert.match(errorIn(opening.repeat(40)).reason, /deeper than 32 levels/)
  }
  assert.equal(compile(`1${' + 1'.repeat(127)}`, orders).evaluate({}), 128)
})
