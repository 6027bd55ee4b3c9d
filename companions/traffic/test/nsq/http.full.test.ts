import assert from 'node:assert/strict'
import { request } from 'node:http'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'

import { batch } from '@tsq/testing'

import { eventsOf, type EventCopy, type Step } from './support/conversation.ts'
import { TestNsqd } from './support/nsqd.ts'
import { Relay } from './support/relay.ts'

const nsqd = await TestNsqd.start()
after(() => nsqd[Symbol.asyncDispose]())

/** Sends several requests in turn, each on its own connection. */
async function conversation(): Promise<readonly Step[]> {
  await using relay = await Relay.open(nsqd.process.httpPort)
  const send = async (method: string, path: string, body: readonly (string | Buffer)[] = []) => {
    const asked = request({ port: relay.port, host: '127.0.0.1', method, path, agent: false })
    // Without a length it is sent in chunks.
    if (body.length === 1) asked.setHeader('content-length', Buffer.byteLength(body[0]!))
    for (const part of body) asked.write(part)
    asked.end()
    const [response] = await once(asked, 'response')
    return text(response)
  }
  assert.equal(await send('POST', '/pub?topic=t', ['hello']), 'OK')
  assert.equal(await send('POST', '/pub?topic=t&defer=50', ['later']), 'OK')
  assert.equal(await send('POST', '/mpub?topic=t', ['one\ntwo\n\n', 'three']), 'OK')
  assert.equal(await send('POST', '/mpub?topic=t&binary=true', [batch(['a', 'b'])]), 'OK')
  await send('GET', '/stats')
  assert.match(await send('POST', '/pub?topic=no!topic', ['x']), /INVALID_TOPIC/)
  return relay.steps
}

function of({ kind, command, topic, count, body }: EventCopy) {
  return [kind, command, topic, count, body]
}

function publishOf(body: string): Buffer {
  const head = `POST /pub?topic=t HTTP/1.1\r\ncontent-length: ${body.length}\r\n\r\n`
  return Buffer.from(head + body)
}

const steps = await conversation()
const reported = eventsOf(steps).filter(({ kind }) =>
  ['pub', 'ok', 'error', 'desync'].includes(String(kind)),
)

test('HTTP publishes and their responses give the same events as TCP ones', () => {
  const lines = '\0\0\0\x03\0\0\0\x03one\0\0\0\x03two\0\0\0\x05three'
  assert.deepEqual(reported.map(of), [
    ['pub', 'PUB', 't', 1, 'hello'],
    ['ok', 'PUB', 't', 1, undefined],
    ['pub', 'DPUB', 't', 1, 'later'],
    ['ok', 'DPUB', 't', 1, undefined],
    ['pub', 'MPUB', 't', 3, lines],
    ['ok', 'MPUB', 't', 3, undefined],
    ['pub', 'MPUB', 't', 2, '\0\0\0\x02\0\0\0\x01a\0\0\0\x01b'],
    ['ok', 'MPUB', 't', 2, undefined],
    ['pub', 'PUB', 'no!topic', 1, 'x'],
    ['error', 'PUB', 'no!topic', 1, undefined],
  ])
  assert.equal(reported.at(-1)!.reason, 'HTTP_400')
})

test('however the bytes after the first line are split, the events are the same', () => {
  for (const size of [1, 7, 100]) {
    const split = steps.flatMap((step): Step[] => {
      const { what } = step
      if (!Buffer.isBuffer(what)) return [step]
      const line = what.indexOf('\n') + 1
      const parts = [what.subarray(0, line)]
      for (let at = line; at < what.length; at += size) parts.push(what.subarray(at, at + size))
      return parts.map((part) => ({ ...step, what: part }))
    })
    const again = eventsOf(split).filter(({ kind }) =>
      ['pub', 'ok', 'error', 'desync'].includes(String(kind)),
    )
    assert.deepEqual(again, reported)
  }
})

test('a missing response does not shift later responses to the wrong publish', () => {
  const second = 1_000_000
  const refusal = Buffer.from('HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n')
  const sent: readonly (readonly [Step['side'], number, Step['what']])[] = [
    ['client', 0, publishOf('a')],
    ['nsqd', 10, refusal],
    ['client', 2 * second, publishOf('b')],
    ['nsqd', 2 * second + 10, { hole: refusal.length }],
    ['client', 4 * second, publishOf('c')],
    ['nsqd', 4 * second + 30, refusal],
  ]
  const events = eventsOf(sent.map(([side, at, what]) => ({ connection: 1, side, at, what })))
  const errors = events.filter(({ kind }) => kind === 'error')
  assert.deepEqual(
    errors.map(({ at, latency }) => [at, latency]),
    [
      [10, 10],
      [4 * second + 30, 30],
    ],
  )
})

test('a connection captured mid-stream loses no request', () => {
  const first = steps.filter(({ connection }) => connection === 1)
  const second = steps.filter(({ connection }) => connection === 2)
  const kept = [...first, ...second.map((step) => ({ ...step, connection: 1 }))]
  const joined = eventsOf(
    kept.filter(({ what }) => Buffer.isBuffer(what)),
    { isMidStream: true },
  )
  const events = joined.filter(({ kind }) => kind === 'pub' || kind === 'ok')
  assert.deepEqual(
    events.map(({ kind, command }) => [kind, command]),
    [
      ['pub', 'PUB'],
      ['ok', 'PUB'],
      ['pub', 'DPUB'],
      ['ok', 'DPUB'],
    ],
  )
})

const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n'
const CHUNKED = 'POST /x HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n'
for (const [name, asked, response] of [
  ['HEAD', 'HEAD /ping HTTP/1.1\r\n\r\n', OK],
  ['a trailer', `${CHUNKED}1\r\nx\r\n0\r\nA: b\r\n\r\n`, `${OK}OK`],
  ['a negative chunk size', `${CHUNKED}-6\r\nx\r\n`, `${OK}OK`],
  ['a negative length', 'POST /x HTTP/1.1\r\nContent-Length: -1\r\n\r\n', `${OK}OK`],
] as const) {
  test(`a publish after ${name} is paired with its own response`, () => {
    const turns = [asked, response, publishOf('a').toString(), `${OK}OK`]
    const events = eventsOf(
      turns.map((turn, at) => ({
        connection: 1,
        side: at % 2 === 0 ? 'client' : 'nsqd',
        at,
        what: Buffer.from(turn),
      })),
    )
    assert.deepEqual(events.filter(({ command }) => command === 'PUB').map(of), [
      ['pub', 'PUB', 't', 1, 'a'],
      ['ok', 'PUB', 't', 1, undefined],
    ])
  })
}
