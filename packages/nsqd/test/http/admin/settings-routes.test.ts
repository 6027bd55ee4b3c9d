import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { Client } from '@tsq/testing'

import { Nsqd } from '../../../src/index.ts'
import { call, get, getJson, post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const PATH = '/topic/settings?topic=t'

/** A response with the effective values of the three settings under test. */
function summary(response: unknown): object {
  const { settings, ...rest } = response as { settings: Record<string, unknown> }
  const { max_depth: depth, when_full: full, rate } = settings
  return { ...rest, settings: [depth, full, rate] }
}

async function put(nsqd: Nsqd, target: string, settings: object): Promise<[number, unknown]> {
  const { status, body } = await call(nsqd.httpAddress, 'PUT', target, JSON.stringify(settings))
  return [status, JSON.parse(body)]
}

void test('settings are set, shown with their source, and removed', async (t) => {
  const topics = [{ match: '*', rate: 7 }]
  const nsqd = await runNsqd(t, { topics })
  const expected = {
    settings: [0, 'refuse', 7],
    own: {},
    from: { rate: '*' },
    channels: {},
    warnings: [],
  }
  assert.deepEqual(summary((await put(nsqd, PATH, {}))[1]), { ...expected, created: true })
  await post(nsqd, '/channel/create?topic=t&channel=c')
  const [, channelResponse] = await put(nsqd, `${PATH}&channel=c`, { 'max-depth': '1024MB' })
  assert.deepEqual(summary(channelResponse), {
    settings: ['1GB', 'refuse', 7],
    own: { max_depth: '1GB' },
    from: { rate: '*' },
    channels: {},
    warnings: [],
  })
  const channels = { c: { max_depth: '1GB' } }
  assert.deepEqual(summary(await getJson(nsqd, PATH)), { ...expected, channels })
  await put(nsqd, `${PATH}&channel=c`, { max_depth: null })
  assert.deepEqual(summary(await getJson(nsqd, PATH)), expected)
  assert.match(await get(nsqd, '/info'), /"features":\["settings"/)
})

void test('invalid settings are refused with every reason, and nothing changes', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  const why =
    'INVALID_SETTING rate="fast": must be a number from 0.1 to 1000000, or 0 for unlimited'
  assert.deepEqual(await put(nsqd, PATH, { rate: 'fast', max_dept: 5, when_full: 'refuse' }), [
    400,
    { message: `${why}; max_dept: unknown, did you mean max_depth?` },
  ])
  assert.deepEqual(await put(nsqd, PATH, []), [
    400,
    { message: 'INVALID_SETTING the body must be a JSON object' },
  ])
  assert.deepEqual(((await getJson(nsqd, PATH)) as { own: unknown }).own, {})
  const cases: readonly [string, string, number, string][] = [
    ['GET', '/topic/settings', 400, 'MISSING_ARG_TOPIC'],
    ['GET', '/topic/settings?topic=other', 404, 'TOPIC_NOT_FOUND'],
    ['GET', `${PATH}&channel=c`, 404, 'CHANNEL_NOT_FOUND'],
    ['PUT', `${PATH}&channel=c`, 404, 'CHANNEL_NOT_FOUND'],
    ['PUT', '/topic/settings?topic=other&channel=c', 404, 'TOPIC_NOT_FOUND'],
  ]
  for (const [method, target, status, message] of cases) {
    const response = await call(nsqd.httpAddress, method, target, method === 'PUT' ? '{}' : '')
    assert.deepEqual([response.status, response.body], [status, `{"message":"${message}"}`])
  }
  assert.equal((await put(nsqd, '/topic/settings?topic=other', { rate: 'fast' }))[0], 400)
  assert.equal(nsqd.broker.find('other'), undefined, 'a refused change creates no topic')
})

void test('a full topic refuses publishes over TCP and HTTP, and counts them', async (t) => {
  const nsqd = await runNsqd(t, { topics: [{ match: 't', max_depth: 2 }] })
  await post(nsqd, '/pub?topic=t', 'a')
  await post(nsqd, '/mpub?topic=t', 'b\nc')
  const refused = await call(nsqd.httpAddress, 'POST', '/mpub?topic=t', 'd\ne')
  assert.equal(refused.status, 503)
  assert.match(refused.body, /^\{"message":"TOPIC_FULL","detail":"t is full: .*max_depth is 2"\}$/)
  const client = await Client.open(nsqd.tcpAddress)
  assert.equal(
    await client.publish('t', 'f'),
    'E_PUB_FAILED PUB failed t is full: 3 waiting, max_depth is 2',
  )
  const [topic] = ((await getJson(nsqd, '/stats?format=json')) as { topics: object[] }).topics
  assert.equal((topic as { refused_count: number }).refused_count, 3)
  assert.match(await get(nsqd, '/metrics'), /^nsqd_topic_refused_total\{topic="t"\} 3$/m)
  await put(nsqd, PATH, { max_depth: 0 })
  await post(nsqd, '/pub?topic=t', 'g')
})

void test('settings in options are checked at the start', async () => {
  await assert.rejects(Nsqd.start({ topics: [{ match: 'a', ratee: 1 }, { rate: 1 }] }), {
    message:
      'topics "a": ratee: unknown, did you mean rate?; ' +
      'topics undefined: match: must be the name of a topic, or a pattern such as orders.*',
  })
})

void test('ambiguous numbers are refused, or reported as understood', async (t) => {
  const nsqd = await runNsqd(t)
  const refused = await call(nsqd.httpAddress, 'PUT', PATH, '{"max_depth":10.000}')
  assert.equal(refused.status, 400)
  assert.match(refused.body, /10\.000.*omit thousands separators/)
  for (const name of ['ttl', 'retain_for', 'keep_dead_for', 'dedupe_for', 'max_run_time']) {
    const bare = await call(nsqd.httpAddress, 'PUT', PATH, JSON.stringify({ [name]: 3600 }))
    assert.equal(bare.status, 400)
    assert.match(bare.body, new RegExp(`${name}=3600: add a unit`))
  }
  const [, response] = await put(nsqd, PATH, { max_delay: 3600, retain_bytes: '1.000MB' })
  assert.deepEqual((response as { warnings: string[] }).warnings, [
    'max_delay=3600 has no unit and is read as milliseconds: 3.6s. Write "3600s" for seconds',
    'retain_bytes=1.000MB is read as 1MB: "." is a decimal point, not a thousands separator',
  ])
})

void test('settings that could not be written are reported until they are', async (t) => {
  const nsqd = await runNsqd(t)
  await put(nsqd, PATH, {})
  // A file cannot replace a folder.
  const file = path.join(nsqd.options.dataPath, 'topics', 't', 'settings.json')
  rmSync(file, { force: true })
  mkdirSync(file)
  const [status, response] = await put(nsqd, PATH, { rate: 5 })
  assert.equal(status, 200)
  assert.match(JSON.stringify(response), /in effect but not saved/)
  assert.match(JSON.stringify(await getJson(nsqd, PATH)), /in effect but not saved/)
  rmSync(file, { recursive: true })
  assert.doesNotMatch(JSON.stringify(await put(nsqd, PATH, { rate: 5 })), /not saved/)
})
