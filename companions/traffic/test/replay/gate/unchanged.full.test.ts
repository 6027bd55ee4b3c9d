// The guide's command passes an unchanged service that keeps state, and still finds what has changed in one.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { inRequestOrder, LateStreams } from '../../../src/replay/source/exchange-order.ts'
import { exchange, JSON_TYPE, line } from '../http/support.ts'
import { gate, json, send, type Service } from './support.ts'

const ACCEPT = '--accept-unreplayable'
const EVENTS = [['Content-Type', 'text/event-stream']]

let count = 0
const hex = () => `k7${createHash('sha1').update(`${SEED} ${count++}`).digest('hex').slice(0, 8)}`
const letters = () => hex().replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!)

/** A path lists the status of each server. */
const statuses: Service = (server) => (url, response) =>
  send(response, 1, Number(url.split('/')[server + 1]))

test('what no version can answer is counted, and fails only as the majority', async () => {
  const request = { headers: [['Cookie', `sid=${hex()}`]] }
  const good = line('GET /200/200/200', 0, json(1))
  for (const bad of [
    line('GET /401/401/401', 1, { request, ...json(1) }),
    line('GET /404/404/404', 1, { request, ...json(1) }),
    line('GET /404/404/404/new', 1, json(1)),
    line('GET /200/429/200', 1, json(1)),
  ]) {
    assert.equal((await gate([good, bad], statuses)).code, 1)
    const { code, all } = await gate([good, bad], statuses, ACCEPT)
    assert.equal(code, 0, all)
    assert.match(all, /1 response compared, 0 different, 1 not replayable/)
    assert.equal((await gate([good, bad, bad], statuses, ACCEPT)).code, 1)
  }
  for (const path of ['/401/200/200', '/200/401/401', '/404/200/200', '/500/429/200']) {
    const { all } = await gate(
      [good, line(`GET ${path}`, 1, { request, ...json(1) })],
      statuses,
      ACCEPT,
    )
    assert.match(all, /2 responses compared, 1 different/, path)
  }
})

test('a session from before the recording is recognized under any name, also after a renewal', async () => {
  const [old, given] = [hex(), hex()]
  for (const [name, body, code] of [
    ['shop', '{}', 0],
    ['sid', '{}', 0],
    ['shop', '{"password":"secret"}', 1],
    ['other', '{}', 1],
  ] as const) {
    const carried = name === 'other' ? 'analytics' : name
    const lines = [
      line('POST /200/200/200', 0, {
        request: { headers: [...JSON_TYPE, ['Cookie', `${carried}=${old}`]], body },
        response: { headers: [...JSON_TYPE, ['Set-Cookie', `${name}=${given}`]], body: '1' },
      }),
      line('GET /403/403/403', 10, {
        request: { headers: [['Cookie', `${name}=${given}; theme=dark`]] },
        ...json(1),
      }),
    ]
    const result = await gate(lines, statuses, ACCEPT)
    assert.equal(result.code, code, result.all)
  }
})

test('an earlier session is recognized although another visitor gets one of its cookies', async () => {
  const given = hex()
  for (const [session, code] of [
    [hex(), 0],
    [given, 1],
  ] as const) {
    const cookies = [`shop=${given}`, 'lang=en-US'].map((cookie) => ['Set-Cookie', cookie])
    const lines = [
      line('POST /200/200/200', 0, {
        request: { headers: JSON_TYPE, body: '{"password":"secret"}' },
        response: { headers: [...JSON_TYPE, ...cookies], body: '1' },
      }),
      line('GET /403/403/403', 10, {
        request: { headers: [['Cookie', `lang=en-US; shop=${session}`]] },
        ...json(1),
      }),
    ]
    const result = await gate(lines, statuses, ACCEPT)
    assert.equal(result.code, code, result.all)
  }
})

/** Uploads a file and downloads it. */
function download(
  nameOf: () => string,
  answerOf: (name: string) => unknown,
  content: string,
  ...flags: string[]
) {
  const recorded = nameOf()
  const lines = [
    line('POST /uploads', 0, json(answerOf(recorded))),
    line(`GET /files/${encodeURI(recorded)}`, 1, json('whole')),
  ]
  const service: Service = (server) => {
    const name = nameOf()
    return (url, response) => {
      if (url === '/uploads') send(response, answerOf(name))
      else if (decodeURI(url) === `/files/${name}`) send(response, server === 0 ? content : 'whole')
      else send(response, {}, 404)
    }
  }
  return gate(lines, service, ...flags)
}

test('each server is asked for the name that it has generated', async () => {
  for (const nameOf of [
    () => `invoice_${hex()}.txt`,
    () => `invoice_${letters()}.mp4`,
    () => `2026/my invoice ${hex()}.tar.gz`,
    () => `${1_800_000_000_000 + count++}.png`,
    () => letters() + letters(),
  ]) {
    const same = await download(nameOf, (name) => ({ files: [name] }), 'whole')
    assert.equal(same.code, 0, same.all)
    const corrupt = await download(nameOf, (file) => ({ file }), 'who')
    assert.match(corrupt.all, /replayed {2}"who"[^]*compared, 1 different/)
  }
})

test('a name that was not followed is not blamed on the snapshot, and no general rule hides it', async () => {
  const rules = ['--ignore=POST /uploads $', '--ignore=status 200 -> 404 (baseline too)', ACCEPT]
  const { code, all } = await download(hex, (name) => ({ [name]: 1 }), 'whole', ...rules)
  assert.equal(code, 1)
  assert.match(all, /status 200 → 404 for what the recording created/)
  assert.doesNotMatch(all, /snapshot/)
})

test('without --accept-unreplayable, the rule for missing rows covers such a name with a warning', async () => {
  const rules = ['--ignore=POST /uploads $', '--ignore=status 200 -> 404 (baseline too)']
  for (const [given, expected] of [
    [rules, 0],
    [rules.slice(0, 1), 1],
  ] as const) {
    const { code, all } = await download(hex, (name) => ({ [name]: 1 }), 'whole', ...given)
    assert.equal(code, expected, all)
    assert.match(all, /1 request for what the recording created got no answer to compare/)
    assert.doesNotMatch(all, /snapshot/)
  }
})

test('an id in the response to a write is compared if the recording and both baselines have it', async () => {
  for (const [recorded, current, next, code] of [
    ['a1b2c3d4e5f6', 'a1b2c3d4e5f6', 'f6e5d4c3b2a1', 1],
    [7, 7, 8, 1],
    [17, 7, 8, 0],
  ] as const) {
    const lines = [
      line('POST /orders', 0, json({ id: recorded })),
      line(`GET /orders/${recorded}`, 1, json(1)),
    ]
    const service: Service = (server) => (url, response) =>
      send(response, url === '/orders' ? { id: server === 0 ? next : current } : 1)
    const result = await gate(lines, service)
    assert.equal(result.code, code, result.all)
  }
})

const event = (data: object) => `data: ${JSON.stringify(data)}\n\n`
const events = (...ids: string[]) => event({}) + ids.map((ref) => event({ ref })).join('')

test('a stream stays open for the requests that use its id, and their events are compared', async () => {
  const [recorded, hello] = [hex(), (clientId: string) => event({ clientId })]
  const run = (news: string, onTarget: string) => {
    const response = {
      headers: EVENTS,
      body: hello(recorded) + news,
      duration_ns: 6e10,
      incomplete: 'aborted',
    }
    const lines = [
      line('GET /events', 0, { conn: 2, response }),
      line('GET /slow', 10, json(1)),
      line(`POST /subscribe?client=${recorded}`, 20, json(1)),
    ]
    return gate(lines, (server) => {
      const id = hex()
      let stream: ServerResponse | undefined
      return (url, answer) => {
        if (url === '/slow') return setTimeout(() => send(answer, 1), 250)
        if (url === '/events') {
          stream = answer.on('close', () => (stream = undefined))
          return answer.writeHead(200, EVENTS.flat()).write(hello(id))
        }
        stream?.write(server === 0 ? onTarget : news)
        return send(answer, 1, stream !== undefined && url.endsWith(id) ? 200 : 404)
      }
    })
  }
  for (const news of ['', event({ text: 'right' })]) {
    const { code, all } = await run(news, news)
    assert.equal(code, 0, all)
  }
  const { all } = await run(event({ text: 'right' }), event({ text: 'wrong' }))
  assert.match(all, /replayed {2}"wrong"[^]*compared, 1 different/)
})

test('a stream without events is equal to another', async () => {
  const response = { headers: EVENTS, body: '\n', duration_ns: 1e6, incomplete: 'aborted' }
  for (const [onBaselines, onTarget] of [
    ['', ''],
    ['', ': ping\n\n'],
    ['\n', ''],
  ]) {
    const result = await gate(
      [line('GET /events', 0, { response })],
      (server) => (_, answer) =>
        answer.writeHead(200, EVENTS.flat()).write(server === 0 ? onTarget : onBaselines),
    )
    assert.equal(result.code, 0, result.all)
  }
})

test('a later event gives an id only if no write does, since events may change places', async () => {
  const [announced, written] = [hex(), hex()]
  const response = {
    headers: EVENTS,
    body: events(announced, written),
    duration_ns: 6e10,
    incomplete: 'aborted',
  }
  const lines = [
    line('GET /events', 0, { conn: 2, response }),
    line(`GET /jobs/${announced}`, 10, json(1)),
    line('POST /start', 20, json({ ref: written })),
    line(`GET /jobs/${written}`, 30, json(1)),
  ]
  const { code, all } = await gate(lines, () => {
    const ids = [hex(), hex()]
    return (url, answer) => {
      if (url === '/events')
        return answer.writeHead(200, EVENTS.flat()).write(events(ids[0]!, hex()))
      if (url === '/start') return send(answer, { ref: ids[1] })
      return send(answer, 1, ids.includes(url.slice('/jobs/'.length)) ? 200 : 404)
    }
  })
  assert.equal(code, 0, all)
})

test('a stream that outlasts the read-ahead has its place from the second reading on', async () => {
  const stream = exchange('GET /events', 5, { response: { headers: EVENTS, duration_ns: 2e11 } })
  const stored = [...[0, 10, 100_000].map((ms) => [exchange(`GET /${ms}`, ms)]), [stream]]
  const late = new LateStreams()
  const read = async () => {
    const targets: string[] = []
    for await (const batch of inRequestOrder(Readable.from(stored), undefined, late))
      targets.push(...batch.map(({ request }) => request.target))
    return targets.join(' ')
  }
  assert.equal(await read(), '/0 /10 /events /100000')
  for (let i = 0; i < 2; i++) assert.equal(await read(), '/0 /events /10 /100000')
})
