import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'

import { ManualClock } from '@tsq/broker'
import { HttpClient, silentLogger } from '@tsq/daemon'

import { AuthServers } from '../../src/auth/auth-servers.ts'
import { Grant } from '../../src/auth/grant.ts'
import { HttpAuth } from '../../src/auth/http-auth.ts'
import type { Nsqd } from '../../src/nsqd.ts'
import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { runNsqd } from '../support/nsqd.ts'

const bearer = (secret: string): Record<string, string> => ({ authorization: `Bearer ${secret}` })
const basic = (login: string): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(login).toString('base64')}`,
})

async function call(nsqd: Nsqd, line: string, headers: Record<string, string> = {}) {
  const [method = '', target = ''] = line.split(' ')
  const body = method === 'GET' ? {} : { body: 'x' }
  const response = await fetch(`http://${nsqd.httpAddress}${target}`, { method, headers, ...body })
  return { status: response.status, text: await response.text(), headers: response.headers }
}

async function startAuthServer(t: TestContext): Promise<FakeAuthServer> {
  const server = await FakeAuthServer.start()
  t.after(() => server[Symbol.asyncDispose]())
  return server
}

/** An nsqd with `--http-auth`, for which only the secret `good` is valid. */
async function startWithHttpAuth(t: TestContext, authorizations?: readonly object[]) {
  const server = await startAuthServer(t)
  server.onQuery = (response, { url }) => {
    if (!url.includes('secret=good&')) response.writeHead(403).end()
    else response.end(allowAll(authorizations === undefined ? {} : { authorizations }))
  }
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address], httpAuth: true })
  return { server, nsqd }
}

void suite('HTTP with --http-auth', () => {
  void test('requires a secret for everything except /ping', async (t) => {
    const { nsqd, server } = await startWithHttpAuth(t)
    const lines = ['GET /stats', 'GET /metrics', 'GET /config/log_level', 'POST /drain']
    for (const line of [...lines, 'POST /pub?topic=t', 'POST /topic/delete?topic=t']) {
      const { status, text, headers } = await call(nsqd, line)
      assert.equal(status, 401, line)
      assert.match(text, /AUTH_FIRST/)
      assert.match(headers.get('www-authenticate') ?? '', /^Basic realm="nsqd"/)
    }
    assert.equal(nsqd.isDraining, false)
    assert.equal(server.queries.length, 0)
    assert.equal((await call(nsqd, 'GET /ping')).text, 'OK')
  })

  void test('accepts the secret as a bearer token or as the password of any user', async (t) => {
    const { nsqd } = await startWithHttpAuth(t)
    for (const headers of [bearer('good'), basic('me:good'), basic(':good')]) {
      assert.equal((await call(nsqd, 'POST /pub?topic=t', headers)).text, 'OK')
    }
    for (const headers of [bearer('bad'), basic('good:bad')]) {
      const { status, text } = await call(nsqd, 'POST /pub?topic=t', headers)
      assert.deepEqual([status, text], [401, '{"message":"AUTH_FAILED"}'])
    }
    for (const authorization of ['good', 'Digest good', 'Basic good', 'Bearer']) {
      const { text } = await call(nsqd, 'POST /pub?topic=t', { authorization })
      assert.equal(text, '{"message":"AUTH_FIRST"}', authorization)
    }
  })

  void test("tells a subscriber which permission its channel's settings need", async (t) => {
    const { nsqd } = await startWithHttpAuth(t, [
      { topic: 'out', channels: ['mine'], permissions: ['subscribe'] },
    ])
    for (const [method, needed] of [
      ['GET', 'publish_only'],
      ['PUT', 'manage'],
    ]) {
      const line = `${method} /topic/settings?topic=out&channel=mine`
      const { status, text } = await call(nsqd, line, bearer('good'))
      assert.equal(status, 403)
      assert.match(text, new RegExp(`"UNAUTHORIZED".*needs the permission \\W+${needed}`))
    }
  })

  void test('grants the same permissions as over TCP', async (t) => {
    const { nsqd } = await startWithHttpAuth(t, [
      { topic: 'in', channels: ['.*'], permissions: ['publish'] },
      { topic: 'out', channels: ['mine'], permissions: ['subscribe'] },
    ])
    nsqd.broker.topic('out' as never)
    const cases: readonly (readonly [line: string, status: number])[] = [
      ['POST /pub?topic=in', 200],
      ['POST /mpub?topic=in', 200],
      ['POST /topic/pause?topic=in', 200],
      ['POST /pub?topic=out', 403],
      ['POST /mpub?topic=out', 403],
      ['POST /topic/delete?topic=out', 403],
      ['POST /pub?topic=out&topic=in', 403],
      ['POST /channel/create?topic=out&channel=mine', 200],
      ['GET /peek?topic=out&channel=mine', 200],
      ['POST /channel/create?topic=out&channel=other', 403],
      ['POST /channel/create?topic=in&channel=mine', 403],
      ['GET /peek?topic=out&channel=other', 403],
      ['GET /peek?topic=in', 403],
      ['GET /stats?topic=other', 200],
      ['POST /pub', 400],
    ]
    for (const [line, status] of cases) {
      const response = await call(nsqd, line, bearer('good'))
      assert.equal(response.status, status, line)
      if (line === 'GET /peek?topic=in')
        assert.match(response.text, /"UNAUTHORIZED".*name a channel/)
      else if (status === 403)
        assert.match(response.text, /"UNAUTHORIZED".*needs the permission \W+\w+/, line)
    }
  })

  void test('queries once for many requests, and rate-limits wrong secrets', async (t) => {
    const { nsqd, server } = await startWithHttpAuth(t)
    // While the clock stands still, no attempt expires.
    const nowMs = Math.ceil(nsqd.broker.clock.now())
    t.mock.method(nsqd.broker.clock, 'now', () => nowMs)
    const sendMany = (count: number, secret: (i: number) => string) =>
      Promise.all(
        Array.from({ length: count }, (_, i) => call(nsqd, 'GET /info', bearer(secret(i)))),
      )
    await sendMany(20, () => 'good')
    assert.equal(server.queries.length, 1)
    const guesses = await sendMany(80, (i) => `guess-${i}`)
    assert.equal(guesses.filter(({ status }) => status === 429).length, 30)
    assert.equal(server.queries.length, 51)
    assert.equal((await call(nsqd, 'GET /info', bearer('good'))).status, 200)
  })

  void test('requires an auth server', async (t) => {
    await assert.rejects(runNsqd(t, { httpAuth: true }), /--http-auth needs --auth-http-address/)
  })

  void test('is off by default', async (t) => {
    const { address } = await startAuthServer(t)
    const nsqd = await runNsqd(t, { authHttpAddresses: [address] })
    assert.equal((await call(nsqd, 'POST /pub?topic=t')).text, 'OK')
  })
})

void test('a grant is cached for its ttl, and a valid secret is renewed despite the rate limit', async (t) => {
  const server = await startAuthServer(t)
  const client = new HttpClient({ connectTimeoutMs: 20_000, requestTimeoutMs: 20_000 })
  t.after(() => client.close())
  const clock = new ManualClock()
  const auth = new HttpAuth(
    new AuthServers({
      addresses: [server.address],
      method: 'GET',
      client,
      clock,
      logger: silentLogger(),
    }),
  )
  const check = (secret: string): void | Promise<void> =>
    auth.check(
      {
        headers: bearer(secret),
        remoteAddress: '10.0.0.1',
        raw: { socket: {} },
        query: new Map(),
      } as never,
      undefined,
    )
  server.onQuery = (response, { url }) => {
    if (url.includes('secret=good&')) response.end(allowAll({ ttl: 60 }))
    else response.writeHead(403).end()
  }
  await check('good')
  clock.advance(59_999)
  assert.equal(check('good'), undefined)
  assert.equal(server.queries.length, 1)
  clock.advance(1)
  for (let i = 0; i < 50; i++) await assert.rejects(async () => check(`bad-${i}`), /AUTH_FAILED/)
  await assert.rejects(async () => check('bad'), /TOO_MANY_ATTEMPTS/)
  await check('good')
  assert.equal(server.queries.length, 52)
  clock.advance(1_000)
  await assert.rejects(async () => check('bad'), /AUTH_FAILED/)
})

void test('a repeated secret has a limit of its own, and works once it is valid', async () => {
  const clock = new ManualClock()
  const valid = new Set(['good'])
  const auth = new HttpAuth({
    clock,
    authenticate: async (secret) => (valid.has(String(secret)) ? new Grant(allowAll()) : undefined),
  })
  const request = { remoteAddress: '10.0.0.1', raw: { socket: {} }, query: new Map() }
  const check = async (secret: string) =>
    auth.check({ ...request, headers: bearer(secret) } as never, undefined)
  for (const secret of ['old', 'early']) {
    for (let i = 0; i <= 50; i++) await assert.rejects(check(secret), /AUTH_FAILED/)
    await assert.rejects(check(secret), /TOO_MANY_ATTEMPTS/)
  }
  await check('good')

  for (let i = 0; i < 48; i++) await assert.rejects(check(`guess-${i}`), /AUTH_FAILED/)
  // A guess that was never checked does not become a repeat.
  for (let i = 0; i < 2; i++) await assert.rejects(check('one more'), /TOO_MANY_ATTEMPTS/)

  valid.add('early')
  clock.advance(1_000)
  await assert.rejects(check('old'), /AUTH_FAILED/)
  await check('early')
})

void test('the password of an auth server is neither shown nor logged', async (t) => {
  const server = await startAuthServer(t)
  server.onQuery = (response) => response.writeHead(500).end()
  const lines: string[] = []
  const authHttpAddresses = [`http://user:hunter2@${server.address}/auth?api_key=hunter3&site=a`]
  const nsqd = await runNsqd(t, { authHttpAddresses, httpAuth: true }, (line) => lines.push(line))
  assert.equal((await call(nsqd, 'GET /info', bearer('hunter4'))).status, 401)
  assert.match(lines.join(''), /auth server http:\/\/xxx:xxx@.* failed/)
  server.onQuery = (response) => response.end(allowAll())
  const shown = await call(nsqd, 'GET /config/auth_http_addresses', bearer('hunter4'))
  const masked = `http://xxx:xxx@${server.address}/auth?api_key=xxx&site=a`
  assert.deepEqual(JSON.parse(shown.text), [masked])
  assert.doesNotMatch(lines.join(''), /hunter/)
})

void test('publish_only cannot discard, and publish does so with a warning', async (t) => {
  const server = await startAuthServer(t)
  server.onQuery = (response, { url }) => {
    const word = /secret=(\w+)/.exec(url)![1]
    const authorizations = [{ topic: 't', channels: ['.*'], permissions: [word] }]
    response.end(allowAll({ identity: word, authorizations }))
  }
  const log: string[] = []
  const options = { authHttpAddresses: [server.address], httpAuth: true }
  const nsqd = await runNsqd(t, options, (line) => log.push(line))
  const publishing = ['POST /topic/create', 'POST /pub', 'POST /mpub', 'GET /topic/settings']
  const managing = [
    'POST /message/cancel',
    'PUT /topic/settings',
    'PUT /schedule',
    'POST /schedule/delete',
    'POST /topic/pause',
    'POST /topic/empty',
    'POST /topic/empty',
    'POST /topic/delete',
  ]
  for (const word of ['publish_only', 'manage', 'publish']) {
    const refused: string[] = []
    for (const line of [...publishing, ...managing]) {
      if ((await call(nsqd, `${line}?topic=t`, bearer(word))).status === 403) refused.push(line)
    }
    assert.deepEqual(refused, word === 'publish_only' ? managing : [])
  }
  assert.deepEqual(
    log.flatMap((line) => /AUTH: (.*) to discard/.exec(line)?.[1] ?? []),
    ['/message/cancel', '/topic/empty', '/topic/delete'].map((path) => `"publish" uses ${path}`),
  )
})

void test('declare and subscribe_only set up a topic, but cannot delete or empty anything', async (t) => {
  const server = await startAuthServer(t)
  const permissions = ['declare', 'subscribe_only']
  server.onQuery = (response) =>
    response.end(allowAll({ authorizations: [{ topic: 't', channels: ['.*'], permissions }] }))
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address], httpAuth: true })
  const allowed = [
    'POST /topic/create',
    'POST /channel/create',
    'POST /pub',
    'PUT /topic/settings',
    'PUT /schedule',
    'GET /dead/list',
    'POST /dead/return',
  ]
  const refused = ['delete', 'empty', 'pause']
    .flatMap((verb) => [`POST /topic/${verb}`, `POST /channel/${verb}`])
    .concat('POST /channel/seek', 'POST /dead/drop')
  for (const line of [...allowed, ...refused]) {
    const { status } = await call(nsqd, `${line}?topic=t&channel=c`, bearer('app'))
    assert.equal(status === 403, refused.includes(line), line)
  }
})

void test('many valid secrets from one address are all accepted together', async (t) => {
  const server = await startAuthServer(t)
  const held: (() => void)[] = []
  server.onQuery = (response) => {
    held.push(() => response.end(allowAll({})))
    if (server.queries.length >= 50) for (const respond of held.splice(0)) respond()
  }
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address], httpAuth: true })
  const calls = Array.from({ length: 70 }, (_, i) => call(nsqd, 'GET /info', bearer(`s${i}`)))
  assert.deepEqual(new Set((await Promise.all(calls)).map(({ status }) => status)), new Set([200]))
})
