// Pages by their structure, and what `--baseline` takes for noise.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Comparer } from '../../../src/replay/compare/comparer.ts'
import { Noise } from '../../../src/replay/baseline/noise.ts'
import { exchange, JSON_TYPE } from './support.ts'

const json = (value: unknown) => ({ headers: JSON_TYPE, body: JSON.stringify(value) })
const page = (body: string) => ({ headers: [['Content-Type', 'text/html']], body })
const image = (hex: string) => ({ base64: Buffer.from(hex, 'hex').toString('base64') })
const redirect = (to: string) => ({ status: 302, headers: [['Location', to]] })
const comparerWith = (baseline: string, ...ignoredPaths: string[]) =>
  new Comparer({ comparedHeaders: [], comparedBodies: 'all', ignoredPaths, baseline })

function compare(recorded: object, response: object, comparer = comparerWith('')) {
  const reply = { ...exchange('GET /', 0, { response }).response!, isWhole: true, latencyUs: 1 }
  return comparer.compare(exchange('GET /', 0, { response: recorded }), 'GET /', {
    kind: 'answered',
    reply,
  })
}

const has = (response: object) => (text: string) => JSON.stringify(response).includes(text)

/**
 * Each request has the responses of the other run, the baseline and the target. Returns the target's
 * differing values, with a question mark before an undecided one.
 */
function judged(hasSecondBaseline: boolean, requests: object[][]): string[] {
  const [noise, comparer] = [new Noise(hasSecondBaseline), comparerWith('http://old')]
  const found = requests.flatMap(([other, baseline, target]) => {
    const known = compare(baseline!, other!, comparer)
    noise.learn('GET /', known)
    return noise.subtract('GET /', compare(baseline!, target!, comparer), known, {
      inBaseline: has(baseline!),
      inOtherRun: has(other!),
      inRecording: has(other!),
      slackMs: 5_000,
      nowMs: Date.parse('2026-01-31T07:00:36Z'),
      ageMs: 0,
    })
  })
  return found
    .filter(({ holds }) => holds?.() !== false)
    .map(({ replayed, isUndecided }) => (isUndecided?.() ? '?' : '') + replayed)
}

const remaining = (...requests: object[][]) => judged(true, requests)
const byRecording = (...requests: object[][]) => judged(false, requests)

const values = (...all: unknown[]) => all.map((value) => json({ value }))
const inPages = (one: string, other: string, ...ignored: string[]) =>
  compare(page(one), page(other), comparerWith('', ...ignored)).map(
    ({ group, replayed }) => `${group}: ${replayed}`,
  )

test('the spelling of a page does not count, and every other change does', () => {
  assert.deepEqual(
    inPages('<P a=1 b="&eacute;">x  y<!-- 1 --><br/>', "<p b='é' a=1>x\ny<br></p>"),
    [],
  )
  assert.deepEqual(inPages('<pre>a b</pre>', '<pre>a  b</pre>'), ['pre: a  b'])
  const sides = [
    '<i id=clock>1</i><p>a</p><p>b</p><img src=a>',
    '<i id=clock>2</i><p>c</p><p>d</p><img><b>new</b>',
  ] as const
  const rest = ['p: c', 'p: d', 'img[src]: (absent)', 'b: new <b> </b>']
  assert.deepEqual(inPages(...sides), ['i#clock: 2', ...rest])
  assert.deepEqual(inPages(...sides, 'html.clock'), rest)
  assert.equal(inPages(`${'<b>'.repeat(600)}a`, `${'<b>'.repeat(600)}c`).length, 1)
})

test('a value that varies on the baseline is noise', () => {
  for (const all of [
    values(1, 2.5, 3),
    values('2026-01-01T10:00:05Z', '2026-01-01T10:00:59.5Z', '2026-01-01T10:01:00Z'),
    values('a1b2c3d4e5', 'ffe1a2b3c4', '1234567890'),
    values('aB3/x+Y9==', 'Qq7zz/1k==', '/9Kd2mPw=='),
    values('Eat more fruit', 'Sleep more', 'Take a walk today'),
    values([1, 2], [2], [2]),
    values(1_800_000_000, 1_800_000_060, 1_800_000_061),
    values(1_800_000_000, 3_100_000_000, 4_711),
    ['ffd801ffd9', 'ffd802ffd9', 'ffd80304ffd9'].map(image),
    ['89504e01', '89504e02', '89504e0304'].map(image),
    ['/orders/1', '/orders/2', '/orders/3'].map(redirect),
    [503, 200, 200].map((status) => ({ status })),
  ])
    assert.deepEqual(remaining(all), [], JSON.stringify(all))
})

test('a place whose type, length or time varies between the baselines fails no target', () => {
  for (const all of [
    values(null, 'anna', 'ben'),
    values('anna', null, 'ben'),
    values([1], [1, 2], [1, 2, 3, 4]),
    values([1, 2, 3], [1, 2], []),
    values(10, 11, 4_000),
    values('2026-01-01T10:00:00Z', '2026-01-01T10:01:00Z', '2026-03-09T17:41:07Z'),
    ['<ul><li>red</li></ul>', '<ul></ul>', '<ul><li>blue</li><li>green</li></ul>'].map(page),
    ['/tips/red', '/tips/blue', '/tips/green'].map(redirect),
    ['0180ff01', '9280ff02', 'c380ff03'].map(image),
  ])
    assert.deepEqual(remaining(all), [], JSON.stringify(all))
})

test('another type, a missing value and a failure are never noise', () => {
  const times = ['2026-01-01T10:00:00Z', '2026-01-02T10:00:00Z']
  const wrong = [
    null,
    undefined,
    '',
    17,
    'None',
    'soon',
    '2026-01-02T10:00:00',
    '1970-01-01T00:00:00Z',
  ]
  for (const all of [
    ...wrong.map((value) => values(...times, value)),
    values('a', 'b', null),
    values('a1b2c3d4e5', 'ffe1a2b3c4', '00000000-0000-0000-0000-000000000000'),
    values([1, 2], [3, 4], [5]),
    ['89504e01', '89504e02', ''].map(image),
    ['ffd801ffd9', 'ffd802ffd9', 'ffd803'].map(image),
    ...[0, 1_800_000_061_000].map((time) => values(1_800_000_000, 1_800_000_060, time)),
    ['<p>1</p>', '<p>2</p>', '<p></p>'].map(page),
    ['<img src=a1>', '<img src=a2>', '<img src="">'].map(page),
    ['/home', '/home', '/login'].map(redirect),
    [403, 403, 200].map((status) => ({ status })),
  ])
    assert.equal(remaining(all).length, 1, JSON.stringify(all))
})

const remainingOfEach = (baseline: unknown[], target: unknown[]) =>
  remaining(...baseline.map((one, i) => values(`f${i}e1a2b3c4`, one, target[i])))

test('a value is constant only if the target never changes it and the baseline always does', () => {
  const [a, b, c, d, x, y] = Array.from('abcdef', (letter) => `${letter}1b2c3d4e5`)
  assert.deepEqual(remainingOfEach([a, b, c], [x, x, x]), [`"${x}" (in every response)`])
  assert.deepEqual(remainingOfEach([a, b], [x, x]), [])
  assert.deepEqual(remainingOfEach([a, b, c, d], [x, x, x, y]), [])
  assert.deepEqual(remainingOfEach([a, b, c, a], [x, x, x, x]), [])
})

const script = (time: number, mode: string) =>
  page(`<script>t = ${time}; ${'f(); '.repeat(99)}m = "${mode}"</script>`)

test('a clock hides no other word of its text', () => {
  for (const text of [
    'Lost 5 at 10:02',
    'Saved 6 at 10:02',
    'Saved 5 at NaN',
    'Saved 5 at 10:02 twice',
  ])
    assert.deepEqual(remaining(values('Saved 5 at 10:00', 'Saved 5 at 10:01', text)), [`"${text}"`])
  assert.match(
    remaining([script(1, 'on'), script(2, 'on'), script(3, 'off')]).join('|'),
    /^[^|]*"off"$/,
  )
  assert.equal(compare(script(1, 'on'), script(3, 'off')).length, 1)
})

test('noise in one row or response hides no other, unless it is usual for the route', () => {
  assert.deepEqual(remaining(values([1, 5], [2, 5], [3, 6])), ['6'])
  const [varying, steady] = [values(1, 2, 3), values(1, 1, 4)]
  assert.deepEqual(remaining(values(1, 1, 400), varying, varying, varying), ['400'])
  assert.deepEqual(remaining(steady, varying), ['4'])
  assert.deepEqual(remaining(steady, varying, varying, varying, values(1, 1, null)), ['null'])
  const random = values('at 1 on 1 for 5', 'at 2 on 2 for 5', 'at 3 on 3 for 5')
  const rest = [5, 6].map((sum) =>
    values('at 1 on 1 for 5', 'at 2 on 1 for 5', `at 3 on 3 for ${sum}`),
  )
  assert.deepEqual(remaining(random, random, random, ...rest), ['"at 3 on 3 for 6"'])
})

const rows = (...all: string[]) =>
  values(...all.map((ids) => ids.split('').map((id) => ({ id, note: id === 'b' ? null : id }))))

test('a list whose order varies on the baseline may have any order, but no other elements', () => {
  const shuffled = rows('abc', 'bac', 'cba')
  assert.deepEqual(remaining(shuffled), [])
  assert.notDeepEqual(remaining(rows('acd', 'cda', 'daa')), [])
  const steady = rows('abc', 'abc', 'cab')
  assert.notDeepEqual(remaining(steady, shuffled), [])
  assert.deepEqual(remaining(steady, shuffled, shuffled, shuffled), [])
  const lost = rows('ac', 'ca', 'cc')
  assert.notDeepEqual(remaining(lost, shuffled, shuffled, shuffled), [])
})

const DIRECTIVES = ['img-src *', 'font-src none', 'base-uri self', 'img-src none', 'font-src *']
const policies = (...orders: string[]) =>
  orders.map((order, server) => {
    const parts = Array.from(
      order,
      (i) => DIRECTIVES[Number(i)] ?? `script-src 'nonce-${server}a55933c5fb4647c763f'`,
    )
    return page(`<meta content="${parts.join('; ')}">`)
  })

test('a text whose parts change places between the baselines may have any order, but no other parts', () => {
  const [shuffled, steady] = [policies('01n2', '012n', 'n102'), policies('012n', '012n', '1n20')]
  assert.deepEqual(remaining(shuffled), [])
  assert.deepEqual(remaining(steady, shuffled), [])
  for (const all of [steady, policies('01n2', '012n', '342n'), policies('01n2', '012n', 'n21')])
    assert.equal(remaining(all).length, 1, JSON.stringify(all))
  assert.deepEqual(remaining(values('a b c d e', 'b a c d e', 'e d c b a')), [])
})

test('a random choice of elements is noise, also where it happens to be a reordering', () => {
  const random = values([1, 2], [3, 4], [5, 6])
  const byChance = [values([1, 2], [2, 1], [5, 6]), values([1, 2], [3, 4], [2, 1])]
  assert.deepEqual(remaining(...byChance, random, random, random), [])
})

test('with a baseline, bodies of different types are reported apart', () => {
  const groups = ['image/png', 'text/csv; charset=utf-8'].map((type) => {
    const headers = [['Content-Type', type]]
    return compare({ headers, body: 'a' }, { headers }, comparerWith('http://old'))[0]?.group
  })
  assert.deepEqual(groups, ['body (image/png)', 'body (text/csv)'])
})

test('an ignored field that changes its type is mentioned', () => {
  const comparer = comparerWith('', 'meta')
  assert.deepEqual(compare(json({ meta: { at: 'a' } }), json({ meta: { at: null } }), comparer), [])
  assert.deepEqual(
    [...comparer.omissions.counts],
    [['ignored, but changed from string to null: GET / $.meta.at', 1]],
  )
})

test('what only the recording explains is undecided, and hides no other response', () => {
  const drifted = [1, 2, 3].map((n) => values(100 * n, 100 * n + 5, 100 * n + 6))
  const steady = [4, 5, 6].map((n) => values(100 * n, 100 * n, 100 * n + 1))
  assert.deepEqual(byRecording(...drifted, ...steady), [
    '?106',
    '?206',
    '?306',
    '401',
    '501',
    '601',
  ])
  assert.deepEqual(byRecording(values(100, 105, 10_500), values(100, 105, 105)), ['10500'])
  const tokens = ['3f9c1be07a5d42c8', '7a5d42c83f9c1be0', '42c83f9c1be07a5d']
  assert.deepEqual(byRecording(values(...tokens), values('3ms', '4ms', '900ms')), [])
})

const DAY_MS = 86_400_000
const SPELLINGS: ((date: Date) => unknown)[] = [
  (date) => date.toISOString(),
  (date) => `due ${date.toISOString().slice(0, 19).replace('T', ' ')} +0100.`,
  (date) => date.toUTCString(),
  (date) => date.toLocaleString('en-US', { timeZone: 'UTC' }),
  (date) => date.toLocaleString('de-DE', { timeZone: 'UTC' }),
  (date) =>
    date.toLocaleString('en-US', { timeZone: 'UTC', dateStyle: 'long', timeStyle: 'short' }),
  (date) => date.getTime(),
  (date) => Math.floor(date.getTime() / 1_000),
]

test('a time may differ by the moment between two answers, and by no more', () => {
  const now = Date.UTC(2026, 11, 31, 23, 59, 59, 500)
  for (const spell of SPELLINGS) {
    for (const judge of [remaining, byRecording]) {
      const otherMs = judge === remaining ? 3_000 : -DAY_MS / 2
      const movedBy = (ms: number) =>
        judge(values(...[otherMs, 0, ms].map((one) => spell(new Date(now + one)))))
      assert.deepEqual(movedBy(900), [], String(spell))
      for (const ms of [3_600_000, -27 * DAY_MS])
        assert.match(movedBy(ms).join('|'), /^[^?|]+$/, String(spell))
    }
  }
  const stored = '2026-01-01T10:00:00.250Z'
  assert.equal(remaining(values(stored, stored, '2026-01-01T10:00:00Z')).length, 1)
  assert.equal(byRecording(values('2026-01-01', '2026-02-01', '2026-02-02'))[0], '"2026-02-02"')
})

const pageOf = (version: string, title: string) =>
  `<html><head><script src="/a.js?v=${version}"></script></head><footer><b class="v">${title} ${version}</b></footer></html>`

test('--ignore takes selectors, parameters and expected changes', () => {
  const [one, other] = [pageOf('1.2.3', 'a'), pageOf('1.2.4', 'a')]
  for (const rules of [
    ['1.2.3 -> 1.2.4'],
    ['?v', 'html footer'],
    ['?v', 'b.v'],
    ['html.head', 'footer > b'],
    ['script[src],html > footer'],
  ])
    assert.deepEqual(inPages(one, other, ...rules), [], rules.join())
  assert.equal(inPages(one, other, 'footer', 'script', 'head > b', 'script[href]').length, 2)
  assert.deepEqual(inPages(one, pageOf('1.2.4', 'b'), '1.2.3 → 1.2.4'), [
    'html > footer > b.v: b 1.2.4',
  ])
  assert.equal(inPages(one, other.replace('a.js', 'b.js'), '?v', 'html footer').length, 1)
})
