// The routes for HTTP consumers on a real nsqd, as people and their libraries call them.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test, type TestContext } from 'node:test'

import type { StatsSnapshot } from '@tsq/admin/stats'
import { findFreePort, until } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { call, get, getJson, post } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'
import { outcomesIn, type Reply, seenIn, tokensIn } from './socketless.ts'

const RECEIVE = '/receive?topic=t&channel=c'

/** Like `curl -d`, which calls every body a form. */
async function send(nsqd: Nsqd, target: string, body: string | object = '', headers = {}) {
  const response = await fetch(`http://${nsqd.httpAddress}${target}`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-www-form-urlencoded', ...headers },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  })
  const json = (await response.json()) as Reply & { lease_ms: number }
  return { ...json, status: response.status }
}

async function withMessages(t: TestContext, ...bodies: string[]): Promise<Nsqd> {
  const nsqd = await runNsqd(t)
  for (const body of bodies) await post(nsqd, '/pub?topic=t', body)
  return nsqd
}

const untilWaiting = ({ httpConsumers }: Nsqd, count: number): Promise<unknown> =>
  until(`${count} requests wait`, () => httpConsumers.waitingCount === count)

test('a message has its ids, headers and body, and a binary body arrives whole', async (t) => {
  const nsqd = await runNsqd(t)
  const text = '\uFEFF"grüß"\n\u0000 \uFFFD 😀'
  const binary = Buffer.from([0xff, 0, 0xc3, 0x28])
  await call(nsqd.httpAddress, 'PUT', '/topic/settings?topic=t', '{"order_by":"key"}')
  await fetch(`http://${nsqd.httpAddress}/pub?topic=t&id=trial%2217&key=ann`, {
    method: 'POST',
    headers: { 'x-nsqext-tenant': 'acme' },
    body: text,
  })
  for (const body of [binary, 'text']) await call(nsqd.httpAddress, 'POST', '/pub?topic=t', body)
  const { messages, lease_ms: leaseMs } = await send(nsqd, `${RECEIVE}&max=2`)
  const { token, id, published_ms: publishedMs, ...rest } = messages[0]!
  assert.deepEqual(rest, {
    attempts: 1,
    publish_id: 'trial"17',
    key: 'ann',
    headers: { '##id': 'trial"17', '##key': 'ann', tenant: 'acme' },
    body: text,
  })
  assert.match(token, new RegExp(`^${id}[\\w.-]+$`))
  assert.ok(publishedMs >= nsqd.startedAt.getTime() - 1_000 && publishedMs <= Date.now() + 1_000)
  assert.deepEqual(
    [messages[1]!.body, messages[1]!.body_base64, messages[1]!.headers, leaseMs],
    [undefined, binary.toString('base64'), {}, 60_000],
  )
  const [encoded] = (await send(nsqd, `${RECEIVE}&encoding=base64`)).messages
  assert.equal(encoded!.body_base64, btoa('text'))
})

test('parameters and tokens are read from the query, a form or JSON', async (t) => {
  const nsqd = await withMessages(t, ...Array.from({ length: 16 }, () => 'm'))
  const spellings: ((a: string, b: string) => [string, string | object])[] = [
    (a, b) => ['/finish', { tokens: [a, b] }],
    (a, b) => ['/finish', [a, b]],
    (a, b) => [`/finish?token=${a}`, { token: b }],
    (a, b) => ['/finish', `token=${a}&token=${b}\n`],
    (a, b) => [`/finish?tokens=${a},${b}`, ''],
    (a, b) => [`/finish?token=${a}&token=${b}`, ''],
    (a, b) => ['/extend', { tokens: [a, b], lease: null }],
    (a, b) => ['/receive', `topic=t&channel=c&wait=0&finish=${a},${b}`],
  ]
  for (const spell of spellings) {
    const [a, b] = tokensIn(await send(nsqd, '/receive', { topic: 't', channel: 'c', max: 2 }))
    const reply = await send(nsqd, ...spell(a!, b!))
    assert.deepEqual(reply.results, [
      { token: a, outcome: 'ok' },
      { token: b, outcome: 'ok' },
    ])
  }
  assert.deepEqual(await send(nsqd, '/finish', { tokens: null }), { status: 200, results: [] })
})

test('an empty token is missing, and an empty list is not', async (t) => {
  const nsqd = await withMessages(t, 'a')
  for (const path of ['/finish', '/extend', '/requeue', '/postpone', '/reject']) {
    for (const body of [
      'token=',
      'token=+',
      'token=,',
      'token=&token=',
      { token: '' },
      { token: null },
    ]) {
      const { status, message } = await send(nsqd, path, body)
      assert.deepEqual([status, message], [400, 'MISSING_ARG_TOKEN'], JSON.stringify(body))
    }
    for (const body of ['tokens=', [], { token: [] }, { token: '', tokens: [] }])
      assert.deepEqual(await send(nsqd, path, body), { status: 200, results: [] })
  }
  const [token] = tokensIn(await send(nsqd, `${RECEIVE}&finish=`))
  const { results } = await send(nsqd, '/finish', { token: '', tokens: [token] })
  assert.deepEqual(results, [{ token, outcome: 'ok' }])
})

test('durations are read as Go, Python and people write them', async (t) => {
  const nsqd = await runNsqd(t)
  for (const lease of ['90s', '1m30s', '1.5m', '90000ms', '90 seconds', '0:01:30', 'PT1M30S'])
    assert.equal((await send(nsqd, RECEIVE, { lease, wait: 0 })).lease_ms, 90_000, lease)
})

test('each error names its cause, and nothing is applied', async (t) => {
  const nsqd = await withMessages(t, 'a')
  const [message] = (await send(nsqd, RECEIVE)).messages
  const { token, id } = message!
  const cases: [string, string | object, string, RegExp][] = [
    ['/receive', '', 'MISSING_ARG_TOPIC', /name the topic/],
    ['/receive?topic=t', '', 'MISSING_ARG_CHANNEL', /quote the URL/],
    ['/receive?topic=a/b&channel=c', '', 'INVALID_ARG_TOPIC', /letters, digits/],
    [`${RECEIVE}&wait=20`, '', 'INVALID_ARG_WAIT', /with a unit, such as 20s or 20ms/],
    [RECEIVE, { lease: 30, finish: [token] }, 'INVALID_ARG_LEASE', /such as 30s/],
    [`${RECEIVE}&wait=1h`, '', 'INVALID_ARG_WAIT', /at most 2m, not 1h/],
    [`${RECEIVE}&wait=-1s`, '', 'INVALID_ARG_WAIT', /at least 0s/],
    [`${RECEIVE}&wait=soon`, '', 'INVALID_ARG_WAIT', /not "soon"/],
    [`${RECEIVE}&lease=10ms`, '', 'INVALID_ARG_LEASE', /at least 1s/],
    [`${RECEIVE}&lease=25h`, [token], 'INVALID_ARG_LEASE', /at most 1d .*max_run_time/],
    [`${RECEIVE}&max=0`, '', 'INVALID_ARG_MAX', /from 1 to 1000/],
    [`${RECEIVE}&leese=1m`, '', 'UNSUPPORTED_ARG', /did you mean lease\?/],
    [RECEIVE, { visibility: null }, 'UNSUPPORTED_ARG', /takes topic, channel, max/],
    [RECEIVE, { topic: 'u' }, 'UNSUPPORTED_ARG', /"topic" is given twice/],
    [RECEIVE, { max: true }, 'INVALID_BODY', /max must be a string or a number/],
    ['/finish', '', 'MISSING_ARG_TOKEN', /"tokens"/],
    ['/finish', `{'tokens':['${token}']}`, 'INVALID_BODY', /not valid JSON/],
    ['/finish', { tokens: [message] }, 'INVALID_BODY', /each message's "token"/],
    ['/finish', { tokens: [token, null] }, 'INVALID_BODY', /list of strings/],
    ['/finish', { tokens: [token, id] }, 'INVALID_ARG_TOKEN', /is a message id/],
    ['/finish', [token, token.slice(0, 34)], 'INVALID_ARG_TOKEN', /is not a token/],
    ['/finish', [`${token}"`], 'INVALID_ARG_TOKEN', /is not a token/],
    ['/finish', Array(1_001).fill(token), 'INVALID_ARG_TOKEN', /1001 > 1000/],
    ['/requeue?delay=4000d', [token], 'INVALID_ARG_DELAY', /at most 3650d .*max_delay/],
    ['/extend?lease=25h', [token], 'INVALID_ARG_LEASE', /at most 1d/],
  ]
  for (const [target, body, code, detail] of cases) {
    const reply = await send(nsqd, target, body)
    assert.deepEqual([reply.status, reply.message], [400, code], target)
    assert.match(reply.detail!, detail)
  }
  assert.deepEqual(outcomesIn(await send(nsqd, '/finish', [token])), ['ok'])
})

test('a receive respects the limits on topics and consumers, and can begin in the past', async (t) => {
  const nsqd = await runNsqd(t, { autoCreateTopics: false, maxChannelConsumers: 1 })
  assert.equal((await send(nsqd, RECEIVE)).message, 'TOPIC_NOT_FOUND')
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=first')
  await post(nsqd, '/pub?topic=t', 'a')
  assert.equal((await send(nsqd, `${RECEIVE}&from=channel:none`)).message, 'CHANNEL_NOT_FOUND')
  assert.deepEqual(seenIn(await send(nsqd, `${RECEIVE}&from=beginning`)), ['a/1'])
  const { status, detail } = await send(nsqd, `${RECEIVE}&client_id=second`)
  assert.deepEqual([status, /--max-channel-consumers/.test(detail!)], [503, true])
})

test('a dead letter has the error and the name of its worker', async (t) => {
  const nsqd = await withMessages(t, 'a', 'b')
  await call(nsqd.httpAddress, 'PUT', '/topic/settings?topic=t', '{"max_attempts":1}')
  const [a, b] = tokensIn(await send(nsqd, `${RECEIVE}&max=2&client_id=mailer-1`))
  await send(nsqd, '/reject', { token: a, error: 'no such user', stack: 'line 1\nline 2' })
  await send(nsqd, '/requeue', `token=${b}&error=timed+out`)
  let headers: Record<string, string>[] = []
  await until('both are dead letters', async () => {
    const dead = (await getJson(nsqd, '/dead/list?topic=t&channel=c')) as Reply
    headers = dead.messages.map((one) => one.headers as Record<string, string>)
    return headers.length === 2
  })
  assert.deepEqual(
    headers.map((one) => [one['##dead_why'], one['##dead_error'], one['##dead_stack']]),
    [
      ['rejected', 'no such user', 'line 1\nline 2'],
      ['requeued', 'timed out', undefined],
    ],
  )
  assert.match(JSON.stringify(headers[0]), /mailer-1 \(HTTP 127\.0\.0\.1:\d+\)/)
})

test('a token at another nsqd names its own, even if both have the same ids', async (t) => {
  const [right, wrong] = [await withMessages(t, 'a'), await withMessages(t, 'a')]
  const tokens = tokensIn(await send(right, RECEIVE))
  const own = tokensIn(await send(wrong, RECEIVE))
  const reply = await send(wrong, '/finish', [...tokens, ...own])
  assert.deepEqual([reply.status, reply.message], [409, 'WRONG_NODE'])
  assert.ok(reply.detail!.includes(right.httpAddress))
  assert.deepEqual(reply.results, [
    { token: tokens[0], outcome: 'wrong_node', node: right.httpAddress },
    { token: own[0], outcome: 'ok' },
  ])
})

test('a shutdown ends the waits, and a token outlasts a restart at another address', async (t) => {
  const dataPath = await temporaryFolder(t)
  const first = await runNsqd(t, { dataPath, broadcastHttpPort: await findFreePort() })
  await post(first, '/pub?topic=t', 'a')
  const tokens = tokensIn(await send(first, RECEIVE))
  const waiting = send(first, `${RECEIVE}&wait=2m`)
  await untilWaiting(first, 1)
  await first.close()
  assert.deepEqual((await waiting).messages, [])
  const second = await runNsqd(t, { dataPath })
  assert.deepEqual(outcomesIn(await send(second, '/finish', tokens)), ['ok'])
  await second.close()
})

test('a consumer is in /stats and /metrics between two requests', async (t) => {
  const nsqd = await withMessages(t, 'a', 'b')
  const agent = { 'user-agent': 'python-httpx/0.28' }
  const [a] = tokensIn(await send(nsqd, `${RECEIVE}&max=2&client_id=w1`, '', agent))
  await send(nsqd, '/finish', [a])
  const stats = (await getJson(nsqd, '/stats?format=json')) as StatsSnapshot
  const { clients, client_count: count } = stats.topics![0]!.channels[0]!
  const { version, client_id: id, user_agent: userAgent, ...client } = clients![0]!
  assert.deepEqual([count, version, id, userAgent], [1, 'HTTP', 'w1', 'python-httpx/0.28'])
  assert.deepEqual([client.message_count, client.in_flight_count, client.finish_count], [2, 1, 1])
  assert.match(await get(nsqd, '/stats'), /\[HTTP 127\.0\.0\.1:\d+ python-httpx/)
  const metrics = await get(nsqd, '/metrics')
  assert.match(metrics, /^nsqd_clients\{role="consumer"\} 1$/m)
  assert.match(metrics, /^nsqd_http_tokens_total\{outcome="ok"\} 1$/m)
  assert.equal(nsqd.httpPublishes.fast + nsqd.httpPublishes.standard, 2)
})

test('every route needs the permission to subscribe to the channel of each token', async (t) => {
  await using server = await FakeAuthServer.start()
  server.onQuery = (response, { url }) => {
    const channels = [/secret=(\w+)/.exec(url)![1]]
    const own = { topic: 't', channels, permissions: ['subscribe'] }
    const publishing = { topic: 't', channels: ['.*'], permissions: ['publish'] }
    response.end(allowAll({ authorizations: [own, publishing] }))
  }
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address], httpAuth: true })
  const [c, d] = [{ authorization: 'Bearer c' }, { authorization: 'Bearer d' }]
  await fetch(`http://${nsqd.httpAddress}/pub?topic=t`, { method: 'POST', headers: c, body: 'a' })
  assert.equal((await send(nsqd, RECEIVE)).status, 401)
  assert.equal((await send(nsqd, '/receive', { topic: 't', channel: 'c' }, d)).status, 403)
  const tokens = tokensIn(await send(nsqd, '/receive?topic=t', { channel: 'c' }, c))
  const others = ['/finish', '/extend', '/requeue', '/postpone', '/reject']
  for (const target of [...others, '/receive?topic=t&channel=d']) {
    assert.equal((await send(nsqd, target, tokens)).status, 401, target)
    assert.equal((await send(nsqd, target, tokens, d)).status, 403, target)
  }
  assert.deepEqual(outcomesIn(await send(nsqd, '/finish', tokens, c)), ['ok'])
})

for (const httpFastPath of [true, false]) {
  const open = async (nsqd: Nsqd) => {
    const socket = connect(nsqd.httpPort, '127.0.0.1').on('error', () => {})
    await once(socket, 'connect')
    socket.write(`POST ${RECEIVE} HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}`)
    return socket
  }
  const parser = httpFastPath ? 'the fast path' : "Node's parser"

  test(`a client that gives up gets no message, with ${parser}`, async (t) => {
    const nsqd = await runNsqd(t, { httpFastPath })
    const sockets = [await open(nsqd), await open(nsqd)]
    await untilWaiting(nsqd, 2)
    sockets[0]!.destroy()
    sockets[1]!.resetAndDestroy()
    await untilWaiting(nsqd, 0)
    await post(nsqd, '/pub?topic=t', 'a')
    assert.deepEqual(seenIn(await send(nsqd, RECEIVE)), ['a/1'])
  })

  test(`a response that is cut off costs no attempt, with ${parser}`, async (t) => {
    const nsqd = await runNsqd(t, { httpFastPath, maxMsgSize: 4 << 20 })
    // Each byte takes six in JSON, so the response exceeds the kernel's buffers.
    await post(nsqd, '/pub?topic=t', '\u0001'.repeat(4 << 20))
    const socket = await open(nsqd)
    await once(socket, 'readable')
    socket.resetAndDestroy()
    const [message] = (await send(nsqd, `${RECEIVE}&encoding=base64&wait=5s`)).messages
    assert.equal(message?.attempts, 1)
  })

  test(`a response on a closing connection keeps its leases, with ${parser}`, async (t) => {
    const nsqd = await runNsqd(t, { httpFastPath })
    await post(nsqd, '/pub?topic=t', 'x'.repeat(500_000))
    const { body } = await call(nsqd.httpAddress, 'POST', RECEIVE, '{}')
    const tokens = tokensIn(JSON.parse(body) as Reply)
    assert.deepEqual(outcomesIn(await send(nsqd, '/finish', tokens)), ['ok'])
  })
}

test('a channel gets the defaults of events, and shares the messages that were waiting', async (t) => {
  const nsqd = await withMessages(t, 'one')
  await send(nsqd, '/receive?topic=t&channel=cache%23ephemeral&wait=0')
  for (const channel of ['c', 'd', 'e&from=beginning', 'f']) {
    if (channel === 'f') await post(nsqd, '/channel/create?topic=t&channel=f&from=beginning')
    const target = `/receive?topic=t&channel=${channel}&wait=0`
    const [message] = (await send(nsqd, target)).messages
    assert.equal(message?.body, 'one', channel)
    await send(nsqd, '/requeue', [message.token])
    assert.deepEqual((await send(nsqd, target)).messages, [], channel)
    const path = `/topic/settings?topic=t&channel=${channel[0]}`
    const { settings } = JSON.parse(await get(nsqd, path)) as { settings: Record<string, unknown> }
    assert.deepEqual([settings['retry'], settings['max_attempts']], ['10s..1h', 5], channel)
  }
})

test('a message can be postponed beyond an hour', async (t) => {
  const nsqd = await withMessages(t, 'one')
  const [message] = (await send(nsqd, RECEIVE)).messages
  assert.equal((await send(nsqd, '/postpone?delay=30d', [message!.token])).status, 200)
  const { messages } = JSON.parse(await get(nsqd, '/peek?topic=t&channel=c&state=deferred'))
  assert.ok(messages[0].due > Date.now() + 29 * 86_400_000)
})
