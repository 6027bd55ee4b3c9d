import assert from 'node:assert/strict'
import { test } from 'node:test'

import { FeedError } from '../../src/feed-error.ts'
import { parseRanking, parseRankings, parseVariables } from '../../src/rank/ranking.ts'
import { activity, NOW, score } from './score.ts'

test('a score reads the activity, the reader and the time', () => {
  const photo = activity({
    likes: 30,
    shares: { total: 4 },
    taken_at: '2026-07-01T11:00:00.5Z',
    category: 'sport',
    '2x': 1,
  })
  const expected = {
    'likes + 0.5 * shares.total': 32,
    'category == "sport" ? 2 : 1': 2,
    'verb == "post" && actor != "User:2" && target == "" && type == ""': 1,
    'now - time': 0,
    'to_unix_timestamp(taken_at) - time': -3_599.5,
    'to_unix_timestamp(now)': NOW,
    'decay_linear(to_unix_timestamp(taken_at) - 0.5 + 1h)': 1,
    'external.w_a * 2 + external.deep.x': 13,
    'external.team == "red"': 1,
    'Log(100) + ln(exp(1)) + LOG10(10)': 4,
    // A quarter of the way round the earth.
    'round(dist(0, 13, 0, 103))': 10_008,
    'round(dist(-90, 7, 0, 50, "M"))': 6_218,
    'round(dist(0, 13, 0, -77, "N"))': 5_404,
  }
  const context = { external: { w_a: 5, deep: { x: 3 }, team: 'red' } }
  for (const [text, value] of Object.entries(expected)) {
    assert.equal(score(text, photo, context), value, text)
  }
  for (const name of ['constructor', '__proto__', 'toString', 'likes.length', 'none']) {
    assert.ok(Number.isNaN(score(`${name} + 0`, photo)), name)
  }
})

test('defaults replace missing and invalid fields', () => {
  const defaults = { likes: 1, shares: { total: 2 }, kind: 'photo', external: { X: 7 } }
  const value = (text: string, fields = {}, external = {}): number =>
    score({ score: text, defaults }, activity(fields), { external })
  assert.equal(value('likes + shares.total + external.X'), 10)
  assert.equal(value('likes + shares.total', { likes: 0, shares: { total: 'many' } }), 2)
  assert.equal(value('external.X', {}, { X: 3 }), 3)
  assert.equal(value('kind == "photo"'), 1)
  assert.equal(value('kind == "photo"', { kind: 'song' }), 0)
})

test('random numbers depend only on the seed, the activity and the position in the score', () => {
  const photo = activity()
  const drawn = new Set<number>()
  for (let seed = 0; seed < 1_000; seed++) {
    const one = score('rand()', photo, { seed })
    assert.ok(one >= 0 && one < 1)
    assert.equal(one, score('rand()', photo, { seed }))
    drawn.add(one)
    const bounded = score('rand(5, 7)', photo, { seed })
    assert.ok(bounded >= 5 && bounded < 7)
    const normal = score('rand_normal(-1, 2, 5, 1)', photo, { seed })
    assert.ok(normal >= -1 && normal <= 2)
  }
  assert.equal(drawn.size, 1_000)
  const all = [...drawn]
  const mean = all.reduce((sum, one) => sum + one, 0) / all.length
  assert.ok(Math.abs(mean - 0.5) < 0.04, `the mean is ${mean}`)
  assert.notEqual(score('rand() - rand()', photo), 0)
  assert.equal(score('0 * 5 + rand()', photo), score('9 * 0 + rand()', photo))
  const other = activity({ id: '64b5f9a2-7f00-8001-8123-456789abcdee' })
  assert.notEqual(score('rand()', photo), score('rand()', other))
})

test('rand_normal has mean 0 and standard deviation 1', () => {
  const drawn = Array.from({ length: 3_000 }, (_, seed) =>
    score('rand_normal()', activity(), { seed }),
  )
  const mean = drawn.reduce((sum, one) => sum + one, 0) / drawn.length
  const variance = drawn.reduce((sum, one) => sum + (one - mean) ** 2, 0) / drawn.length
  assert.ok(Math.abs(mean) < 0.08 && Math.abs(variance - 1) < 0.1, `${mean} and ${variance}`)
})

function kindOf(text: string): string {
  const { isTimed, isPersonal, isRandom } = parseRanking('some', { score: text })
  return [isTimed && 'timed', isPersonal && 'personal', isRandom && 'random'].filter(Boolean).join()
}

test('a ranking knows what its scores depend on', () => {
  assert.equal(kindOf('likes + time'), '')
  assert.equal(kindOf('decay_gauss(time)'), 'timed')
  assert.equal(kindOf('now - time'), 'timed')
  assert.equal(kindOf('external.x'), 'personal')
  assert.equal(kindOf('decay_exp(time) * rand() + external.x'), 'timed,personal,random')
})

const INVALID_METHODS: readonly (readonly [method: unknown, message: RegExp])[] = [
  [
    { score: 'decay_gaus(time)' },
    /column 1: unknown function decay_gaus\n[^]*did you mean decay_gauss\?/,
  ],
  [
    { score: 'decay_linear(popularity)' },
    /decays with time, but this value is not a time\n[^]*"scale": 100/,
  ],
  [{ score: 'likes +' }, /ranking some: line 1, column 7: expected a value after \+/],
  [{ score: 'dist(1, 2, 3, 4, "miles")' }, /unknown unit miles for dist\n[^]*"km", "M" and "N"/],
  [{ score: 'rand(1)' }, /rand takes 0 or 2 arguments/],
  [{ score: 'rand_normal(1, 2)' }, /rand_normal takes 0 or 4 arguments/],
  [{ score: 'verb + 1' }, /verb is a string, but a number is expected/],
  [{ score: 'ln(0 - 1)' }, /ln\(-1\) has no value/],
  [{ score: 7 }, /ranking some must be an object with a score string/],
  [{ score: '1', default: {} }, /unknown key default; expected one of score, defaults, functions/],
  [
    { score: '1', functions: { f: { base: 'gauss', scale: 1 } } },
    /function f: base must be one of/,
  ],
  [{ score: '1', functions: { f: { base: 'decay_exp' } } }, /f: scale must be a number or a dura/],
  [{ score: '1', functions: { f: { base: 'decay_exp', scale: 0 } } }, /scale must be above 0/],
  [
    { score: '1', functions: { f: { base: 'decay_exp', scale: 1, decay: '1' } } },
    /decay must be between 0 and 1, not 1/,
  ],
  [
    { score: '1', functions: { f: { base: 'decay_exp', scale: 1, speed: 1 } } },
    /unknown key speed; expected one of base,/,
  ],
  [{ score: '1', functions: { log: {} } }, /function log is built in/],
  [{ score: '1', functions: { 'a b': {} } }, /invalid function name a b/],
]

test('an invalid ranking is rejected at configuration, with the position and a hint', () => {
  for (const [method, message] of INVALID_METHODS) {
    assert.throws(
      () => parseRanking('some', method),
      (error) => {
        assert.ok(error instanceof FeedError && error.code === 11)
        assert.match(error.message, message)
        return true
      },
    )
  }
  const many = Object.fromEntries(Array.from({ length: 21 }, (_, at) => [at, { score: '1' }]))
  assert.throws(() => parseRankings(many), /too many ranking methods: 21, the limit is 20/)
})

test("the reader's variables are checked", () => {
  assert.deepEqual(parseVariables('{"X": 42}'), { X: 42 })
  assert.deepEqual(parseVariables(undefined), {})
  assert.throws(() => parseVariables('{X}'), /ranking_vars is not valid JSON/)
  assert.throws(() => parseVariables('[1]'), /ranking_vars must be an object/)
  const many = JSON.stringify(Object.fromEntries(Array.from({ length: 51 }, (_, at) => [at, 1])))
  assert.throws(() => parseVariables(many), /too many variables in ranking_vars: 51/)
})
