import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'
import { Client } from '@tsq/testing'

import type { Nsqd } from '../../../src/index.ts'
import { call, getJson, post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const CHANNEL = 'topic=t&channel=c'

interface SeekResponse {
  readonly from: string | null
  readonly time: string | null
  readonly messages: number
  readonly skipped: number
}

async function postJson(nsqd: Nsqd, target: string): Promise<SeekResponse> {
  const { status, body } = await call(nsqd.httpAddress, 'POST', target)
  assert.equal(status, 200, body)
  return JSON.parse(body) as SeekResponse
}

/** Publishes three messages, which channel `c` has finished. */
async function withHistory(nsqd: Nsqd): Promise<void> {
  nsqd.broker.topic('t' as TopicName).changeSettings({ retain_for: '1h' })
  await post(nsqd, `/channel/create?${CHANNEL}`)
  for (const body of ['m1', 'm2', 'm3']) await post(nsqd, '/pub?topic=t', body)
  await post(nsqd, `/channel/empty?${CHANNEL}`)
}

async function depth(nsqd: Nsqd, channel = 'c'): Promise<number> {
  const stats = (await getJson(nsqd, `/stats?format=json&topic=t&channel=${channel}`)) as {
    readonly topics: readonly [{ readonly channels: readonly [{ readonly depth: number }] }]
  }
  return stats.topics[0].channels[0].depth
}

void test('a channel seeks back to a position, and the response describes it', async (t) => {
  const nsqd = await runNsqd(t)
  await withHistory(nsqd)
  const preview = await postJson(nsqd, `/channel/seek?${CHANNEL}&to=1h&dry_run=true`)
  assert.equal(preview.messages, 3)
  assert.match(preview.from!, /^[0-9a-f]{16}$/)
  assert.ok(Math.abs(Date.parse(preview.time!) - Date.now()) < 60_000)
  assert.equal(await depth(nsqd), 0)
  assert.deepEqual(await postJson(nsqd, `/channel/seek?${CHANNEL}&to=${preview.from}`), preview)
  assert.equal(await depth(nsqd), 3)
  const end = await postJson(nsqd, `/channel/seek?${CHANNEL}&to=end`)
  assert.deepEqual(end, { from: null, time: null, messages: 0, skipped: 3 })
  assert.equal(await depth(nsqd), 0)
})

void test('a seek keeps older unfinished messages, unless it asks to skip them', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, `/channel/create?${CHANNEL}`)
  for (const body of ['m1', 'm2']) await post(nsqd, '/pub?topic=t', body)
  await post(nsqd, '/pub?topic=t&defer=600000', 'reminder')
  await post(nsqd, '/pub?topic=t', 'm3')
  const seek = async (query: string) => {
    const { messages, skipped } = await postJson(nsqd, `/channel/seek?${CHANNEL}&${query}`)
    return [messages, skipped, await depth(nsqd)]
  }
  const { from } = await postJson(nsqd, `/channel/seek?${CHANNEL}&to=beginning&dry_run=true`)
  const last = (BigInt(`0x${from}`) + 3n).toString(16).padStart(16, '0')
  const afterAll = new Date(Date.now() + 1_000).toISOString()
  for (const to of [last, afterAll]) assert.deepEqual(await seek(`to=${to}`), [4, 0, 3], to)
  assert.deepEqual(await seek(`to=${last}&keep_unread=false`), [1, 3, 1])
})

void test('a new channel starts at an earlier position, and an existing one does not move', async (t) => {
  const nsqd = await runNsqd(t)
  await withHistory(nsqd)
  const create = '/channel/create?topic=t&channel=new&from=beginning'
  assert.equal((await postJson(nsqd, `${create}&dry_run=true`)).messages, 3)
  assert.equal((await postJson(nsqd, create)).messages, 3)
  assert.equal(await depth(nsqd, 'new'), 3)
  await post(nsqd, '/channel/empty?topic=t&channel=new')
  await post(nsqd, create)
  assert.equal(await depth(nsqd, 'new'), 0)
})

void test('SUB creates a channel at an earlier position', async (t) => {
  const nsqd = await runNsqd(t)
  await withHistory(nsqd)
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.request('SUB t tail#ephemeral from=1h'), 'OK')
  client.command('RDY 10')
  const bodies: string[] = []
  while (bodies.length < 3) bodies.push((await client.next()).text)
  assert.deepEqual(bodies, ['m1', 'm2', 'm3'])
})

void test('a position at which the channel would be full is refused, with both numbers', async (t) => {
  const nsqd = await runNsqd(t)
  await withHistory(nsqd)
  nsqd.broker.topic('t' as TopicName).changeSettings({ max_depth: 2 })
  const text =
    'would have 3 messages waiting, max_depth is 2: set max_depth=0 for the channel first'
  for (const target of [
    `/channel/seek?${CHANNEL}&to=1h`,
    `/channel/seek?${CHANNEL}&to=1h&dry_run=true`,
    `/channel/create?${CHANNEL}2&from=1h`,
  ]) {
    const { status, body } = await call(nsqd.httpAddress, 'POST', target)
    assert.equal(status, 400)
    assert.match(body, new RegExp(`"CHANNEL_FULL t/c2? ${text}"`))
  }
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.request('SUB t c2 from=1h'), `E_SUB_FAILED SUB failed t/c2 ${text}`)
  assert.equal(nsqd.broker.find('t')?.channels.size, 1)
})

void test('an invalid position is refused', async (t) => {
  const nsqd = await runNsqd(t)
  await withHistory(nsqd)
  for (const [target, status, message] of [
    [`/channel/seek?${CHANNEL}`, 400, 'INVALID_ARG_TO'],
    [`/channel/seek?${CHANNEL}&to=yesterday`, 400, 'INVALID_ARG_TO'],
    [`/channel/seek?${CHANNEL}&to=0000000000000001`, 404, 'MESSAGE_NOT_FOUND'],
    [`/channel/seek?${CHANNEL}&to=channel:none`, 404, 'CHANNEL_NOT_FOUND'],
    ['/channel/create?topic=t&channel=new&from=x', 400, 'INVALID_ARG_FROM'],
  ] as const) {
    const { status: got, body } = await call(nsqd.httpAddress, 'POST', target)
    assert.deepEqual([got, JSON.parse(body).message], [status, message], target)
  }
  using client = await Client.open(nsqd.tcpAddress)
  const refusal = await client.request('SUB t new from=yesterday')
  assert.match(refusal, /^E_INVALID SUB "from=yesterday" is not valid, from must be beginning, end/)
})
