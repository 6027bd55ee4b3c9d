import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

async function warningsFor(t: TestContext, requests: readonly string[]): Promise<string[]> {
  const lines: string[] = []
  const nsqd = await runNsqd(t, {}, (line) => lines.push(line))
  for (const request of requests) {
    const [method = '', target = '', body] = request.split(' ')
    assert.equal((await call(nsqd.httpAddress, method, target, body)).status, 200, request)
  }
  return lines.flatMap((line) => /HTTP: ((?:GET|POST) .*)/.exec(line)?.[1] ?? [])
}

test('input without effect is accepted and logged once a minute, without its value', async (t) => {
  assert.deepEqual(
    await warningsFor(t, [
      'POST /pub?topic=t&defer=1&key=k&_=1 x',
      'POST /pub?topic=t&deffer=secret x',
      'POST /pub?topic=t&deffer=2 x',
      'POST /pub?topic=t&topic=u x',
      'POST /topic/pause?topic=t cluster=true',
      'GET /stats?format=json&include_clients=no',
      'GET /ping?%zz',
    ]),
    [
      'POST /pub: parameter "deffer" is ignored; did you mean defer?',
      'POST /pub: parameter "topic" is repeated, and only its first value is used',
      'POST /topic/pause: the body is ignored',
      'GET /stats: the value of include_clients is not understood; use true or false or 1 or 0',
    ].map((text) => `${text} (logged once a minute)`),
  )
})

test('at most 100 such warnings are logged', async (t) => {
  const query = Array.from({ length: 150 }, (_, i) => `p${i}`).join('&')
  const warnings = await warningsFor(t, [`GET /info?${query}`, 'GET /info?another'])
  assert.equal(warnings.length, 100)
  assert.match(warnings.at(-1)!, /no more of these are logged/)
})

test('a position without a zone is logged', async (t) => {
  const warnings = await warningsFor(t, [
    'POST /topic/create?topic=t',
    'POST /channel/create?topic=t&channel=c&from=2026-01-31T07:00Z',
    'POST /channel/seek?topic=t&channel=c&to=2026-01-31T07:00',
  ])
  assert.equal(warnings.length, 1)
  assert.match(warnings[0]!, /"to": the time has no zone and is read as 2026-01-31T07:00:00[Z+-]/)
})
