// The limits of docs/reference/limits.md on what a client sends: the value itself is accepted, and the next one refused.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { checkSettings, SettingsError } from '@tsq/broker'
import { hashPassword, Pattern, resolveOptions } from '@tsq/daemon'
import { truncateReqError } from '@tsq/protocol'
import { batch, Client } from '@tsq/testing'

import { joinMembers } from '../../src/http/cluster/members.ts'
import { nsqdOptions } from '../../src/index.ts'
import { reportedFailure } from '../../src/session/commands/req.ts'
import { checkedResult, progressProblem } from '../../src/session/reports.ts'
import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const KIB = 1024
const MIB = 1024 * KIB
const HOUR_MS = 3_600_000

const x = (length: number) => 'x'.repeat(length)
const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i))
const headers = (count: number) => Object.fromEntries(times(count, (i) => [`h${i}`, 'v']))
const json = JSON.stringify
const batchOf = (messages: readonly object[]) => json({ messages })
/** Fills JSON up to this size. */
const padded = (text: string, bytes: number) => text.padEnd(bytes)
const schedule = (fields: object) =>
  ['PUT /schedule?name=s&topic=t', json({ body: 'x', every: '1h', ...fields })] as const
const RECEIVE = 'POST /receive?topic=idle&channel=c&wait=0'

type Request = readonly [line: string, body?: string | Buffer]

const REQUESTS: Record<
  string,
  readonly [limit: number, make: (n: number) => Request, refusal: RegExp]
> = {
  'topic name': [64, (n) => [`POST /pub?topic=${x(n)}`, 'x'], /INVALID_TOPIC/],
  'ephemeral topic name': [
    64,
    (n) => [`POST /pub?topic=${x(n - 10)}%23ephemeral`, 'x'],
    /INVALID_TOPIC/,
  ],
  'channel name': [
    64,
    (n) => [`POST /channel/create?topic=t&channel=${x(n)}`],
    /INVALID_ARG_CHANNEL/,
  ],
  message: [MIB, (n) => ['POST /pub?topic=t', x(n)], /MSG_TOO_BIG/],
  'message with headers': [
    MIB,
    (n) => ['POST /pub?topic=t&key=k', x(n - 2 - json({ '##key': 'k' }).length)],
    /MSG_TOO_BIG/,
  ],
  batch: [
    5 * MIB,
    (n) => [
      'POST /mpub?topic=t&binary=true',
      batch([...times(4, () => x(MIB)), x(n - 4 * MIB - 24)]),
    ],
    /BODY_TOO_BIG/,
  ],
  headers: [
    64,
    (n) => [`POST /pub?topic=t&headers_json=${json(headers(n))}`, 'x'],
    /too many 65 > 64/,
  ],
  'size of the headers': [
    32 * KIB,
    (n) => [`POST /pub?topic=t&headers_json=${json({ a: x(n - 8) })}`, 'x'],
    /too big 32769 > 32768/,
  ],
  key: [256, (n) => [`POST /pub?topic=t&key=${x(n)}`, 'x'], /256/],
  id: [256, (n) => [`POST /pub?topic=t&id=${x(n)}`, 'x'], /256/],
  delay: [HOUR_MS, (n) => [`POST /pub?topic=t&defer=${n}`, 'x'], /INVALID_DEFER/],
  'messages of /pub/batch': [
    1_000,
    (n) => [
      'POST /pub/batch?topic=t',
      batchOf(times(n, () => ({ body: 'x', headers: headers(64) }))),
    ],
    /too many messages: 1001 > 1000/,
  ],
  'size of /pub/batch': [
    5 * MIB,
    (n) => ['POST /pub/batch?topic=t', padded(batchOf([{ body: 'x' }]), n)],
    /BODY_TOO_BIG/,
  ],
  'values of /pub/batch': [
    250_000,
    // The list of messages, and for each message itself, its body, its headers and their list.
    (n) => [
      'POST /pub/batch?topic=t',
      batchOf(
        times(25, (i) => ({
          body: 'x',
          headers: { a: times(i === 0 ? n - 101 - 24 * 10_000 : 10_000, () => 1) },
        })),
      ),
    ],
    /too many JSON values.*250000.*1000 messages/,
  ],
  'largest keys': [100, (n) => [`GET /channel/keys?topic=t&channel=fair&limit=${n}`], /100/],
  'page of a list': [
    1_000,
    (n) => [`GET /channel/messages?topic=idle&channel=c&state=waiting&limit=${n}`],
    /1000/,
  ],
  "schedule's name": [
    64,
    (n) => [`PUT /schedule?name=${x(n)}&topic=t`, json({ body: 'x', every: '1h' })],
    /64|NAME/,
  ],
  "schedule's body": [16 * KIB, (n) => schedule({ body: x(n) }), /16384|16 ?KiB/],
  "schedule's interval": [366 * 86_400, (n) => schedule({ every: `${n}s` }), /366/],
  'cron pattern': [
    256,
    (n) =>
      schedule({
        every: undefined,
        cron: `${'0,'.repeat(123)}${n % 2 === 0 ? '10' : '1,2'} 2 * * *`,
      }),
    /256/,
  ],
  'missed runs': [1_000, (n) => schedule({ missed: 'all', max_missed: n }), /1000/],
  'messages per response': [1_000, (n) => [`${RECEIVE}&max=${n}`], /1000/],
  "consumer's request": [4 * MIB, (n) => [RECEIVE, padded('{}', n)], /BODY_TOO_BIG/],
  wait: [120_000, (n) => [`POST /receive?topic=t&channel=fair&max=1&wait=${n}ms`], /2m|120/],
  lease: [24 * HOUR_MS, (n) => [`${RECEIVE}&lease=${n}ms`], /1d/],
  'URL and headers': [
    272 * KIB,
    (n) => [`GET /ping?${x(n - 200 + (n > 272 * KIB ? 200 : 0))}`],
    /exceed 278528 bytes/,
  ],
}

test('requests', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=fair')
  await call(
    nsqd.httpAddress,
    'PUT',
    '/topic/settings?topic=t&channel=fair',
    json({ fair_by: 'key' }),
  )
  await post(nsqd, '/topic/create?topic=idle')
  await post(nsqd, '/channel/create?topic=idle&channel=c')
  const send = ([line, body]: Request) => {
    const [method, target] = line.split(' ') as [string, string]
    return call(nsqd.httpAddress, method, target.replaceAll(/["{}]/g, encodeURIComponent), body)
  }
  for (const [name, [limit, make, refusal]] of Object.entries(REQUESTS)) {
    await t.test(`${name}: ${limit}`, async () => {
      const at = await send(make(limit))
      assert.equal(at.status, 200, at.body)
      const beyond = await send(make(limit + 1))
      assert.ok(beyond.status >= 400 && beyond.status < 500, `${beyond.status}`)
      assert.match(beyond.body.replaceAll('\\u003e', '>'), refusal)
    })
  }
})

test('tokens per request: 1000', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/mpub?topic=t', 'x\n'.repeat(1_001))
  const tokens: string[] = []
  while (tokens.length < 1_001) {
    const { body } = await call(nsqd.httpAddress, 'POST', '/receive?topic=t&channel=c&max=1000')
    tokens.push(...JSON.parse(body).messages.map(({ token }: { token: string }) => token))
  }
  assert.match((await call(nsqd.httpAddress, 'POST', '/finish', json(tokens))).body, /1000/)
  assert.equal((await call(nsqd.httpAddress, 'POST', '/finish', json(tokens.slice(1)))).status, 200)
})

test('a batch with far too many messages is told the limit', async (t) => {
  const nsqd = await runNsqd(t)
  for (const count of [20_000, 300_000]) {
    const body = batchOf(times(count, () => ({ body: 'x' })))
    assert.match(
      (await call(nsqd.httpAddress, 'POST', '/pub/batch?topic=t', body)).body,
      /\b1000\b/,
    )
  }
})

const subscribed = async (client: Client, line: string) => {
  await client.request('SUB idle c')
  client.command(line)
  return client.request('CLS')
}

const pubLine = (bytes: number) => 'PUB t '.padEnd(bytes - 1, 'x')

test('commands', async (t) => {
  const nsqd = await runNsqd(t)
  const commands: Record<
    string,
    readonly [number, (client: Client, n: number) => Promise<string>, RegExp]
  > = {
    PUB: [MIB, (client, n) => client.request('PUB t', x(n)), /too big 1048577 > 1048576/],
    MPUB: [
      5 * MIB,
      (client, n) =>
        client.request('MPUB t', batch([...times(4, () => x(MIB)), x(n - 4 * MIB - 24)])),
      /too big 5242881 > 5242880/,
    ],
    DPUB: [HOUR_MS, (client, n) => client.request(`DPUB t ${n}`, 'x'), /out of range/],
    RDY: [2_500, (client, n) => subscribed(client, `RDY ${n}`), /out of range 0-2500/],
    IDENTIFY: [
      64 * KIB,
      (client, n) => client.request('IDENTIFY', padded('{}', n)),
      /too big 65537 > 65536/,
    ],
    msg_timeout: [
      900_000,
      (client, n) => client.request('IDENTIFY', json({ msg_timeout: n })),
      /msg timeout \(900001\) is invalid/,
    ],
  }
  const open = async () => {
    const client = await Client.open(nsqd.tcpAddress)
    t.after(() => client.close())
    return client
  }
  for (const [name, [limit, run, refusal]] of Object.entries(commands)) {
    await t.test(`${name}: ${limit}`, async () => {
      assert.match(await run(await open(), limit), /^(?:OK|CLOSE_WAIT)$/)
      assert.match(await run(await open(), limit + 1).catch(String), refusal)
    })
  }
  await t.test('command line: 16384', async () => {
    assert.equal(await (await open()).request(pubLine(16 * KIB), 'x'), 'OK')
    const client = await open()
    client.command(pubLine(16 * KIB + 1), 'x')
    await client.ended()
  })
})

const weights = (count: number) => times(count, (i) => `k${i}:1`).join()
const conditions = (count: number) => times(count, (i) => `header:h${i} in a`).join(' and ')
const filterOf = (length: number) =>
  `json:/a in ${times(9, (i) => `${i}${x(98)}`).join()},`.padEnd(length, 'y')

/** The last value that is accepted, and the first that is not. */
const SETTINGS: readonly (readonly [name: string, at: unknown, beyond: unknown])[] = [
  ['dedupe_count', 10_000_000, 10_000_001],
  ['dedupe_for', '86400s', '86401s'],
  ['max_tracked_ids', 100_000_000, 100_000_001],
  ['partitions', 12, 13],
  ['fair_weights', weights(100), weights(101)],
  [
    'fair_weights',
    times(5, (i) => `${i}${x(i === 0 ? 197 : 196)}:1`).join(),
    times(5, (i) => `${i}${x(i < 2 ? 197 : 196)}:1`).join(),
  ],
  ['fair_weights', 'a:1000', 'a:1001'],
  ['fair_weights', 'a:1', 'a:0'],
  ['order_by', `json:${'/a'.repeat(8)}`, `json:${'/a'.repeat(9)}`],
  ['order_by', `json:/${x(255)}`, `json:/${x(256)}`],
  ['keep_finished', '1s', '999ms'],
  ['keep_finished', '3650d', `${3_650 * 86_400 + 1}s`],
  ['keep_finished', '10000000', '10000001'],
  ['rate', '1000000000/366d', '1000000001/366d'],
  ['rate', '1/366d', `1/${366 * 86_400 + 1}s`],
  ['rate', '1/10ms', '1/9ms'],
  ['filter', conditions(8), conditions(9)],
  ['filter', filterOf(1_000), filterOf(1_001)],
  ['alert_after', '1s', '999ms'],
  ['alert_after', '3650d', `${3_650 * 86_400 + 1}s`],
]

for (const [name, at, beyond] of SETTINGS) {
  test(`the setting ${name}=${String(at).slice(0, 30)}`, () => {
    const check = (value: unknown) =>
      checkSettings({ [name]: value }, name === 'filter' ? 'channel' : 'topic', {
        maxReqTimeoutMs: HOUR_MS,
      })
    assert.ok(name in check(at))
    assert.throws(() => check(beyond), SettingsError)
  })
}

const kindOf = (flag: string, value: number) =>
  resolveOptions(nsqdOptions, { program: 'nsqd', argv: [`--${flag}=${value}`], env: {} }).kind

for (const [flag, at, beyond] of [
  ['node-id', 1_023, 1_024],
  ['node-id', 0, -1],
  ['replicate-max-bytes', 16 * MIB, 16 * MIB - 1],
] as const) {
  test(`--${flag}=${at}`, () => {
    assert.deepEqual([kindOf(flag, at), kindOf(flag, beyond)], ['options', 'error'])
  })
}

test("a user's name: 64", async (t) => {
  const password_hash = await hashPassword('a long password')
  const authorizations = [{ topic: '.*', permissions: ['publish'] }]
  const start = (name: string) => runNsqd(t, { users: [{ name, password_hash, authorizations }] })
  await start(x(64))
  await assert.rejects(start(x(65)), /64/)
})

test('schedules: 1000', async (t) => {
  const nsqd = await runNsqd(t)
  const put = (i: number) =>
    call(
      nsqd.httpAddress,
      'PUT',
      `/schedule?name=s${i}&topic=t`,
      json({ body: 'x', cron: '0 0 29 2 *' }),
    )
  for (let from = 0; from < 1_000; from += 50) {
    const responses = await Promise.all(times(50, (i) => put(from + i)))
    assert.deepEqual(new Set(responses.map(({ status }) => status)), new Set([200]))
  }
  assert.match((await put(1_000)).body, /1000|TOO_MANY/)
})

test("a job's result: 1 MiB, its progress: 4 KiB, and its error: 1 KiB", () => {
  assert.equal(checkedResult({ json: json(x(MIB - 2)) }).error, undefined)
  assert.match(checkedResult({ json: json(x(MIB - 1)) }).error!, /1048576|1 MiB/)
  assert.equal(progressProblem(json(x(4 * KIB - 2))), undefined)
  assert.match(progressProblem(json(x(4 * KIB - 1)))!, /4096|4 KiB/)
  assert.equal(truncateReqError(x(KIB)), x(KIB))
  assert.equal(Buffer.byteLength(truncateReqError(x(KIB + 1))), KIB)
})

test("a dead letter's stack: 4 KiB", () => {
  const [at, beyond] = [4 * KIB, 4 * KIB + 1].map(
    (bytes) => (reportedFailure(true, 'e', x(bytes)) as { stack: string }).stack,
  )
  assert.deepEqual([at, Buffer.byteLength(beyond!)], [x(4 * KIB), 4 * KIB])
})

test('the wait for another node: 8 s for a read, 30 s for a change', async () => {
  const waitsMs: number[] = []
  const coordinator = {
    peers: { others: [{ id: 'b', address: 'b' }] },
    routes: { send: (_node: string, _call: object, ms: number) => waitsMs.push(ms) },
  }
  const host = { addresses: { http: 'a' }, replication: { coordinator } }
  const [, other] = joinMembers(host as never, [])(undefined, {} as never).all()
  for (const method of ['GET', 'POST']) await other!.run({ method, url: '/', body: '' })
  assert.deepEqual(waitsMs, [8_000, 30_000])
})

test('authorization pattern: 1000', () => {
  assert.ok(new Pattern(x(1_000)))
  assert.throws(() => new Pattern(x(1_001)), /longer than 1000 characters/)
})

test('remembered request_ids: 1024', async (t) => {
  const nsqd = await runNsqd(t)
  const empty = (id: number) => post(nsqd, `/topic/empty?topic=t%23ephemeral&request_id=r${id}`)
  const depthAfterRepeat = async () => {
    await post(nsqd, '/pub?topic=t%23ephemeral', 'x')
    await empty(0)
    return JSON.parse((await call(nsqd.httpAddress, 'GET', '/stats?format=json')).body).topics[0]
      .depth
  }
  await post(nsqd, '/pub?topic=t%23ephemeral', 'x')
  for (let id = 0; id < 1_024; id++) await empty(id)
  assert.equal(await depthAfterRepeat(), 1)
  await empty(1_024)
  assert.equal(await depthAfterRepeat(), 0)
})
