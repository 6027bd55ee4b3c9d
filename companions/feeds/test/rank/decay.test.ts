import assert from 'node:assert/strict'
import { test } from 'node:test'

import { fastExp } from '../../src/rank/exp.ts'
import { activity, daysAgo, score } from './score.ts'

function near(found: number, expected: number, what: string): void {
  assert.ok(Math.abs(found - expected) < 5e-7, `${what}: ${found}, not ${expected}`)
}

const VECTORS: readonly (readonly [days: number, gauss: number, exp: number, linear: number])[] = [
  [1, 1, 1, 1],
  [2, 0.952_982, 0.786_003, 0.86],
  [3.5, 0.740_083, 0.547_723, 0.65],
  [6, 0.3, 0.3, 0.3],
  [8.5, 0.066_607, 0.164_317, 0],
  [11, 0.0081, 0.09, 0],
  [16, 0.000_02, 0.027, 0],
]

test('decay functions equal their decay setting at their scale', () => {
  VECTORS.forEach(([days, ...expected]) => {
    ;['decay_gauss', 'decay_exp', 'decay_linear'].forEach((base, index) => {
      const functions = { past: { base, scale: '5d', offset: '1d', decay: '0.3' } }
      const found = score({ score: 'past(time)', functions }, daysAgo(days))
      near(found, expected[index]!, `${base} after ${days} days`)
    })
  })
})

test('the default decay functions are 0.5 after five days', () => {
  for (const base of ['decay_gauss', 'decay_exp', 'decay_linear']) {
    near(score(`${base}(time)`, daysAgo(5)), 0.5, base)
    assert.equal(score(`${base}(time)`, daysAgo(0)), 1)
  }
})

function value(settings: object, popularity: number): number {
  const functions = { some: { base: 'decay_linear', scale: 100, offset: 5, ...settings } }
  return score({ score: 'some(popularity)', functions }, activity({ popularity }))
}

test('numbers decay from 0, or from an origin, on both sides or one', () => {
  assert.equal(value({}, 105), 0.5)
  assert.equal(value({}, -105), 0.5)
  assert.equal(value({}, 5), 1)
  assert.equal(value({ origin: 1_000 }, 1_105), 0.5)
  assert.equal(value({ origin: '1000', direction: 'left' }, 1_105), 1)
  assert.equal(value({ origin: '1000', direction: 'left' }, 895), 0.5)
  assert.equal(value({ origin: '1000', direction: 'right' }, 895), 1)
  assert.equal(value({ origin: '1000', direction: 'right' }, 1_105), 0.5)
  assert.ok(Number.isNaN(value({}, Number.NaN)))
})

test('times decay from a configured origin', () => {
  const functions = { party: { base: 'decay_exp', scale: '1h', origin: '2026-07-01T14:00:00' } }
  near(score({ score: 'party(time)', functions }, activity()), 0.25, 'two hours before')
})

test('a ranking combines time decay, popularity and defaults', () => {
  const functions = {
    simple_gauss: { base: 'decay_gauss', scale: '5d', offset: '1d', decay: '0.3' },
    popularity_gauss: { base: 'decay_gauss', scale: '100', offset: '5', decay: '0.5' },
  }
  const defaults = { popularity: 1 }
  const method = { score: 'simple_gauss(time)*popularity', functions, defaults }
  near(score(method, daysAgo(6, { popularity: 10 })), 3, 'ten after six days')
  near(score(method, daysAgo(6)), 0.3, 'by default')
  const other = { ...method, score: 'popularity_gauss(popularity)' }
  near(score(other, activity({ popularity: 105 })), 0.5, 'of the number')
})

test('fastExp is accurate to 15 digits', () => {
  // Below that, results are subnormal and lose precision.
  for (let power = 0; power > -708; power -= 0.003_7) {
    const expected = Math.exp(power)
    const difference = Math.abs(fastExp(power) - expected)
    assert.ok(difference <= expected * 1e-15, `e to the ${power}: ${fastExp(power)}`)
  }
  assert.equal(fastExp(-0), 1)
  for (const power of [-709, -730, -745]) assert.ok(fastExp(power) < 1e-307, `${power}`)
  assert.equal(fastExp(-750), 0)
  assert.equal(fastExp(Number.NEGATIVE_INFINITY), 0)
  assert.ok(Number.isNaN(fastExp(Number.NaN)))
})
