// Random expressions: closures, columns and a reference interpreter must agree, and other parsers must produce the
// same tree.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { compile, ExpressionError } from '../src/index.ts'
import { fuzz } from './fuzz.ts'
import { inColumns } from './in-columns.ts'
import { type Order, orders } from './orders.ts'
import { evaluateByMathjs, readByJsep, readByMathjs } from './parsers.ts'
import { tree, walk, write } from './trees.ts'

const RUNS = Number(process.env['TSQ_EXPRESSION_RUNS'] ?? 10_000)

const { matcher: _matcher, ...scores } = orders
const NUMBERS = [3, 0, -0, -2.5, 1e300, Number.POSITIVE_INFINITY, Number.NaN, 0.1]
const ROWS: readonly Order[] = NUMBERS.map((attempts, index) => ({
  attempts,
  latency: NUMBERS[(index * 3 + 1) % 8]!,
  topic: index % 2 === 0 ? 'a' : 'b',
  client: index % 3 === 0 ? 'a' : 'b',
  body: index % 4 === 0 ? {} : { n: NUMBERS[(index * 5 + 2) % 8] },
}))

function valuesOf(text: string): number[] | undefined {
  try {
    const { evaluate } = compile(text, scores)
    return ROWS.map(evaluate)
  } catch (error) {
    // The generator cannot avoid these: exceeded limits, and undefined constants.
    if (error instanceof ExpressionError && /more than|deeper|has no value/.test(error.reason)) {
      return undefined
    }
    throw error
  }
}

function same(found: readonly number[], expected: readonly number[], what: string): void {
  const isSame = found.every((value, row) => Object.is(value, expected[row]))
  assert.ok(isSame, `${what}: ${found.join(' ')}, not ${expected.join(' ')}`)
}

test('closures, columns, the reference interpreter and other parsers agree', async () => {
  let compared = 0
  const readers = { jsep: 0, mathjs: 0 }
  let evaluated = 0
  await fc.assert(
    fc.property(tree, (node) => {
      const text = write(node)
      const values = valuesOf(text)
      if (values === undefined) return
      compared += 1
      const walked = ROWS.map((row) => walk(node, row))
      same(values, walked, `closures of ${text}`)
      same(inColumns(text, scores, ROWS), walked, `columns of ${text}`)
      const others = { jsep: readByJsep(text, node), mathjs: readByMathjs(text, node) }
      for (const name of ['jsep', 'mathjs'] as const) {
        const other = others[name]
        if (other === undefined) continue
        readers[name] += 1
        const read = ROWS.map((row) => walk(other, row))
        same(read, walked, `${text}, as ${name} reads it`)
      }
      ROWS.forEach((row, index) => {
        const value = evaluateByMathjs(text, node, row)
        if (value === undefined) return
        evaluated += 1
        assert.equal(value, walked[index], `${text} in mathjs`)
      })
    }),
    { numRuns: RUNS },
  )
  assert.ok(compared > RUNS * 0.8, `only ${compared} were compared`)
  assert.ok(Math.min(readers.jsep, readers.mathjs) > RUNS / 2, JSON.stringify(readers))
  assert.ok(evaluated > RUNS, `mathjs evaluated only ${evaluated}`)
})

test('evaluation works with code generation disabled', () => {
  const index = new URL('../src/index.js', import.meta.url).href
  const program = `
    import { arithmetic, check, compile, compileColumns } from ${JSON.stringify(index)}
    const names = new Map([['x', { type: 'number', read: (x) => x }]])
    const language = { names, functions: arithmetic }
    const text = 'x > 1 && sqrt(x) == 3 ? x ^ 2 : 0'
    console.log(compile(text, language).evaluate(9))
    const { inputs, run } = compileColumns(check(text, language), 2)
    inputs[0].cells.set([9, 4])
    console.log(run(2).join())
    try { new Function('') } catch { console.log('forbidden') }`
  const args = ['--disallow-code-generation-from-strings', '--input-type=module', '-e', program]
  assert.equal(execFileSync(process.execPath, args, { encoding: 'utf8' }), '81\n81,0\nforbidden\n')
})

test('any text either compiles or fails with a position', () => {
  const { expressions } = fuzz(20_000, 1)
  assert.ok(expressions > 500, `only ${expressions} expressions`)
})
