// Files as browsers, editors and git leave them.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import type { Exchange } from '../../src/http/exchange.ts'
import { exchangeLine } from '../../src/record/http/exchange-json.ts'
import { encodeGor } from '../../src/record/http/gor.ts'
import { harEnd, harEntry, harStart } from '../../src/record/http/har.ts'
import { readGor } from '../../src/record/http/read-gor.ts'
import { readHar } from '../../src/record/http/read-har.ts'
import { exchange } from '../replay/http/support.ts'
import { lineOf, readExchanges } from './support.ts'

async function read(reader: typeof readHar, bytes: Buffer, size = bytes.length) {
  const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
    bytes.subarray(i * size, (i + 1) * size),
  )
  const [exchanges, notes]: [Exchange[], string[]] = [[], []]
  for await (const batch of reader(Readable.from(pieces), (note) => notes.push(note)))
    exchanges.push(...batch)
  return { exchanges, notes, lines: exchanges.map(lineOf) }
}

const postsOf = (bodies: readonly Uint8Array[]) =>
  bodies.map((body, n) => {
    const content = { base64: Buffer.from(body).toString('base64') }
    return exchange(`POST /a?n=${n}`, n, { request: content, response: content })
  })
const bytesOf = (...pieces: string[]) =>
  fc
    .array(fc.constantFrom(...pieces), { maxLength: 6 })
    .map((list) => Buffer.from(list.join(''), 'latin1'))
const RUNS = { numRuns: 30 }

test('HAR is read back as it was written, in pieces of any size, and a cut file is refused', async () => {
  const bodies = fc.array(bytesOf('"', '\\', '}', ']', '{"entries":[', '\u00ff'), { maxLength: 3 })
  await fc.assert(
    fc.property(bodies, fc.integer({ min: 20, max: 900 }), async (list, size) => {
      const written = postsOf(list)
      const file = Buffer.from(harStart('1') + written.map(harEntry).join() + harEnd([]))
      assert.deepEqual((await read(readHar, file, size)).lines, written.map(lineOf))
      await assert.rejects(
        read(readHar, file.subarray(0, -2 - (size % 60))),
        /HAR file is cut short/,
      )
    }),
    RUNS,
  )
})

const named = (headers: Record<string, string>) =>
  Object.entries(headers).map(([name, value]) => ({ name, value }))
const entry = (url: string, request: object = {}, response: object = {}, rest: object = {}) => ({
  startedDateTime: '2026-03-01T13:00:00.000+01:00',
  timings: { blocked: 5, dns: -1, send: 1, wait: 10, receive: 1 },
  request: { method: 'GET', url, ...request },
  response: { status: 200, content: { size: 0 }, ...response },
  ...rest,
})

test("a browser's HAR is read with its habits", async () => {
  const entries = [
    entry(
      'https://shop/a?q=1#top',
      { headers: named({ ':authority': 'shop', cookie: 'a=1', 'if-none-match': 'x' }) },
      {
        headers: named({ 'content-encoding': 'br', 'set-cookie': 'a=2\nb=3', etag: 'x' }),
        content: { size: 2, text: 'ok', mimeType: 'a/b' },
      },
    ),
    entry('data:image/png;base64,AA=='),
    entry('https://shop/cached', {}, {}, { _fromCache: 'memory' }),
    entry(
      'https://shop/form',
      { method: 'POST', postData: { params: named({ a: 'b c' }) } },
      { status: 0 },
    ),
    entry('https://shop/upload', {
      method: 'POST',
      bodySize: 900,
      postData: { mimeType: 'multipart/form-data', text: '--' },
    }),
    entry('https://cdn/large', {}, { content: { size: 9 } }),
  ]
  const file = `\uFEFF${JSON.stringify({ log: { pages: [{ title: 'entries' }], entries } }, undefined, 2)}`
  const { exchanges, report } = await readExchanges(file.replaceAll('\n', '\r\n'))
  assert.deepEqual(exchanges.map(lineOf), [
    'GET /a?q=1 > 200 ok',
    'POST /form a=b%20c > -',
    'POST /upload -- [missing] > 200',
    'GET /large > 200 [missing]',
  ])
  const { request, response, connection } = exchanges[0]!
  assert.deepEqual(
    [...request.headers, ...response!.headers].join(' '),
    'Host,shop cookie,a=1 set-cookie,a=2 set-cookie,b=3 etag,x Content-Type,a/b',
  )
  assert.deepEqual(
    [connection.server, request.beganAt],
    ['shop:443', Date.UTC(2026, 2, 1, 12) * 1_000 + 5_000],
  )
  assert.notEqual(exchanges[1]!.connection.number, connection.number)
  assert.match(report, /from the cache: 2\n.*several servers \(shop:443, cdn:443\)/)
  await assert.rejects(
    readExchanges(JSON.stringify({ log: { entries: [entry('/a')] } })),
    /HAR entry 1: "request.url"/,
  )
})

const at = (ms: number, wait: number, receive: number) => ({
  startedDateTime: new Date(Date.UTC(2026, 2, 1) + ms).toISOString(),
  timings: { wait, receive },
})

test('a request in a HAR has ended before the one that the page sent after its response', async () => {
  // Chromium's times for three calls of fetch, each of which was awaited.
  const entries = [
    entry('http://shop/a', { method: 'POST' }, { status: 201 }, at(0, 13.753, 57.497)),
    entry('http://shop/a', { method: 'DELETE' }, { status: 204 }, at(71, 24.935, 49.327)),
    entry('http://shop/a', {}, {}, at(103, 2, 3)),
  ]
  const { exchanges } = await read(readHar, Buffer.from(JSON.stringify({ log: { entries } })))
  const [added, deleted, listed] = exchanges
  assert.ok(added!.response!.endedAt <= deleted!.request.beganAt)
  assert.ok(deleted!.response!.endedAt <= listed!.request.beganAt)
})

test('a .gor file with CRLF has its bodies restored, or they are not used', async () => {
  const bodies = fc.array(bytesOf('a', '\n', '\r\n'), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(
      bodies,
      fc.boolean(),
      fc.integer({ min: 9, max: 300 }),
      async (list, isNaive, size) => {
        const written = postsOf(list)
        const text = Buffer.concat(written.flatMap(encodeGor)).toString()
        const file = Buffer.from(`\uFEFF${text.replace(isNaive ? /\n/g : /\r?\n/g, '\r\n')}`)
        const { exchanges, notes } = await read(readGor, file, size)
        assert.equal(exchanges.length, written.length)
        for (const [i, { request }] of exchanges.entries()) {
          const isMixed =
            !isNaive && /\r\n/.test(String(list[i])) && /(?<!\r)\n/.test(String(list[i]))
          if (isMixed) assert.ok(request.flaw !== undefined && /CRLF/.test(notes.join()))
          else assert.equal(lineOf(exchanges[i]!), lineOf(written[i]!))
        }
      },
    ),
    RUNS,
  )
})

test('a request body in base64 is decoded', async () => {
  const postData = { mimeType: 'text/plain', text: 'aGk=', encoding: 'base64' }
  const entries = [entry('https://shop/a', { method: 'POST', postData })]
  const { exchanges } = await read(readHar, Buffer.from(JSON.stringify({ log: { entries } })))
  assert.equal(String(exchanges[0]!.request.body), 'hi')
})

const withBase64 = (text: string) => {
  const entries = [entry('https://shop/a', {}, { content: { text, encoding: 'base64' } })]
  return read(readHar, Buffer.from(JSON.stringify({ log: { entries } })))
}

test('a body that is declared as base64 must be base64', async () => {
  for (const text of ['aGk', 'aG\r\nk=\n'])
    assert.equal(String((await withBase64(text)).exchanges[0]!.response!.body), 'hi')
  for (const text of ['{"a":1}', 'aGk=aGk=', 'hello'])
    await assert.rejects(withBase64(text), /HAR entry 1: .* is not base64/)
})

test('a .gor file with bare CR or trailing spaces has the cause named', async () => {
  const text = Buffer.concat(postsOf([Buffer.from('a')]).flatMap(encodeGor)).toString()
  for (const end of ['\r', ' \n']) {
    const { notes } = await read(readGor, Buffer.from(text.replaceAll('\n', end)))
    assert.match(notes.join(), /bare CR or in spaces/)
  }
  const { notes } = await read(readGor, Buffer.from(text).subarray(0, -30))
  assert.doesNotMatch(notes.join(), /bare CR/)
})

test('the error for a line of invalid JSON does not quote it', async () => {
  const first = exchangeLine(postsOf([Buffer.from('a')])[0]!).trimEnd()
  await assert.rejects(readExchanges(`${first}\n{"password": SECRET}\n`), /line 2: invalid JSON$/)
})

test('a condition is dropped only if the response may have come from the cache', async () => {
  const since = { headers: named({ 'if-modified-since': 'then' }) }
  const entries = [
    entry('http://shop/without-validator', since),
    entry('http://shop/changed', since, { headers: named({ 'last-modified': 'now' }) }),
    entry('http://shop/unchanged', since, { status: 304 }),
    entry('http://shop/created', { method: 'PUT', headers: named({ 'if-none-match': '*' }) }),
  ]
  const { exchanges } = await readExchanges(JSON.stringify({ log: { entries } }))
  assert.deepEqual(
    exchanges.map(({ request }) => request.headers.some(([name]) => name.startsWith('if-'))),
    [false, true, true, true],
  )
})
