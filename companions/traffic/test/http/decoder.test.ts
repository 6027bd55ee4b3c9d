import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CaptureAccount } from '../../src/account.ts'
import { HttpDecoder } from '../../src/http/decoder.ts'
import { type Exchange, latencyOf } from '../../src/http/exchange.ts'
import { ACK, RST } from '../support/conversation.ts'
import { get, lineOf, post, reply, sniffed, conversationOf } from './support.ts'

const EXPECTING = 'PUT /a HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n'
const UPGRADE = get('/ws', 'Upgrade: websocket\r\n')
const CASES: Record<string, readonly [turns: string[], lines: string[], reasons?: string[]]> = {
  '100 Continue': [
    [EXPECTING, 'HTTP/1.1 100 Continue\r\n\r\n', 'abc', reply('ok')],
    ['PUT /a abc > 200 ok'],
  ],
  'a refusal instead of 100 Continue': [
    [EXPECTING, reply('', 417), get('/b'), reply('b')],
    ['PUT /a [aborted] > 417', 'GET /b > 200 b'],
  ],
  'a response before the body': [[EXPECTING, reply('', 413), 'abc'], ['PUT /a abc > 413']],
  'a body that ends at the close': [
    ['GET / HTTP/1.0\r\n\r\n', 'HTTP/1.0 200 OK\r\n\r\nall'],
    ['GET / > 200 all'],
  ],
  'heads of 100 kB': [
    [get('/', `Cookie: ${'c'.repeat(100_000)}\r\n`), reply('ok', 200, 'X: y\r\n'.repeat(20_000))],
    ['GET / > 200 ok'],
  ],
  'a head beyond the limit': [
    [get('/', `X: ${'c'.repeat(1 << 20)}\r\n`), reply('', 431), get('/b'), reply('b')],
    ['GET /b > 200 b'],
    ['skipped'],
  ],
  'bare line feeds, and a line break after a body': [
    ['POST /a HTTP/1.1\nContent-Length: 1\n\nx\r\n', 'HTTP/1.1 204\n\n'],
    ['POST /a x > 204'],
  ],
  'lengths that disagree': [
    [post('/a', 'xy', 'Content-Length: 1\r\n'), reply('', 400)],
    ['POST /a [missing] > 400'],
    ['skipped'],
  ],
  'a WebSocket': [
    [UPGRADE, 'HTTP/1.1 101 OK\r\n\r\n\x81\x00', get('/inner')],
    ['GET /ws > 101'],
    ['upgraded'],
  ],
  'a refused upgrade': [
    [UPGRADE, reply('', 400), get('/b'), reply('b')],
    ['GET /ws > 400', 'GET /b > 200 b'],
  ],
  'a CONNECT tunnel': [
    ['CONNECT a:443 HTTP/1.1\r\n\r\n', 'HTTP/1.1 200 OK\r\n\r\n', '\x16\x03\x01', '\x17\x03\x03'],
    ['CONNECT a:443 > 200'],
    ['upgraded'],
  ],
  'HTTP/2': [
    ['', '\0\0\0\x04\0\0\0\0\0', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', '\0\0\0'],
    [],
    ['http2'],
  ],
  'an upgrade to HTTP/2': [
    [get('/'), 'HTTP/1.1 101 OK\r\nUpgrade: h2c\r\n\r\n\0\0'],
    ['GET / > 101'],
    ['http2'],
  ],
  "a load balancer's PROXY line": [
    [`PROXY TCP4 1.1.1.1 2.2.2.2 1 2\r\n${get('/')}`, reply('a')],
    ['GET / > 200 a'],
  ],
  'its binary form': [
    ['\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x02ab', '', get('/'), reply('a')],
    ['GET / > 200 a'],
  ],
  'an aborted upload': [
    [post('/a', 'abcdef').slice(0, -3)],
    ['POST /a abc [aborted] > -'],
    ['aborted'],
  ],
  'another protocol': [['  V2PUB a\n', '\0\0\0\x06\n'], [], ['skipped']],
}
for (const [name, [turns, lines, reasons = []]] of Object.entries(CASES)) {
  test(name, () => {
    const result = sniffed(conversationOf(turns).close().segments)
    assert.deepEqual([result.lines, result.reasons], [lines, reasons])
  })
}

const unclosed = () => conversationOf([get('/'), 'HTTP/1.1 200 OK\r\n\r\nsome'])

test('a body that would end at the close is not whole after a reset or the end of the capture', () => {
  assert.deepEqual(sniffed(unclosed().send('client', RST | ACK).segments).lines, [
    'GET / > 200 some [aborted]',
  ])
  const { lines, reasons } = sniffed(unclosed().segments)
  assert.deepEqual([lines, reasons], [['GET / > 200 some [partial]'], ['partial']])
})

test('headers keep their order, spelling and bytes, and folded lines are joined', () => {
  const [{ request } = assert.fail()] = sniffed(
    conversationOf([get('/\xc3\xa0', 'x-A:\t1 \r\n 2\r\nX-a: \xc3\xa0\r\n')]).segments,
  ).exchanges
  assert.equal(request.target, '/\xc3\xa0')
  assert.deepEqual(request.headers, [
    ['Host', 'shop'],
    ['x-A', '1 2'],
    ['X-a', '\xc3\xa0'],
  ])
})

test('a long body is truncated but counted, and latency runs from last byte to last byte', () => {
  const conversation = conversationOf([post('/', 'abcdef')])
    .pause(5_000)
    .say('nsqd', reply('xyz').slice(0, -1))
    .say('nsqd', 'z')
  const { lines, exchanges } = sniffed(conversation.segments, { keptBytes: 3 })
  assert.deepEqual(lines, ['POST / abc [truncated] > 200 xyz'])
  assert.deepEqual([exchanges[0]!.request.bodyBytes, latencyOf(exchanges[0]!)], [6, 5_200])
})

test('a capture that begins after a HEAD request skips only its response', () => {
  const { segments } = conversationOf([
    'HEAD / HTTP/1.1\r\n\r\n',
    reply('12345').slice(0, -5),
    get('/b'),
    reply('b'),
  ])
  const { lines, reasons } = sniffed(segments.slice(4))
  assert.deepEqual([lines, reasons], [['GET /b > 200 b'], ['skipped']])
})

test('pipelined requests get no response after a gap, until the connection has paused', () => {
  const conversation = conversationOf([
    get('/a') + get('/b'),
    reply('a'),
    get('/c'),
    reply('b'),
    '',
    reply('c'),
  ])
  conversation
    .pause(2_000_000)
    .say('client', get('/d') + get('/e'))
    .say('nsqd', reply('d') + reply('e'))
  assert.deepEqual(sniffed(conversation.segments.toSpliced(4, 1)).lines, [
    'GET /a > -',
    'GET /b > -',
    'GET /c > -',
    'GET /d > 200 d',
    'GET /e > 200 e',
  ])
})

test('beyond the memory limit, the connection that holds the most gives up its exchange', () => {
  const account = new CaptureAccount()
  const exchanges: Exchange[] = []
  const listener = { onExchange: (exchange: Exchange) => void exchanges.push(exchange) }
  const decoder = new HttpDecoder(listener, { keptBytes: 1e6, maxHeldBytes: 10_000 }, account)
  const end = { host: '::1', port: 1 }
  const [large, small] = [1, 2].map((number) =>
    decoder.onConnection({ number, client: end, nsqd: end, openedAt: 0, isMidStream: false }),
  )
  small!.fromClient.bytes(Buffer.from(get('/small')), 1)
  large!.fromClient.bytes(Buffer.from(post('/large', 'x'.repeat(20_000)).slice(0, -1)), 2)
  small!.fromNsqd.bytes(Buffer.from(reply('ok')), 3)
  assert.equal(exchanges[0]!.request.flaw, 'missing')
  assert.equal(lineOf(exchanges[1]!), 'GET /small > 200 ok')
  assert.deepEqual([large!.heldBytes, small!.heldBytes, account.problems.length], [0, 0, 1])
})
