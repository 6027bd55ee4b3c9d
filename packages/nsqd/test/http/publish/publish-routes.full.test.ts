import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { batch, Client, int32, sized } from '@tsq/testing'

import type { Nsqd } from '../../../src/nsqd.ts'
import { call, JSON_TYPE, NSQ, post, TEXT } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const MAX_MSG_SIZE = 100
const MAX_BODY_SIZE = 300

type Case = readonly [target: string, body: string | Buffer, status: number, message: string]

function start(t: Parameters<typeof runNsqd>[0]): Promise<Nsqd> {
  return runNsqd(t, {
    maxMsgSize: MAX_MSG_SIZE,
    maxBodySize: MAX_BODY_SIZE,
    maxReqTimeoutMs: 60_000,
  })
}

async function assertRefused(nsqd: Nsqd, [target, body, status, message]: Case): Promise<void> {
  for (const isChunked of [false, true]) {
    const response = await call(
      nsqd.httpAddress,
      'POST',
      target,
      body,
      isChunked && body.length > 0,
    )
    assert.deepEqual(
      { ...response, target },
      {
        status,
        body: `{"message":"${message}"}`,
        contentType: JSON_TYPE,
        nsqContentType: NSQ,
        allow: undefined,
        location: undefined,
        target,
      },
    )
  }
}

function bytes(...parts: readonly Buffer[]): Buffer {
  return Buffer.concat(parts)
}

/** Subscribes and returns the bodies that are delivered. */
async function consume(nsqd: Nsqd, topic: string, count: number): Promise<string[]> {
  const client = await Client.open(nsqd.tcpAddress)
  client.command(`SUB ${topic} c`)
  client.command('RDY 100')
  await client.next()
  const bodies: string[] = []
  while (bodies.length < count) bodies.push((await client.next()).text)
  client.close()
  return bodies
}

void test('/pub publishes its body and answers OK', async (t) => {
  const nsqd = await start(t)
  const { nsqContentType, contentType, status, body } = await call(
    nsqd.httpAddress,
    'POST',
    '/pub?topic=t&other=1',
    'one\n\0two',
  )
  assert.deepEqual([status, body, contentType, nsqContentType], [200, 'OK', TEXT, NSQ])
  await call(nsqd.httpAddress, 'POST', '/pub?topic=t&topic=t', 'x'.repeat(MAX_MSG_SIZE), true)
  assert.deepEqual(await consume(nsqd, 't', 2), ['one\n\0two', 'x'.repeat(MAX_MSG_SIZE)])
})

void test('/pub checks size, emptiness, query, topic and delay in this order', async (t) => {
  const nsqd = await start(t)
  const big = 'x'.repeat(MAX_MSG_SIZE + 1)
  const cases: Case[] = [
    ['/pub?%zz', big, 413, 'MSG_TOO_BIG'],
    ['/pub?%zz', '', 400, 'MSG_EMPTY'],
    ['/pub?topic=t&a=%z', 'x', 400, 'INVALID_REQUEST'],
    ['/pub?topic=t;a=b', 'x', 400, 'INVALID_REQUEST'],
    ['/pub?defer=x', 'x', 400, 'MISSING_ARG_TOPIC'],
    ['/pub?Topic=t', 'x', 400, 'MISSING_ARG_TOPIC'],
    ['/pub?topic=&defer=x', 'x', 400, 'INVALID_TOPIC'],
    ['/pub?topic=a%20b&defer=x', 'x', 400, 'INVALID_TOPIC'],
    [`/pub?topic=${'n'.repeat(65)}`, 'x', 400, 'INVALID_TOPIC'],
    ...['', 'x', '-1', '1.5', '1_0', '0x1', '%201'].map((defer): Case => [
      `/pub?topic=t&defer=${defer}`,
      'x',
      400,
      'INVALID_DEFER',
    ]),
    ['/pub?topic=t&defer', 'x', 400, 'INVALID_DEFER'],
  ]
  for (const one of cases) await assertRefused(nsqd, one)
  // nsqd 1.3.0 would create the topic before it checks the delay.
  assert.equal(nsqd.broker.size, 0)
})

void test('/pub with defer delivers later', async (t) => {
  const nsqd = await start(t)
  const startMs = performance.now()
  for (const [defer, body] of [
    ['60000', 'much later'],
    ['%2B0', 'now'],
    ['300', 'later'],
  ] as const) {
    const { status } = await call(nsqd.httpAddress, 'POST', `/pub?topic=t&defer=${defer}`, body)
    assert.equal(status, 200)
  }
  assert.deepEqual(await consume(nsqd, 't', 2), ['now', 'later'])
  assert.ok(performance.now() - startMs > 250)
})

void test('text /mpub publishes one message per line, and skips empty lines', async (t) => {
  const nsqd = await start(t)
  for (const flag of ['', '&binary=false', '&binary=0', '&defer=0']) {
    const body = '\none\r\n\ntwo'
    const response = await call(nsqd.httpAddress, 'POST', `/mpub?topic=t${flag}`, body)
    assert.deepEqual([response.status, response.body], [200, 'OK'])
    assert.deepEqual(await consume(nsqd, 't', 2), ['one\r', 'two'])
    await call(nsqd.httpAddress, 'POST', '/channel/empty?topic=t&channel=c')
  }
})

void test('an empty /mpub publishes nothing but creates the topic', async (t) => {
  const nsqd = await start(t)
  for (const [topic, body] of [
    ['empty', ''],
    ['lines', '\n\n\n'],
  ] as const) {
    const response = await call(nsqd.httpAddress, 'POST', `/mpub?topic=${topic}`, body)
    assert.deepEqual([response.status, response.body], [200, 'OK'])
    assert.equal(nsqd.broker.find(topic)?.stats().messageCount, 0)
  }
})

void test('/mpub is binary for true, 1 and any unknown value', async (t) => {
  const nsqd = await start(t)
  for (const flag of ['=true', '=1', '', '=', '=yes', '=False']) {
    const body = Buffer.concat([batch(['a\n', 'b']), Buffer.from('trailing')])
    const response = await call(nsqd.httpAddress, 'POST', `/mpub?topic=t&binary${flag}`, body)
    assert.deepEqual([response.status, response.body], [200, 'OK'], flag)
    assert.deepEqual(await consume(nsqd, 't', 2), ['a\n', 'b'])
    await call(nsqd.httpAddress, 'POST', '/channel/empty?topic=t&channel=c')
  }
})

void test('/mpub checks size, query, topic and then its messages', async (t) => {
  const nsqd = await start(t)
  const long = 'x'.repeat(MAX_MSG_SIZE + 1)
  const bad: readonly (readonly [Buffer, string])[] = [
    [Buffer.alloc(0), 'BAD_BODY'],
    [Buffer.alloc(3), 'BAD_BODY'],
    [int32(0), 'BAD_BODY'],
    [int32(-1), 'BAD_BODY'],
    [int32(60), 'BAD_BODY'],
    [int32(59), 'BAD_MESSAGE'],
    [bytes(int32(1), int32(0)), 'BAD_MESSAGE'],
    [bytes(int32(1), int32(-1)), 'BAD_MESSAGE'],
    [bytes(int32(1), sized(long)), 'BAD_MESSAGE'],
    [bytes(int32(2), sized('a')), 'BAD_MESSAGE'],
    [bytes(int32(1), int32(5), Buffer.from('four')), 'BAD_MESSAGE'],
  ]
  const cases: Case[] = [
    ['/mpub?%zz', 'x\n'.repeat(MAX_BODY_SIZE), 413, 'BODY_TOO_BIG'],
    ['/mpub?%zz', 'x', 400, 'INVALID_REQUEST'],
    ['/mpub', long, 400, 'MISSING_ARG_TOPIC'],
    ['/mpub?topic=', long, 400, 'INVALID_TOPIC'],
    ['/mpub?topic=a/b', long, 400, 'INVALID_TOPIC'],
    ['/mpub?topic=t', `fine\n${long}`, 413, 'MSG_TOO_BIG'],
    ...bad.map(([body, message]): Case => ['/mpub?topic=t&binary=true', body, 413, message]),
  ]
  for (const one of cases) await assertRefused(nsqd, one)
  // All or nothing. nsqd 1.3.0 would create the topic before it checks the body.
  assert.equal(nsqd.broker.size, 0)
})

void test('/pub with a channel delivers to that channel only', async (t) => {
  const nsqd = await start(t)
  const target = '/pub?topic=t&channel=c'
  const cases: Case[] = [
    [target, 'x', 404, 'TOPIC_NOT_FOUND'],
    ['/pub?topic=t&channel=', 'x', 400, 'INVALID_ARG_CHANNEL'],
    [`${target}&defer=5`, 'x', 400, 'INVALID_DEFER'],
  ]
  for (const one of cases) await assertRefused(nsqd, one)
  await post(nsqd, '/topic/create?topic=t')
  await assertRefused(nsqd, [target, 'x', 404, 'CHANNEL_NOT_FOUND'])
  await post(nsqd, '/channel/create?topic=t&channel=c')
  await post(nsqd, '/channel/create?topic=t&channel=other')
  await post(nsqd, target, 'one')
  const { status, body: id } = await call(
    nsqd.httpAddress,
    'POST',
    `${target}&answer=id&ttl=1h`,
    'two',
  )
  assert.equal(status, 200)
  assert.match(id, /^[0-9a-f]{16}$/)
  assert.deepEqual(await consume(nsqd, 't', 2), ['one', 'two'])
  assert.equal(
    nsqd.broker
      .find('t')!
      .channels.get('other' as ChannelName)!
      .stats().depth,
    0,
  )
})

test('/mpub applies key to every message', async (t) => {
  const nsqd = await runNsqd(t, { topics: [{ match: 't', order_by: 'key' }] })
  for (const key of ['k', ''])
    await call(nsqd.httpAddress, 'POST', `/mpub?topic=t&key=${key}`, 'a\nb')
  const { messages } = JSON.parse((await call(nsqd.httpAddress, 'GET', '/peek?topic=t')).body)
  assert.deepEqual(
    messages.map(({ headers }: { headers?: Record<string, string> }) => headers?.['##key']),
    ['k', 'k', undefined, undefined],
  )
})

test('a batch with a key that orders nothing is refused whole', async (t) => {
  const nsqd = await runNsqd(t)
  const json = JSON.stringify({ messages: [{ body: 'a' }, { body: 'b', key: 'k' }] })
  const { status, body } = await call(nsqd.httpAddress, 'POST', '/pub/batch?topic=t', json)
  assert.deepEqual([status, JSON.parse(body).message], [400, 'KEY_UNUSED'])
  assert.equal(nsqd.broker.find('t'), undefined)
})

test('/mpub ignores a defer of less than a second, as NSQ does, and logs that', async (t) => {
  const lines: string[] = []
  const nsqd = await runNsqd(t, {}, (line) => lines.push(line))
  await call(nsqd.httpAddress, 'POST', '/topic/create?topic=t')
  await call(nsqd.httpAddress, 'POST', '/channel/create?topic=t&channel=c')
  for (const query of ['defer=0', 'defer=999', 'defer='])
    assert.equal((await call(nsqd.httpAddress, 'POST', `/mpub?topic=t&${query}`, 'a')).body, 'OK')
  const { body } = await call(nsqd.httpAddress, 'GET', '/peek?topic=t&channel=c&state=waiting')
  assert.equal(JSON.parse(body).messages.length, 3)
  assert.equal(lines.filter((line) => line.includes('parameter "defer" is ignored')).length, 1)
})

test('a trace context that does not fit is left out', async (t) => {
  const topics = [{ match: 't', trace_headers: true }]
  const nsqd = await runNsqd(t, { maxMsgSize: 100, topics })
  for (const path of ['/pub', '/mpub']) {
    const request = { method: 'POST', body: 'x'.repeat(100), headers: { baggage: 'a=1' } }
    assert.equal(
      await (await fetch(`http://${nsqd.httpAddress}${path}?topic=t`, request)).text(),
      'OK',
    )
  }
})
