import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { withHeaders } from '@tsq/protocol'
import { batch, Client } from '@tsq/testing'

import type { Nsqd } from '../../../src/nsqd.ts'
import { getJson } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

type Headers = Readonly<Record<string, string>>

async function publish(
  { httpAddress }: Nsqd,
  target: string,
  body: string | Buffer,
  headers: Headers = {},
): Promise<string> {
  const response = await fetch(`http://${httpAddress}${target}`, { method: 'POST', body, headers })
  return `${response.status} ${await response.text()}`
}

async function stored(nsqd: Nsqd, topic: string): Promise<[headers: unknown, body: string][]> {
  const { messages } = (await getJson(nsqd, `/peek?topic=${topic}`)) as {
    messages: readonly { headers?: unknown; body_base64: string }[]
  }
  return messages.map(({ headers, body_base64 }) => [
    headers,
    Buffer.from(body_base64, 'base64').toString(),
  ])
}

const ORDERED = { topics: [{ match: 't', order_by: 'key' }] }

void suite('headers over HTTP', { concurrency: true }, () => {
  void test('headers_json keeps the case of names, and must be an object of strings', async (t) => {
    const nsqd = await runNsqd(t, ORDERED)
    const send = (json: string): Promise<string> =>
      publish(nsqd, `/pub?topic=t&key=k&headers_json=${encodeURIComponent(json)}`, 'body')
    for (const json of ['', '{', '[]', 'null', '{"a":1}'])
      assert.match(await send(json), /^400 .*INVALID_ARG_HEADERS_JSON/)
    assert.equal(await send('{"Trace_ID":"é","##key":"other"}'), '200 OK')
    assert.deepEqual(await stored(nsqd, 't'), [[{ Trace_ID: 'é', '##key': 'k' }, 'body']])
  })

  void test('/pub/batch stores each message with its own options, or none if one is invalid', async (t) => {
    const nsqd = await runNsqd(t, ORDERED)
    await fetch(`http://${nsqd.httpAddress}/channel/declare?topic=t&channel=c&queue=true`, {
      method: 'PUT',
      body: '{}',
    })
    const send = (...messages: unknown[]): Promise<string> =>
      publish(nsqd, '/pub/batch?topic=t', JSON.stringify({ messages }))
    for (const [invalid, code] of [
      [null, 'INVALID_BODY'],
      [{ body: '' }, 'MSG_EMPTY'],
      [{ body: 'x', delay: '1s' }, 'INVALID_BODY'],
      [{ body: 'x', id: 7 }, 'INVALID_BODY'],
      [{ body: 'x', id: '' }, 'INVALID_HEADER'],
      [{ body: 'x', defer: 'soon' }, 'INVALID_DEFER'],
      [{ body: 'x', headers: { '##cancel': 'a' } }, 'INVALID_HEADER'],
    ] as const)
      assert.match(await send({ body: 'valid' }, invalid), new RegExp(`^400 .*${code}`))
    const first = { body: 'é', id: 'a', key: 'k', headers: { '##once': 'token' } }
    const reply = await send(first, { body: 'é', id: 'a', key: 'k' }, first, { body: 'plain' })
    assert.deepEqual(reply.match(/true|false/g), ['false', 'true', 'false', 'false'])
    assert.deepEqual(await stored(nsqd, 't&channel=c'), [
      [{ '##once': 'token', '##key': 'k', '##id': 'a' }, 'é'],
      [undefined, 'plain'],
    ])
  })

  void test('/pub takes headers from the request and its parameters', async (t) => {
    const nsqd = await runNsqd(t, ORDERED)
    const target = '/pub?topic=t&key=c%C3%A97&id=order-17&ttl=1m30s'
    const headers = { 'X-NSQExt-TraceParent': '00-1-2-01', traceparent: 'not asked for' }
    assert.equal(await publish(nsqd, target, 'all', headers), '200 OK')
    assert.equal(await publish(nsqd, '/pub?topic=t&ttl=250ms', 'some'), '200 OK')
    assert.equal(
      await publish(nsqd, '/pub?topic=t&key', 'bad').then((text) => text.slice(0, 3)),
      '400',
    )
    assert.equal(await publish(nsqd, '/pub?topic=t', 'none'), '200 OK')
    assert.deepEqual(await stored(nsqd, 't'), [
      [{ traceparent: '00-1-2-01', '##key': 'cé7', '##id': 'order-17', '##ttl': '90000' }, 'all'],
      [{ '##ttl': '250' }, 'some'],
      [undefined, 'none'],
    ])
  })

  void test("an event's options need their settings, which may be stated as no", async (t) => {
    const stated = { match: 'stated', priorities: false, message_retries: true }
    const nsqd = await runNsqd(t, { topics: [stated] })
    for (const name of ['##priority', '##max_attempts', '##retry']) {
      const headers = { [name]: name === '##retry' ? '1s' : '2' }
      const body = JSON.stringify({ messages: [{ body: 'a' }, { body: 'b', headers }] })
      const single = `/pub?headers_json=${encodeURIComponent(JSON.stringify(headers))}&`
      for (const target of [single, '/pub/batch?']) {
        const send = (query: string): Promise<string> => publish(nsqd, target + query, body)
        assert.match(await send('topic=plain&durable=true'), /^400 .*OPTION_UNUSED/, name)
        assert.match(await send('topic=stated&durable=true'), /^200 /, name)
        // A relay copies headers to topics that need none of them.
        assert.match(await send('topic=relayed'), /^200 /, name)
      }
    }
    assert.equal(nsqd.broker.find('plain'), undefined)
    assert.equal(await publish(nsqd, '/pub?topic=plain&priority=0', 'x'), '200 OK')
  })

  void test('/pub and /mpub take a priority, and refuse one that is not an integer in its range', async (t) => {
    const nsqd = await runNsqd(t, { topics: [{ match: 't', priorities: true }] })
    for (const target of ['/pub?priority=1.5', '/mpub?priority=9999999', '/pub?priority=high'])
      assert.match(await publish(nsqd, `${target}&topic=t`, 'x'), /^400 .*INVALID_ARG_PRIORITY/)
    assert.equal(await publish(nsqd, '/pub?topic=t&priority=5', 'last'), '200 OK')
    assert.equal(await publish(nsqd, '/pub?topic=t&priority=', 'empty'), '200 OK')
    assert.equal(await publish(nsqd, '/mpub?topic=t&priority=-1.0', 'a\nb'), '200 OK')
    const target = `http://${nsqd.httpAddress}/receive?topic=t&channel=c&max=7`
    const response = await fetch(target, { method: 'POST' })
    const { messages } = (await response.json()) as { messages: { body: string }[] }
    assert.deepEqual(
      messages.map(({ body }) => body),
      ['a', 'b', 'empty', 'last'],
    )
  })

  void test('headers up to the limit fit into a request, however they are escaped', async (t) => {
    const nsqd = await runNsqd(t)
    const most = 32 * 1024 - '{"a":""}'.length
    const inUrl = (value: string) =>
      publish(nsqd, `/pub?topic=t&headers_json=${encodeURIComponent(`{"a":"${value}"}`)}`, 'x')
    assert.equal(await inUrl('\\u003c'.repeat(most)), '200 OK')
    assert.equal(
      await publish(nsqd, '/mpub?topic=t', 'x', { 'x-nsqext-a': 'a'.repeat(most) }),
      '200 OK',
    )
    for (const length of [most + 1, 100_000])
      assert.match(await inUrl('a'.repeat(length)), /^400 .*headers too big .* 32768/)
  })

  void test('a header value may be UTF-8 or Latin-1', async (t) => {
    const nsqd = await runNsqd(t)
    const headers = { 'x-nsqext-a': 'José', 'x-nsqext-b': Buffer.from('José').toString('latin1') }
    assert.equal(await publish(nsqd, '/pub?topic=t', 'x', headers), '200 OK')
    assert.deepEqual(await stored(nsqd, 't'), [[{ a: 'José', b: 'José' }, 'x']])
  })

  void test('/pub reads durations and `delay` as the routes of consumers do', async (t) => {
    const nsqd = await runNsqd(t)
    await publish(nsqd, '/pub?topic=ttl&ttl=0:01:30', 'x')
    assert.deepEqual(await stored(nsqd, 'ttl'), [[{ '##ttl': '90000' }, 'x']])
    const later = ['defer=0:30:00', 'defer=PT30M', 'delay=30m', 'delay=0:30:00']
    const now = ['delay=0', 'defer=0']
    for (const query of ['delay=1800000', 'delay=-1s', 'delay', 'delay=30m&defer=0'])
      assert.match(await publish(nsqd, `/pub?topic=t&${query}`, 'x'), /^400 .*INVALID_ARG_DELAY/)
    await publish(nsqd, '/topic/create?topic=t', '')
    await publish(nsqd, '/channel/create?topic=t&channel=c', '')
    for (const query of [...later, ...now])
      assert.equal(await publish(nsqd, `/pub?topic=t&${query}`, query), '200 OK')
    for (const query of ['defer=2h', 'delay=2h', 'delay=30m&channel=c'])
      assert.match(await publish(nsqd, `/pub?topic=t&${query}`, 'x'), /^400 .*INVALID_DEFER/)
    const target = `http://${nsqd.httpAddress}/receive?topic=t&channel=c&max=20`
    const response = await fetch(target, { method: 'POST' })
    const { messages } = (await response.json()) as { messages: { body: string }[] }
    assert.deepEqual(
      messages.map(({ body }) => body),
      now,
    )
  })

  void test('the trace context of a request is kept if trace_headers is on', async (t) => {
    const nsqd = await runNsqd(t)
    const headers = { traceparent: '00-1-2-01', tracestate: 'a=b', baggage: 'c=d', other: 'x' }
    assert.equal(await publish(nsqd, '/pub?topic=t', 'before', headers), '200 OK')
    nsqd.broker.find('t')!.changeSettings({ trace_headers: 'yes' })
    assert.equal(await publish(nsqd, '/pub?topic=t', 'one', headers), '200 OK')
    assert.equal(await publish(nsqd, '/mpub?topic=t', 'two\nthree', headers), '200 OK')
    assert.equal(await publish(nsqd, '/pub?topic=t', 'without'), '200 OK')
    const { other: _, ...kept } = headers
    assert.deepEqual(await stored(nsqd, 't'), [
      [undefined, 'before'],
      [kept, 'one'],
      [kept, 'two'],
      [kept, 'three'],
      [undefined, 'without'],
    ])
  })

  void test('a duplicate is answered OK, without an id, over HTTP and TCP', async (t) => {
    const nsqd = await runNsqd(t)
    nsqd.broker.topic('t' as never).changeSettings({ dedupe_by: 'id' })
    const target = '/pub?topic=t&id=a&answer=id'
    assert.match(await publish(nsqd, target, 'first'), /^200 [0-9a-f]{16}$/)
    assert.equal(await publish(nsqd, target, 'first'), '200 OK')
    assert.match(await publish(nsqd, target, 'other'), /^409 .*ID_TAKEN.*skip_if_taken/)
    const client = await Client.open(nsqd.tcpAddress)
    t.after(() => client.close())
    const message = withHeaders(Buffer.from('{"##id":"a","##trace_id":"5"}'), Buffer.from('first'))
    assert.equal(await client.request('PUB_EXT t', message), 'OK')
    assert.deepEqual(await stored(nsqd, 't'), [[{ '##id': 'a' }, 'first']])
  })

  void test('a publish with headers is refused for the same reasons as one without', async (t) => {
    const nsqd = await runNsqd(t)
    nsqd.broker.isDraining = true
    const message = withHeaders(Buffer.from('{"a":1}'), Buffer.from('m'))
    using client = await Client.open(nsqd.tcpAddress)
    const response = await client.request('PUB_EXT new', message)
    assert.equal(response, 'E_PUB_FAILED PUB_EXT failed draining')
  })

  void test('/mpub gives the headers to every message', async (t) => {
    const nsqd = await runNsqd(t, { maxBodySize: 300 })
    const headers = { 'x-nsqext-source': 'web' }
    const expected = { source: 'web', '##ttl': '1000' }
    assert.equal(await publish(nsqd, '/mpub?topic=t&ttl=1s', 'a\nbcd\n', headers), '200 OK')
    const binary = batch(['x', 'yz'])
    assert.equal(await publish(nsqd, '/mpub?topic=t&ttl=1s&binary=true', binary, headers), '200 OK')
    assert.deepEqual(
      await stored(nsqd, 't'),
      ['a', 'bcd', 'x', 'yz'].map((body) => [expected, body]),
    )
    const oversized = 'a\n'.repeat(20)
    assert.equal(
      await publish(nsqd, '/mpub?topic=t&ttl=1s', oversized),
      '413 {"message":"BODY_TOO_BIG"}',
      'the headers count for each message',
    )
  })

  void test('/pub returns the message id that consumers see', async (t) => {
    const nsqd = await runNsqd(t)
    const ids = [
      await publish(nsqd, '/pub?topic=t&answer=id', 'plain'),
      await publish(nsqd, '/pub?topic=t&answer=id&ttl=1h&defer=1', 'with headers'),
    ]
    using client = await Client.open(nsqd.tcpAddress)
    await client.subscribe('t', 'c', 10)
    const messages = await client.take(2)
    assert.deepEqual(
      ids,
      messages.map(({ id }) => `200 ${id}`),
    )
  })

  void test('invalid headers get specific errors', async (t) => {
    const nsqd = await runNsqd(t, { maxMsgSize: 300, maxReqTimeoutMs: 1_000 })
    const cases: [target: string, headers: Headers, response: string][] = [
      ['/pub?topic=t&ttl=soon', {}, '400 INVALID_HEADER header ##ttl must be a string of 10 to'],
      ['/pub?topic=t&id=', {}, '400 INVALID_HEADER header ##id must be a string of 1 to 256'],
      ['/mpub?topic=t&ttl=1ms', {}, '400 INVALID_HEADER header ##ttl must be'],
      ['/pub?topic=t', { 'x-nsqext-a.b': '1' }, '400 INVALID_HEADER header names may only have'],
      [
        '/pub?topic=t',
        { 'x-nsqext-##defer': '1001' },
        '400 INVALID_HEADER header ##defer 1001 out',
      ],
      ['/pub?topic=t', { 'x-nsqext-a': 'x'.repeat(300) }, '413 MSG_TOO_BIG'],
    ]
    for (const [target, headers, response] of cases) {
      const seen = (await publish(nsqd, target, 'x', headers)).replace('{"message":"', '')
      assert.equal(seen.slice(0, response.length), response)
    }
    const sameId = await publish(nsqd, '/mpub?topic=t', 'a\nb', { 'x-nsqext-##id': 'i' })
    assert.match(sameId, /^400 .*INVALID_HEADER header ##id is for a single message/)
    assert.equal(nsqd.broker.find('t'), undefined, 'a refused publish creates no topic')
  })
})
