// `--correlate`, with the target's responses given in advance.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withDefaults } from '@tsq/daemon'

import { Masking, type MaskingOptions } from '../../../src/http/masking.ts'
import { Comparer } from '../../../src/replay/compare/comparer.ts'
import { Correlator } from '../../../src/replay/correlate/correlator.ts'
import { CorrelationTally } from '../../../src/replay/correlate/tally.ts'
import { Planner } from '../../../src/replay/http/planner.ts'
import { replayOptions } from '../../../src/replay/options.ts'
import { exchange, JSON_TYPE } from './support.ts'

type Part = { headers?: string[][]; body?: string; status?: number }
type Turn = readonly [start: string, request?: Part, recorded?: Part, replayed?: Part]

const json = (value: unknown): Part => ({ headers: JSON_TYPE, body: JSON.stringify(value) })
const header = (...pair: string[]): Part => ({ headers: [pair] })
const form = (body: string): Part => ({
  ...header('Content-Type', 'application/x-www-form-urlencoded'),
  body,
})
const page = (body: string): Part => ({ ...header('Content-Type', 'text/html'), body })
const redirect = (to: string): Part => ({ ...header('Location', to), status: 302 })
const [OLD, NEW] = ['aaaa1111aaaa1111', 'bbbb2222bbbb2222']

function setUp(turns: readonly Turn[], masked?: Partial<MaskingOptions>) {
  const values = withDefaults(replayOptions, { isCorrelated: true })
  const [planner, tally] = [new Planner(values, []), new CorrelationTally()]
  const correlator = new Correlator(tally)
  const defaults = { keepsCredentials: masked === undefined, redactedHeaders: [], redacted: [] }
  const masking = new Masking({ ...defaults, ...masked }, { isStored: true })
  const steps = turns.map(([start, request = {}, response = {}], n) =>
    correlator.plan(planner.plan(masking.apply(exchange(start, n, { request, response })))!),
  )
  return { correlator, steps, tally, comparer: new Comparer(values) }
}

/** Returns what is sent, and the places that differ. */
function play(turns: readonly Turn[], masked?: Partial<MaskingOptions>) {
  const { correlator, steps, tally, comparer } = setUp(turns, masked)
  const sent: string[] = []
  const found = steps.flatMap((step, n) => {
    const { target, headers, body } = correlator.request(step)
    const values = headers.flatMap(([name, value]) =>
      /^(?:Host|Content-Type)$/.test(name) ? [] : [value],
    )
    sent.push([target, ...values, body].join(' ').trim())
    const [start, , recorded = {}, response = recorded] = turns[n]!
    const reply = { ...exchange(start, 0, { response }).response!, isWhole: true, latencyUs: 1 }
    const pair = correlator.finish(step, reply)
    return comparer.compare(step.plan.exchange, start, { kind: 'answered', reply }, undefined, pair)
  })
  const differences = found.filter(({ holds }) => holds?.() !== false).map(({ place }) => place)
  return { sent, differences, report: tally.lines.join('\n') }
}

const LOGIN: readonly Turn[] = [
  [
    'GET /in',
    {},
    ...[OLD, NEW].map((v) => page(`<input type=hidden name=csrf value=${v}>`)),
  ] as unknown as Turn,
  [
    'POST /in',
    form(`csrf=${OLD}`),
    header('Set-Cookie', 'sid=a; Path=/'),
    header('Set-Cookie', 'sid=b'),
  ],
  [
    'POST /token',
    header('Cookie', 'sid=a'),
    json({ access: `${OLD}x` }),
    json({ access: `${NEW}x` }),
  ],
  [
    'GET /me',
    header('Authorization', `Bearer ${OLD}x`),
    header('Set-Cookie', `XSRF=${OLD}%3D`),
    header('Set-Cookie', `XSRF=${NEW}%3D`),
  ],
  [
    'PUT /me',
    {
      headers: [
        ['Cookie', `sid=a; XSRF=${OLD}%3D`],
        ['X-XSRF-Token', `${OLD}=`],
      ],
    },
  ],
]

for (const masked of [undefined, {}, { redactsSecrets: false }, { redacted: ['access'] }]) {
  test(`sessions and tokens are followed with masking ${JSON.stringify(masked)}`, () => {
    const { sent, differences, report } = play(LOGIN, masked)
    assert.deepEqual(sent.slice(1), [
      `/in csrf=${NEW}`,
      '/token sid=b',
      `/me Bearer ${NEW}x`,
      `/me sid=b; XSRF=${NEW}%3D ${NEW}=`,
    ])
    assert.deepEqual(differences, [])
    assert.match(report, /correlated cookie sid: 1 value, replaced in 2 requests/)
    assert.doesNotMatch(report, /aaaa|bbbb/)
  })
}

test('a short id is replaced only where it names the same kind of thing', () => {
  const { sent, differences } = play([
    [
      'POST /api/orders',
      json({ quantity: 7 }),
      json({ id: 7, total: 7 }),
      json({ id: 9, total: 7 }),
    ],
    [
      'GET /api/orders/7/items/7?page=7&order=7&orderId=7',
      {},
      json({ order_id: 7 }),
      json({ order_id: 9 }),
    ],
    ['GET /api/products/7'],
    ['POST /pay', json({ order: { id: '7' }, order_ids: [7], quantity: 7, user_id: 7, note: '7' })],
  ])
  assert.deepEqual(sent.slice(1), [
    '/api/orders/9/items/7?page=7&order=7&orderId=9',
    '/api/products/7',
    '/pay {"order":{"id":"9"},"order_ids":[9],"quantity":7,"user_id":7,"note":"7"}',
  ])
  assert.deepEqual(differences, [])
})

test('ids are learnt from redirects, links and lists, and found inside texts', () => {
  const list = (...ids: number[]) => json(ids.map((id, i) => ({ id, name: `tag ${i}` })))
  const { sent, differences } = play([
    ['POST /notes', {}, redirect('/notes/4'), redirect('/notes/5')],
    [
      'GET /',
      {},
      page(`<a href="/files/${OLD}.pdf">Report</a>`),
      page(`<a href="/files/${NEW}.pdf">Report</a>`),
    ],
    ['GET /tags', {}, list(1, 2), list(2, 3)],
    ['POST /tags/1?next=%2Fnotes%2F4', json({ query: `{ file(id: "${OLD}") }` })],
  ])
  assert.equal(sent[3], `/tags/2?next=%2Fnotes%2F5 {"query":"{ file(id: \\"${NEW}\\") }"}`)
  assert.deepEqual(differences, ['$[1].id'])
})

test('correlation hides no regression', () => {
  const created = (replayed: unknown) =>
    play([['POST /orders', {}, json({ id: 7, user_id: 3, sum: OLD }), json(replayed)]]).differences
  assert.deepEqual(created({ user_id: 3, sum: OLD }), ['$.id'])
  assert.deepEqual(created({ id: '8', user_id: 3, sum: OLD }), ['$.id'])
  assert.deepEqual(created({ id: 8, user_id: 4, sum: NEW }), ['$.user_id', '$.sum'])
  for (const to of ['/login', '/errors/7', 'https://other/orders/8'])
    assert.deepEqual(play([['POST /', {}, redirect('/orders/7'), redirect(to)]]).differences, [
      'header location',
    ])
  const sorted = play([
    ['GET /a', {}, json([OLD, NEW]), json([NEW, OLD])],
    [`GET /${OLD}`],
    [`GET /${NEW}`],
  ])
  assert.deepEqual([sorted.differences, sorted.sent[1]], [['$[0]'], `/${OLD}`])
  const echo = play([
    ['PUT /a', json({ sku: OLD }), json({ sku: OLD }), json({ sku: NEW })],
    [`GET /${OLD}`],
  ])
  assert.deepEqual([echo.differences, echo.sent[1]], [['$.sku'], `/${OLD}`])
})

const after = (recorded: Part, replayed: Part) =>
  play([['POST /orders', {}, recorded, replayed]], { redactsSecrets: true }).differences

test('no id, no token and another step are differences', () => {
  assert.deepEqual(after(json({ id: 7 }), json({ id: 0 })), ['$.id'])
  assert.deepEqual(after(json({ token: OLD }), json({ token: '' })), ['$.token'])
  assert.deepEqual(after(redirect('/pay/step2'), redirect('/pay/step1')), ['header location'])
  assert.deepEqual(
    after(json({ a: `Go /?token=${OLD} now` }), json({ a: `Go /?token=${NEW} now` })),
    [],
  )
})

test('the id in the response to an action is that of its object', () => {
  const { sent, differences } = play([
    ['POST /notes', {}, redirect('/notes/1'), redirect('/notes/2')],
    ['POST /notes/1/weight', {}, json({ id: 1 }), json({ id: 2 })],
    ['POST /notes', form('weight=1')],
  ])
  assert.deepEqual([sent[2], differences], ['/notes weight=1', []])
})

test('a session that the target does not give is a difference, and no other is sent', () => {
  const turns: Turn[] = [
    ['POST /in', {}, header('Set-Cookie', 'sid=a'), {}],
    ['GET /', header('Cookie', 'sid=a; old=1')],
  ]
  const { sent, differences, report } = play(turns, {})
  assert.deepEqual([sent[1], differences], ['/ ***', ['cookie sid']])
  assert.match(
    report,
    /lacked it: cookie sid in 1 request\n.*no replayed response gave it: cookie old/,
  )
})

test('a request waits for the response that it depends on, and for no other', async () => {
  const { correlator, steps } = setUp([
    ['POST /in', {}, header('Set-Cookie', 'sid=a')],
    ['GET /anna', header('Cookie', 'sid=a')],
    ['GET /ben', header('Cookie', 'sid=b')],
  ])
  let woken = 0
  const delayed = () => steps.map((step) => correlator.delays(step, () => woken++))
  assert.deepEqual(delayed(), [false, true, false])
  correlator.finish(steps[0]!, undefined)
  await Promise.resolve()
  assert.deepEqual([woken, delayed()], [1, [false, false, false]])
})

test('a slow response is compared by values that the table has forgotten meanwhile', () => {
  const [recorded, replayed] = [json({ id: OLD }), json({ id: NEW })]
  // Long names fill the table with few requests.
  const others = Array.from({ length: 200 }, (_, n): Turn => {
    const name = `${n}${'x'.repeat(100_000)}`
    return ['GET /other', {}, header('Set-Cookie', `${name}=1`)]
  })
  const { differences, report } = play([
    ['POST /orders', {}, recorded, replayed],
    [`GET /orders/${OLD}`, {}, recorded, replayed],
    ['GET /latest', {}, recorded, replayed],
    ...others,
  ])
  assert.match(report, /reached its memory limit/)
  assert.deepEqual(differences, [])
})

test('a list has the ids of its collection under any name', () => {
  for (const name of ['items', 'hits', 'value']) {
    const { differences } = play([
      ['POST /tasks', {}, json({ id: 6 }), json({ id: 5 })],
      ['GET /tasks', {}, json({ [name]: [{ id: 6 }] }), json({ [name]: [{ id: 5 }] })],
      ['GET /tasks/6', {}, json({ tags: [{ id: 6 }] }), json({ tags: [{ id: 5 }] })],
    ])
    assert.deepEqual(differences, ['$.tags[0].id'], name)
  }
})

const note = (id: string) => json({ data: { createNote: { id } } })

test('the id that a GraphQL mutation creates is followed', () => {
  const { sent, differences } = play([
    ['POST /graphql', {}, note('6'), note('5')],
    ['POST /graphql', json({ variables: { noteId: '6', userId: '6' } })],
  ])
  assert.deepEqual(
    [sent[1], differences],
    ['/graphql {"variables":{"noteId":"5","userId":"6"}}', []],
  )
})

const row = (n: number, id?: number) => json({ id, updated_at: `2026-01-0${n}T10:00:00Z` })
const signed = (n: number) => `/file?expires=170000000${n}&sig=abcdef0${n}`

test('a time that is sent back is that of the same row or link on the target', () => {
  const { sent } = play([
    ['POST /files', {}, row(1, 7), row(2, 7)],
    ['POST /files', {}, row(1, 8), row(3, 8)],
    ['GET /link', {}, json({ url: signed(1) }), json({ url: signed(2) })],
    ['GET /link', {}, json({ url: `/other${signed(1)}` }), json({ url: `/other${signed(3)}` })],
    ['PUT /files/7', row(1), row(1, 7), row(4, 7)],
    ['PUT /files/7', row(1)],
    [`GET ${signed(1)}`],
  ])
  assert.deepEqual(sent.slice(4), [`/files/7 ${row(2).body}`, `/files/7 ${row(4).body}`, signed(2)])
})

test('a link that two responses share keeps its expiry and its signature together', () => {
  for (const start of ['GET /link', 'POST /link']) {
    const { sent, differences } = play([
      [start, {}, json({ url: signed(1) }), json({ url: signed(2) })],
      [`GET ${signed(1)}`],
      [start, {}, json({ url: signed(1) }), json({ url: signed(3) })],
      [`GET ${signed(1)}`],
    ])
    assert.deepEqual([sent[1], sent[3], differences], [signed(2), signed(3), []])
  }
})

test('a credential that was refused is not made valid, unless the target must have revoked it', () => {
  for (const masked of [undefined, { redactsSecrets: true }]) {
    for (const [request, recorded, replayed] of [
      [header('Authorization', `Bearer ${OLD}`), json({ token: OLD }), json({ token: NEW })],
      [
        header('Cookie', `s=${OLD}`),
        header('Set-Cookie', `s=${OLD}`),
        header('Set-Cookie', `s=${NEW}`),
      ],
    ] as const) {
      const refused: Turn = ['POST /orders', request, { status: 401 }]
      const { sent } = play(
        [['POST /in', {}, recorded, replayed], refused, ['POST /logout', request], refused],
        masked,
      )
      assert.deepEqual(
        sent.map((text) => text.includes(NEW)),
        [false, false, true, true],
      )
    }
  }
})

const trash = (nonce: string, ...ids: number[]) =>
  page(ids.map((id) => `<a href="/trash?post=${id}&amp;n=${nonce}${id}">Trash</a>`).join(''))

test("a link's nonce is followed into a masked field of another name", () => {
  const [recorded, replayed] = [trash(OLD, 1, 2), trash(NEW, 2, 1)].map(({ body }) =>
    page(body!.replaceAll(';n=', ';_wpnonce=')),
  )
  const { sent } = play(
    [
      ['GET /', {}, recorded!, replayed!],
      ['POST /ajax', form(`_ajax_nonce=${OLD}1`)],
    ],
    { redactsSecrets: true },
  )
  assert.equal(sent[1], `/ajax _ajax_nonce=${NEW}1`)
})

test("a link's token is that of the same row, wherever the target lists it", () => {
  const { sent } = play([
    ['GET /', {}, trash(OLD, 1, 2), trash(NEW, 2, 1)],
    [`GET /trash?post=1&n=${OLD}1`],
  ])
  assert.equal(sent[1], `/trash?post=1&n=${NEW}1`)
})
