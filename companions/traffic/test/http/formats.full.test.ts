import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import * as fc from '@tsq/testing/fast-check'
import { Ajv } from 'ajv'

import type { Exchange } from '../../src/http/exchange.ts'
import { encodeFileHeader } from '../../src/record/format/format.ts'
import { splitPieces } from '../../src/record/format/split-pieces.ts'
import { exchangeLine } from '../../src/record/http/exchange-json.ts'
import { type ExchangeFormat, exchangeWriter } from '../../src/record/http/exchange-writer.ts'
import { readGor } from '../../src/record/http/read-gor.ts'
import { START } from '../support/conversation.ts'
import { decode } from '../support/decoded.ts'
import {
  captureOf,
  get,
  lineOf,
  plans,
  post,
  readExchanges,
  reply,
  segmentsOf,
  sniffed,
  conversationOf,
} from './support.ts'

const require = createRequire(import.meta.url)
const MONKEYS = '\n🐵🙈🙉\n'
const FEW = { numRuns: 25 }
const decoded = plans().map((planned) => sniffed(segmentsOf(planned, 2, [70])).exchanges)

function fileOf(
  format: ExchangeFormat,
  exchanges: readonly Exchange[],
  notes: string[] = [],
): Buffer {
  const pieces =
    format === 'tsqrec' ? [encodeFileHeader({ started: '', source: '', protocol: 'http' })] : []
  const writer = exchangeWriter(format, (piece) => void pieces.push(Buffer.from(piece)))
  for (const exchange of exchanges) writer.write(exchange)
  writer.end(notes)
  return Buffer.concat(pieces)
}

function gor(
  ...records: readonly (readonly [kind: number, id: string, ms: number, wire: string])[]
): string {
  return records
    .map(([kind, id, ms, wire]) => `${kind} ${id} ${START + ms * 1_000}000 0\n${wire}${MONKEYS}`)
    .join('')
}

test('a recording and its lines of JSON give back the same exchanges', async () => {
  await fc.assert(
    fc.property(decoded, async (exchanges) => {
      for (const file of [fileOf('tsqrec', exchanges), exchanges.map(exchangeLine).join('\n')]) {
        assert.deepEqual(await readExchanges(file), { exchanges, isComplete: true, report: '' })
      }
    }),
    FEW,
  )
})

const essence = ({ connection, request, response }: Exchange) =>
  [request, response!].map(({ headers, body, trailers, beganAt, endedAt }) => ({
    headers: headers.filter(([name]) => !/^(?:Content-Length|Transfer-Encoding)$/.test(name)),
    rest: [connection.number, body, trailers, beganAt, endedAt],
  }))

test('a .gor file gives back the messages and their times, even if a body contains the separator', async () => {
  await fc.assert(
    fc.property(decoded, async (exchanges) => {
      const read = await readExchanges(gzipSync(fileOf('gor', exchanges)))
      assert.deepEqual([read.exchanges.map(essence), read.report], [exchanges.map(essence), ''])
      assert.deepEqual(read.exchanges.map(lineOf), exchanges.map(lineOf))
    }),
    FEW,
  )
})

test('records of goreplay are paired by id in any order, and what cannot be used is reported', async () => {
  const [a, b, c] = ['9c411f900a00000700000001', '9c411f900a00000700000002', 'f'.repeat(40)]
  const { exchanges, report, isComplete } = await readExchanges(
    gor(
      [2, a, 2, `HTTP/1.1 100 Continue\r\n\r\n${reply('a')}`],
      [1, a, 1, get('/a', 'Authorization: ***\r\n')],
      [3, a, 3, reply('replayed')],
      [1, c, 5, post('/c', 'whole').slice(0, -1)],
      [1, b, 4, get('/b1') + get('/b2')],
      [2, b, 6, reply('b1') + reply('b2')],
      [2, 'e'.repeat(24), 7, reply('alone')],
      [1, 'd'.repeat(24), 8, 'not HTTP'],
    ),
  )
  assert.deepEqual(exchanges.map(lineOf), [
    'GET /a > 200 a',
    'GET /b1 > 200 b1',
    'GET /b2 > 200 b2',
    'POST /c whol [missing] > -',
  ])
  assert.deepEqual(
    exchanges.map(({ connection }) => `${connection.number} ${connection.server}`),
    ['1 shop:80', '1 shop:80', '1 shop:80', '2 shop:80'],
  )
  assert.deepEqual([exchanges[0]!.request.masked, isComplete], [['authorization'], false])
  assert.match(report, /2 records cut short or not valid HTTP.*\n.*1 response without a request/)
})

test('any damage to a .gor file is read without an error', async () => {
  await fc.assert(
    fc.property(decoded, fc.array(fc.tuple(fc.nat(), fc.nat(255))), async (exchanges, changes) => {
      const file = fileOf('gor', exchanges)
      for (const [at, value] of changes) file[at % file.length] = value
      const read: Exchange[] = []
      for await (const batch of readGor(Readable.from([file]), () => {})) read.push(...batch)
      assert.ok(read.length >= exchanges.length - 2 * changes.length)
    }),
    FEW,
  )
})

test('a stream is split at the same offsets, whatever its pieces', async () => {
  const pieces = fc.array(fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength: 6 }))
  await fc.assert(
    fc.property(pieces, async (texts) => {
      const stream = Readable.from(texts.map((text) => Buffer.from(text)))
      const parts: string[] = []
      for await (const batch of splitPieces(stream, Buffer.from('aba'), ''))
        parts.push(...batch.map(String))
      assert.deepEqual(parts, texts.join('').split('aba'))
    }),
  )
})

test('a .gor file leaves out what is incomplete, and corrects the length of an edited body', async () => {
  const [whole, cut] = sniffed(
    conversationOf([post('/a', 'a'), reply('long'), post('/b', 'long')]).segments,
    { keptBytes: 2 },
  ).exchanges
  const edited = { ...whole!, request: { ...whole!.request, body: Buffer.from('edited') } }
  const { exchanges } = await readExchanges(fileOf('gor', [edited, cut!]))
  assert.deepEqual(exchanges.map(lineOf), ['POST /a edited > -'])
})

test('a HAR file passes the schema, and has decoded bodies', async () => {
  const schemas = Object.values(require('har-schema') as Record<string, object>)
  const formats = {
    uri: /^https?:\/\/[\w!$&'()*+,./:;=?@~%-]+$/,
    'date-time': true,
    ipv4: /^[\d.]+$/,
    ipv6: /:/,
  } as const
  const ajv = new Ajv({ strict: false, formats })
  ajv.addMetaSchema(require('ajv/dist/refs/json-schema-draft-06.json') as object).addSchema(schemas)
  const check = (exchanges: readonly Exchange[]) => {
    const har = JSON.parse(fileOf('har', exchanges).toString())
    assert.ok(ajv.validate('har.json', har), ajv.errorsText())
    assert.equal(har.log.entries.length, exchanges.length)
    return har.log.entries
  }
  await fc.assert(
    fc.property(decoded, (exchanges) => void check(exchanges)),
    FEW,
  )
  check([])
  const zipped = reply(
    gzipSync('<p>é</p>').toString('latin1'),
    200,
    'Content-Encoding: gzip\r\nSet-Cookie: s=1; Path=/\r\n',
  )
  const [first, second] = check(
    sniffed(conversationOf([get('/\xc3\xa9|?q=a+b'), zipped, post('/', '\xff')]).segments)
      .exchanges,
  )
  assert.deepEqual(
    [
      first.request.url,
      first.request.queryString,
      first.response.content.text,
      first.response.cookies,
    ],
    [
      'http://shop/%C3%A9%7C?q=a+b',
      [{ name: 'q', value: 'a b' }],
      '<p>é</p>',
      [{ name: 's', value: '1' }],
    ],
  )
  assert.deepEqual([second.request.postData.text, second.response.status], ['/w==', 0])
})

test('exchanges are read in the order in which they began, from one file or several', async () => {
  const slow = conversationOf([get('/slow')])
    .pause(30_000_000)
    .say('nsqd', reply('1')).segments
  const fast = conversationOf([get('/fast'), reply('2')], {
    at: START + 1_000,
    client: 7,
    nsqd: 9,
  }).segments
  const expected = ['GET /slow > 200 1', 'GET /fast > 200 2']
  assert.deepEqual((await readExchanges(captureOf(slow, fast))).exchanges.map(lineOf), expected)
  const { exchanges } = await readExchanges(
    fileOf('gor', sniffed(fast).exchanges),
    fileOf('tsqrec', sniffed(slow).exchanges),
  )
  assert.deepEqual(
    [exchanges.map(lineOf), exchanges.map(({ connection }) => connection.number)],
    [expected, [1, 2]],
  )
})

const exchangesAt = (ms: number) =>
  sniffed(conversationOf([get(`/${ms}`), reply('')], { at: START + ms * 1_000 }).segments).exchanges

test('a clock that was set back does not reorder exchanges', async () => {
  const { exchanges } = await readExchanges(
    fileOf('tsqrec', [20_000, 20_001, 0, 1].flatMap(exchangesAt)),
  )
  assert.deepEqual(
    exchanges.map(({ request }) => request.target),
    ['/20000', '/20001', '/0', '/1'],
  )
})

test('an event stream that the capture cut is read at the time of its request', async () => {
  const stream = sniffed(
    conversationOf([get('/events'), 'HTTP/1.1 200 OK\r\n\r\n']).segments,
  ).exchanges
  const { exchanges } = await readExchanges(fileOf('tsqrec', [...exchangesAt(20_000), ...stream]))
  assert.deepEqual(
    exchanges.map(({ request }) => request.target),
    ['/events', '/20000'],
  )
})

test('a recording reports its notes and its damage', async () => {
  const file = fileOf('tsqrec', sniffed(conversationOf([get('/'), reply('')]).segments).exchanges, [
    'a loss',
  ])
  assert.match((await readExchanges(file)).report, /recording incomplete:\n {2}a loss/)
  assert.match((await readExchanges(file.subarray(0, -1))).report, /the end is cut off/)
})

const lineWith = (fields: object) =>
  JSON.stringify({ request: { t: '1000', method: 'GET', target: '/', ...fields } })

test('an edited line is checked', async () => {
  await assert.rejects(
    readExchanges(lineWith({ headers: [['a', 'b\r\nc: d']] })),
    /line 1: "headers" must be/,
  )
  await assert.rejects(readExchanges(lineWith({ target: '/a b' })), /"target" is invalid/)
  assert.match(
    (await readExchanges(lineWith({ boddy: 'x' }))).report,
    /unknown field "request.boddy"/,
  )
})

test('a file of the other protocol is refused by name', async () => {
  const { exchanges } = sniffed(conversationOf([get('/'), reply('')]).segments)
  for (const file of [
    fileOf('tsqrec', exchanges),
    fileOf('gor', exchanges),
    Buffer.from(exchangeLine(exchanges[0]!)),
  ]) {
    await assert.rejects(decode([file]), /holds HTTP traffic; add --protocol=http/)
  }
  await assert.rejects(
    readExchanges(encodeFileHeader({ started: '', source: '' })),
    /holds NSQ traffic/,
  )
})
