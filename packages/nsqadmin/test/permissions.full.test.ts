import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { Gatekeeper } from '../src/auth/gatekeeper.ts'
import { hashPassword, isPassword, parsePasswordHash } from '@tsq/daemon'

import { LoginLimit } from '../src/auth/login-limit.ts'
import { Sessions } from '../src/auth/sessions.ts'
import { parseUser } from '../src/auth/users.ts'
import { NOBODY, TestAdmin, startWithCluster } from './support/admin.ts'
import { topicName } from './support/fake-cluster.ts'

const TOPIC = encodeURIComponent(topicName(0))
/** The six writes of nsqadmin 1.3.0, and the lowest role that may make them. */
const WRITES: readonly (readonly [line: string, body: unknown, role: 'operator' | 'admin'])[] = [
  ['POST /api/topics', { topic: 'new' }, 'operator'],
  [`POST /api/topics/${TOPIC}`, { action: 'pause' }, 'operator'],
  [`POST /api/topics/${TOPIC}/channel-0`, { action: 'empty' }, 'operator'],
  [`DELETE /api/topics/${TOPIC}/channel-0`, undefined, 'admin'],
  [`DELETE /api/topics/${TOPIC}`, undefined, 'admin'],
  [`DELETE /api/nodes/${NOBODY}`, { topic: 't' }, 'admin'],
]
/** The writes that tsq adds. */
const MORE_WRITES: typeof WRITES = [
  ['POST /api/publish', { topic: topicName(0), body: 'x' }, 'operator'],
  [`PUT /api/settings?topic=${TOPIC}`, { rate: 5 }, 'operator'],
  ['POST /api/cancel', { topic: topicName(0), id: '0140010000000007' }, 'operator'],
  ['POST /api/promote', { topic: topicName(0), id: '0140010000000007' }, 'operator'],
  ['POST /api/replace', { topic: topicName(0), publish_id: 'a', body: 'x' }, 'operator'],
  ['POST /api/seek', { topic: topicName(0), channel: 'channel-0', to: '2h' }, 'operator'],
  ['POST /api/dead', { action: 'drop', topic: topicName(0), channel: 'channel-0' }, 'operator'],
  ['POST /api/bulk', { action: 'pause', targets: [{ topic: topicName(0) }] }, 'operator'],
  ['POST /api/bulk', { action: 'delete', targets: [{ topic: topicName(0) }] }, 'admin'],
  ['PUT /config/log_level', 'info', 'admin'],
]

void suite('authorization', () => {
  void test('by header matches names exactly, as in nsqadmin 1.3.0', async (t) => {
    const { admin } = await startWithCluster(t, { adminUsers: ['bob'] })
    const forbidden = [403, 'FORBIDDEN']
    for (const [line, body] of WRITES) {
      assert.deepEqual(await admin.outcome(line, body), forbidden, line)
      for (const user of ['eve', 'Bob', '']) {
        const headers = { 'x-forwarded-user': user }
        assert.deepEqual(await admin.outcome(line, body, headers), forbidden, `${user} ${line}`)
      }
      const [status] = await admin.outcome(line, body, { 'X-FORWARDED-USER': 'bob' })
      assert.equal(status, line.includes('/nodes/') ? 404 : 200, line)
    }
    assert.equal((await admin.request('GET /api/topics')).status, 200, 'anyone may read')
  })

  void test('an operator may do everything except delete and configure', async (t) => {
    const { admin } = await startWithCluster(t, { adminUsers: ['bob'], operatorUsers: ['oscar'] })
    const headers = { 'x-forwarded-user': 'oscar' }
    for (const [line, body, role] of [...WRITES, ...MORE_WRITES]) {
      const [status] = await admin.outcome(line, body, headers)
      assert.equal(status === 403, role === 'admin', line)
    }
    assert.deepEqual(
      (await admin.request('GET /api/session', undefined, headers)).json['role'],
      'operator',
    )
    assert.equal((await admin.request('GET /api/audit')).status, 403, 'the audit log names users')
    assert.equal((await admin.request('GET /api/audit', undefined, headers)).status, 200)
    const peek = `GET /api/peek?topic=${TOPIC}&channel=channel-0`
    assert.equal((await admin.request(peek)).status, 403, 'bodies are not for viewers')
    const dead = `GET /api/dead?topic=${TOPIC}&channel=channel-0`
    assert.equal((await admin.request(dead)).status, 403)
    assert.equal((await admin.request(`GET /api/tail?topic=${TOPIC}`)).status, 403)
  })

  void test('without users, a warning is logged if the address is not local', async (t) => {
    const warnings = async (httpAddress: string) => {
      const { lines } = await TestAdmin.start(t, {
        nsqdHttpAddresses: [NOBODY],
        httpAddress,
      })
      return lines.filter((line) => line.includes('WARNING: no access control')).length
    }
    assert.equal(await warnings('127.0.0.1:0'), 0)
    assert.equal(await warnings('0.0.0.0:0'), 1)
  })

  void test('without users, everything is allowed except cross-site requests', async (t) => {
    const { admin } = await startWithCluster(t)
    const line = `POST /api/topics/${TOPIC}`
    const body = { action: 'pause' }
    assert.equal((await admin.request(line, body)).status, 200)
    const host = admin.admin.httpAddress
    const cases: [Record<string, string>, number][] = [
      [{ origin: 'http://evil.example' }, 403],
      [{ origin: 'null' }, 403],
      [{ origin: `http://${host}` }, 200],
      [{ 'sec-fetch-site': 'cross-site' }, 403],
      [{ 'sec-fetch-site': 'same-site' }, 403],
      [{ 'sec-fetch-site': 'same-origin', origin: 'http://behind-a-proxy' }, 200],
    ]
    for (const [headers, status] of cases) {
      assert.equal(
        (await admin.request(line, body, headers)).status,
        status,
        JSON.stringify(headers),
      )
    }
  })

  void test('read-only mode refuses all changes', async (t) => {
    const { admin } = await startWithCluster(t, { readOnly: true })
    for (const [line, body] of [...WRITES, ...MORE_WRITES]) {
      assert.deepEqual(await admin.outcome(line, body), [403, 'READ_ONLY'], line)
    }
    assert.equal((await admin.request('GET /api/session')).json['read_only'], true)
    assert.match((await admin.request('GET /')).text, /var IS_ADMIN = false;/)
  })

  void test('configuration changes are audited', async (t) => {
    const { admin } = await startWithCluster(t)
    assert.equal((await admin.request('PUT /config/log_level', 'info')).status, 200)
    const { entries } = (await admin.request('GET /api/audit')).json as {
      entries: { action: string; message: string }[]
    }
    assert.deepEqual([entries[0]?.action, entries[0]?.message], ['config', 'log_level=info'])
  })

  void test('permission is checked before the body is read', async (t) => {
    const { admin } = await startWithCluster(t, { adminUsers: ['bob'] })
    assert.deepEqual(await admin.outcome('POST /api/topics', 'x'.repeat(1_000_000)), [
      403,
      'FORBIDDEN',
    ])
  })
})

void suite('logging in', () => {
  void test('only the page is served before login', async (t) => {
    const admin = await withUsers(t)
    for (const path of [
      'topics',
      'nodes',
      'overview',
      'summary/topics',
      'history',
      'events',
      'audit',
    ]) {
      assert.deepEqual(await admin.outcome(`GET /api/${path}`), [401, 'LOGIN_REQUIRED'], path)
    }
    assert.deepEqual(await admin.outcome('GET /config/users'), [401, 'LOGIN_REQUIRED'])
    const page = await admin.request('GET /')
    assert.equal(page.status, 200)
    assert.match(page.text, /var GRAPHITE_URL = "";/)
    assert.match(page.text, /var NSQLOOKUPD = \[\];/)
    assert.ok(!page.headers.get('content-security-policy')?.includes('graphite.example'))
    const { json } = await admin.request('GET /api/session')
    assert.deepEqual([json['mode'], json['role'], json['lookupds']], ['login', undefined, []])
  })

  void test('a session has its role, and its token for changes', async (t) => {
    const admin = await withUsers(t)
    const viewer = await logIn(admin, 'vic')
    assert.equal((await admin.request('GET /api/topics', undefined, viewer)).status, 200)
    const line = `POST /api/topics/${TOPIC}`
    assert.deepEqual(await admin.outcome(line, { action: 'pause' }, viewer), [403, 'FORBIDDEN'])

    const session = await logIn(admin, 'ann')
    const { json } = await admin.request('GET /api/session', undefined, session)
    assert.deepEqual([json['user'], json['role']], ['ann', 'admin'])
    assert.deepEqual(await admin.outcome(line, { action: 'pause' }, session), [
      403,
      'BAD_CSRF_TOKEN',
    ])
    const full = { ...session, 'x-csrf-token': String(json['csrf_token']) }
    const { entries } = (await admin.request('GET /api/audit', undefined, full)).json as {
      entries: { action: string; user: string }[]
    }
    assert.deepEqual(
      entries.map(({ action, user }) => [action, user]),
      [
        ['refused', 'ann'],
        ['login', 'ann'],
        ['refused', 'vic'],
        ['login', 'vic'],
      ],
    )
    assert.deepEqual(await admin.outcome(line, { action: 'pause' }, full), [200, ''])
    assert.deepEqual(
      (await admin.request('GET /config/users', undefined, full)).json,
      ['ann:admin', 'vic:viewer'],
      'without the hashes',
    )
    assert.equal((await admin.request('POST /api/logout', {}, full)).status, 200)
    assert.equal((await admin.request('GET /api/topics', undefined, session)).status, 401)
  })

  void test('repeating an old password does not block the new one', async (t) => {
    const admin = await withUsers(t)
    const send = (password: string) => admin.request('POST /api/login', { user: 'ann', password })
    for (let i = 0; i < 60; i++) assert.equal((await send('old')).status, 401)
    assert.equal((await send('correct horse')).status, 200)
  })

  void test('a wrong password is refused, and repeated attempts are rate limited', async (t) => {
    const admin = await withUsers(t)
    for (let i = 0; i < 5; i++) {
      const wrong = { user: 'ann', password: `guess ${i}` }
      assert.deepEqual(await admin.outcome('POST /api/login', wrong), [401, 'BAD_LOGIN'])
    }
    const right = { user: 'ann', password: 'correct horse' }
    assert.deepEqual(await admin.outcome('POST /api/login', right), [429, 'TOO_MANY_ATTEMPTS'])
    const other = { user: 'nobody', password: 'correct horse' }
    assert.deepEqual(await admin.outcome('POST /api/login', other), [401, 'BAD_LOGIN'])
    const odd = [{}, { user: 1, password: 'x' }, { user: 'x'.repeat(65), password: 'x' }]
    for (const body of odd) {
      assert.deepEqual(await admin.outcome('POST /api/login', body), [400, 'INVALID_BODY'])
    }
  })

  void test('an open nsqadmin has no login', async (t) => {
    const { admin } = await startWithCluster(t)
    const body = { user: 'a', password: 'b' }
    assert.deepEqual(await admin.outcome('POST /api/login', body), [404, 'NO_LOGIN'])
  })
})

void suite('login components', () => {
  void test('a hash matches one password, and its cost is limited', async () => {
    const text = await hashPassword('päss')
    const hash = parsePasswordHash(text)
    assert.ok(hash)
    assert.ok(await isPassword('päss', hash))
    assert.ok(await isPassword('pa\u0308ss', hash), 'another Unicode normalization')
    assert.ok(!(await isPassword('pass', hash)))
    assert.notEqual(await hashPassword('päss'), text, 'salted')
    const salt = 'A'.repeat(22)
    const key = 'A'.repeat(43)
    for (const bad of [
      '',
      'x',
      `scrypt$16384$8$1$${salt}$x`,
      `scrypt$1048576$64$1$${salt}$${key}`,
      `scrypt$1000$8$1$${salt}$${key}`,
      `scrypt$1024$0$1$${salt}$${key}`,
    ]) {
      assert.equal(parsePasswordHash(bad), undefined, bad)
    }
  })

  void test('an invalid user entry is reported without its hash', async () => {
    const hash = await hashPassword('12345678')
    assert.equal(typeof parseUser(`a:admin:${hash}`), 'object')
    for (const entry of [
      'a',
      'a:admin',
      `:admin:${hash}`,
      `a:root:${hash}`,
      `a:admin:nope`,
      `a:admin:${hash}:x`,
    ]) {
      const problem = parseUser(entry)
      assert.ok(typeof problem === 'string' && !problem.includes(hash), entry)
    }
  })

  void test('sessions expire, and the oldest are evicted at the limit', () => {
    let now = 0
    const sessions = new Sessions(1_000, () => now)
    const user = { name: 'a', role: 'viewer', hash: {} as never } as const
    const first = sessions.begin(user)
    assert.ok(sessions.find(first))
    now = 1_000
    assert.equal(sessions.find(first), undefined)
    const kept = Array.from({ length: 10_005 }, () => sessions.begin(user))
    assert.ok(sessions.count <= 10_000)
    assert.equal(sessions.find(kept[0]!), undefined)
    assert.ok(sessions.find(kept.at(-1)!))
  })

  void test('the login limit resets after five minutes', () => {
    let now = 0
    const limit = new LoginLimit(() => now)
    for (let i = 0; i < 5; i++) limit.failed('1.2.3.4', 'ann', `guess ${i}`)
    assert.equal(limit.waitMs('1.2.3.4', 'ann'), 300_000)
    assert.equal(limit.waitMs('1.2.3.4', 'bob'), 0)
    assert.equal(limit.waitMs('5.6.7.8', 'ann'), 0, 'nobody is locked out from elsewhere')
    now = 300_000
    assert.equal(limit.waitMs('1.2.3.4', 'ann'), 0)
    for (let i = 0; i < 60; i++) limit.failed('1.2.3.4', `name ${i}`, 'guess')
    assert.ok(limit.waitMs('1.2.3.4', 'fresh name') > 0, 'one address, many names')
  })

  void test('the authentication mode follows from the options', () => {
    const options = {
      adminUsers: [],
      operatorUsers: [],
      aclHttpHeader: 'X',
      readOnly: false,
      sessionLifetimeMs: 1,
    }
    assert.equal(new Gatekeeper(options, []).mode, 'open')
    assert.equal(new Gatekeeper({ ...options, operatorUsers: ['o'] }, []).mode, 'header')
  })
})

async function withUsers(t: Parameters<typeof startWithCluster>[0]): Promise<TestAdmin> {
  const hash = await hashPassword('correct horse')
  const users = [`ann:admin:${hash}`, `vic:viewer:${hash}`]
  return (
    await startWithCluster(t, {
      users,
      allowConfigFromCidr: '',
      graphiteUrl: 'http://graphite.example',
    })
  ).admin
}

async function logIn(admin: TestAdmin, user: string): Promise<Record<string, string>> {
  const response = await admin.request('POST /api/login', { user, password: 'correct horse' })
  assert.equal(response.status, 200)
  const cookie = response.headers.get('set-cookie') ?? ''
  assert.match(
    cookie,
    /^nsqadmin_session=[\w-]{43}; Path=\/; Max-Age=43200; HttpOnly; SameSite=Strict$/,
  )
  return { cookie: cookie.split(';')[0] ?? '' }
}
