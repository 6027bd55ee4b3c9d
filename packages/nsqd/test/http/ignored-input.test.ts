import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

/** The options of the libraries' adds and publishes that are no parameters of `/pub`, and some of other queues. */
const JOB_OPTIONS =
  `replace reuse_id reuseId ReuseID at At name attempts retry max_run_time maxRunTime headers children
  allow_failed_children transaction skipIfTaken delayMs ttlMs after_run due scheduled_at startAfter backoff`.split(
    /\s+/,
  )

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
      'POST /pub?topic=t&defer=1&_=1 x',
      'POST /pub?topic=t&source=secret x',
      'POST /pub?topic=t&source=2 x',
      'POST /topic/create?topic=t&topic=u',
      'POST /topic/pause?topic=t topic=t',
      'GET /stats?format=json&include_clients=no',
      'GET /ping?%zz',
    ]),
    [
      'POST /pub: parameter "source" is ignored',
      'POST /topic/create: parameter "topic" is repeated, and only its first value is used',
      'POST /topic/pause: the body is ignored',
      'GET /stats: the value of include_clients is not understood; use true or false or 1 or 0',
    ].map((text) => `${text} (logged once a minute)`),
  )
})

test('a parameter that a route would not honour is refused, and changes nothing', async (t) => {
  const nsqd = await runNsqd(t)
  const cases = {
    UNSUPPORTED_ARG: [
      ...['defer=30m', 'defer=1000', 'delay=1s', 'id=a', 'channel=c', 'answer=id'].map(
        (query) => `POST /mpub?topic=t&${query}`,
      ),
      ...['deffer=1', 'delayMs=9', 'countdown=9', 'Key=k', 'topic=u', 'max_attempts=1'].map(
        (query) => `POST /pub?topic=t&${query}`,
      ),
      ...JOB_OPTIONS.flatMap((name) =>
        ['pub', 'mpub'].map((path) => `POST /${path}?topic=t&${name}=1`),
      ),
      'POST /topic/create?topic=t&ttl=1h',
      'POST /topic/pause?topic=t&until=10:00',
      'GET /stats?topc=t',
      'GET /metrics?topic=t',
      'GET /peek?topic=t&offset=5',
      'GET /dead/list?topic=t&channel=c&since=1h',
    ],
    INVALID_ARG_DELAY: ['delay=60000', 'delay=soon', 'delay=1s&defer=1s'].map(
      (query) => `POST /pub?topic=t&${query}`,
    ),
    KEY_UNUSED: ['POST /pub?topic=t&key=k', 'POST /mpub?topic=t&key=k'],
    OPTION_UNUSED: [
      'POST /pub?topic=t&priority=1',
      'POST /mpub?topic=t&priority=-1',
      `POST /pub?topic=t&durable=true&headers_json=${encodeURIComponent('{"##retry":"1s"}')}`,
    ],
    INVALID_ARG_TTL: ['POST /pub?topic=t&ttl=3600', 'POST /mpub?topic=t&ttl=3600'],
    INVALID_ARG_PRIORITY: ['POST /pub?topic=t&priority=high'],
    INVALID_ARG_ANSWER: ['POST /pub?topic=t&answer=json'],
    INVALID_ARG_DURABLE: ['POST /pub?topic=t&durable=please'],
    INVALID_ARG_CLUSTER: ['POST /topic/empty?topic=t&dry_run=true&cluster=maybe'],
  }
  for (const [code, requests] of Object.entries(cases)) {
    for (const request of requests) {
      const [method = '', target = ''] = request.split(' ')
      const body = target.includes('pub?') ? 'x' : undefined
      const response = await call(nsqd.httpAddress, method, target, body)
      assert.deepEqual([response.status, JSON.parse(response.body).message], [400, code], request)
    }
  }
  assert.equal(nsqd.broker.find('t'), undefined)
})

test('at most 100 such warnings are logged', async (t) => {
  const query = Array.from({ length: 150 }, (_, i) => `p${i}`).join('&')
  const warnings = await warningsFor(t, [`GET /info?${query}`, 'GET /info?another'])
  assert.equal(warnings.length, 100)
  assert.match(warnings.at(-1)!, /no more of these are logged/)
})
