// Fuzzes the compiler: every text must quickly compile or fail with a valid position.
// `node companions/expression/dist/test/fuzz.js 1000000 [seed]` tries a million.

import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'

import { longRunSeed, parseNumber, Random } from '@tsq/testing'

import { compile, ExpressionError } from '../src/index.ts'
import { inColumns } from './in-columns.ts'
import { orders } from './orders.ts'
import { BINARY } from './trees.ts'

const MAX_MS = 10
const SIGNS = '( ) ( ) , ? : ! - ~ " \' \\ . = & ; { "a" 💥 \ud800 \0 é ∞'.split(' ')
const NAMES = 'topic attempts latency body.json.a body constructor __proto__ toString'.split(' ')
const CALLS = 'min max log abs( clamp( if( Min( sqrt(-1)'.split(' ')
const NUMBERS = '0 1 2 0.5 50ms 1h30m 10KB 1e 1e999 0x1 1.'.split(' ')
const WORDS = BINARY.concat(
  SIGNS,
  NAMES,
  CALLS,
  NUMBERS,
  ' ',
  ' ',
  '\n',
  '\t',
  ' in ',
  ' contains ',
)
const VALUES = ['1', '0', '2.5', '1h', 'attempts', '-latency', 'min(1, latency)', '(1 + 2)', '!0']

function randomText(random: Random): string {
  // A few are long and deeply nested, which is where compilation could be slow.
  const length = random.below(50) === 0 ? random.below(1_500) : random.below(20)
  const repeated = random.below(200) === 0 ? random.pick(WORDS) : undefined
  const isOrdered = random.below(2) === 0
  let text = ''
  for (let i = 0; i < length; i++) {
    if (repeated !== undefined) text += repeated
    else if (isOrdered && random.below(40) > 0)
      text += i % 2 === 0 ? random.pick(VALUES) : random.pick(BINARY)
    else text += random.below(8) === 0 ? String.fromCharCode(random.below(128)) : random.pick(WORDS)
  }
  return text
}

/** Undefined when the text is an expression. */
function errorIn(text: string): ExpressionError | undefined {
  try {
    assert.equal(typeof compile(text, orders).evaluate({}), 'number')
    return undefined
  } catch (error) {
    if (error instanceof ExpressionError) return error
    throw error
  }
}

function timeOf(text: string): number {
  const start = performance.now()
  errorIn(text)
  return performance.now() - start
}

function checkPosition({ line, column, span, message }: ExpressionError, text: string): void {
  const lines = text.split('\n')
  assert.ok(line >= 1 && line <= lines.length, message)
  assert.ok(column >= 1 && column <= Array.from(lines[line - 1]!).length + 1, message)
  assert.ok(span.start <= span.end && span.end <= text.length, message)
}

/** Tries `count` texts. Throws at the first that crashes the compiler or takes longer than `limitMs`. */
export function fuzz(
  count: number,
  seed: number,
  limitMs = Infinity,
): { expressions: number; slowestMs: number } {
  const random = new Random(seed)
  const { matcher: _matcher, ...scores } = orders
  let expressions = 0
  let slowestMs = 0
  for (let i = 0; i < count; i++) {
    const text = randomText(random)
    const start = performance.now()
    const error = errorIn(text)
    let ms = performance.now() - start
    // The machine may have been busy with something else: a slow text is slow every time.
    for (let again = 0; again < 5 && ms > limitMs / 10; again++) ms = Math.min(ms, timeOf(text))
    assert.ok(ms <= limitMs, `${ms} ms for ${JSON.stringify(text.slice(0, 200))}`)
    slowestMs = Math.max(slowestMs, ms)
    if (error !== undefined) {
      checkPosition(error, text)
      continue
    }
    expressions += 1
    if (/\bin\b|contains|~/.test(text)) continue
    const [value] = inColumns(text, scores, [{}])
    assert.ok(Object.is(value, compile(text, scores).evaluate({})), text)
  }
  return { expressions, slowestMs }
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const [count = 1_000_000, seed = longRunSeed()] = process.argv.slice(2).map(parseNumber)
  process.stdout.write(`seed ${seed}\n`)
  const { expressions, slowestMs } = fuzz(count, seed, MAX_MS)
  process.stdout.write(`${count} texts, ${expressions} of them expressions; `)
  process.stdout.write(`the slowest took ${slowestMs.toFixed(2)} ms\n`)
}
