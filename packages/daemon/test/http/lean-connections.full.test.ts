import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer as createHttps } from 'node:https'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'

import { findFreePort, Random, SEED, TEST_CERT, TEST_KEY } from '@tsq/testing'

import { ResponseReader } from '../../src/http/client/response-reader.ts'
import { HttpClient, NoAnswerError } from '../../src/index.ts'

const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nOK'
const GET = { method: 'GET', isFrequent: true } as const
const POST = { method: 'POST', isFrequent: true } as const

function readInPieces(text: string, random: Random) {
  const reader = new ResponseReader(1_000)
  const bytes = Buffer.from(text, 'latin1')
  for (let at = 0; at < bytes.length;) {
    const response = reader.read(bytes.subarray(at, (at += random.between(1, 40))))
    if (response === undefined) continue
    assert.ok(at >= bytes.length, 'it has read the whole response')
    return response
  }
  return reader.end()
}

test('a response is the same however it is framed and split, and incomplete if it breaks off', () => {
  const random = new Random(SEED)
  for (let i = 0; i < 300; i++) {
    const chunks = Array.from({ length: random.below(4) }, () =>
      random.pick(['\r\n\r\n', '0\r\n', random.bytes(random.between(1, 30)).toString('latin1')]),
    )
    const body = chunks.join('')
    const chunked = chunks.map((one) => `${one.length.toString(16)};a=b\r\n${one}\r\n`).join('')
    const trailer = random.pick(['', 'Trailer: a\r\n'])
    const head = `${random.pick(['', 'HTTP/1.1 100 Continue\r\n\r\n'])}HTTP/1.1 404 Not Found\r\n`
    for (const [rest, hasEnd] of [
      [`content-length:${body.length}\r\n\r\n${body}`, true],
      [`Transfer-Encoding: Chunked\r\n\r\n${chunked}0\r\n${trailer}\r\n`, true],
      [`Server: a\r\n\r\n${body}`, false],
    ] as const) {
      const text = head + rest
      const { status, body: read, keepsAlive } = readInPieces(text, random)!
      assert.deepEqual([status, read.toString('latin1'), keepsAlive], [404, body, hasEnd])
      if (hasEnd)
        assert.equal(readInPieces(text.slice(0, random.below(text.length)), random), undefined)
    }
  }
})

test('an ambiguous or endless response is refused', () => {
  for (const text of [
    'E_BAD_PROTOCOL\r\n\r\n',
    OK.replace(': 2', ': 2\r\nContent-Length: 3'),
    OK.replace(': 2', ': -2'),
    OK.replace(': 2', ': 2\r\nTransfer-Encoding: chunked'),
    'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nab\r\n',
    `HTTP/1.1 200 OK\r\n\r\n${'a'.repeat(1_001)}`,
    `HTTP/1.1 200 OK\r\nA: ${'a'.repeat(20_000)}`,
  ])
    assert.throws(() => new ResponseReader(1_000).read(Buffer.from(text)), /not valid|larger/)
})

async function listen(t: TestContext, server: Server, scheme = 'http', requestTimeoutMs = 10_000) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const tls = { ca: TEST_CERT }
  const client = new HttpClient({ connectTimeoutMs: 10_000, requestTimeoutMs, tls })
  t.after(() => {
    client.close()
    server.close()
  })
  const url = new URL(`${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}/message`)
  return { client, url }
}

/** Each step responds to one request. `seen` lists the number of each request's connection. */
function scripted(...steps: ((socket: Socket) => unknown)[]) {
  const seen: number[] = []
  let count = 0
  const server = createServer((socket) => {
    const number = ++count
    socket.on('error', () => {}).on('data', () => steps[seen.push(number) - 1]!(socket))
  })
  return { server, seen }
}

const writing = (text: string) => (socket: Socket) => socket.write(text)
const closing = (socket: Socket) => socket.destroy()

test('a connection is reused unless its response forbids that', async (t) => {
  const { server, seen } = scripted(
    ...[
      OK,
      OK.replace('OK\r\n', 'OK\r\nConnection: close\r\n'),
      OK.replace('OK\r\n', 'OK\r\nKeep-Alive: timeout=1\r\n'),
      OK.replace('1.1', '1.0'),
      `${OK}surplus`,
      OK,
    ].map(writing),
  )
  const { client, url } = await listen(t, server)
  for (let i = 0; i < 6; i++) assert.equal((await client.request(url, POST)).text, 'OK')
  assert.deepEqual(seen, [1, 1, 2, 3, 4, 5])
})

test('if a reused connection closes, a read is repeated once and a change is not', async (t) => {
  const ok = writing(OK)
  const { server, seen } = scripted(ok, closing, ok, closing, ok, closing, closing)
  const { client, url } = await listen(t, server)
  await client.request(url, GET)
  assert.equal((await client.request(url, GET)).text, 'OK')
  await assert.rejects(client.request(url, POST), { code: 'ECONNRESET' })
  await client.request(url, GET)
  await assert.rejects(client.request(url, GET), { code: 'ECONNRESET' })
  assert.deepEqual(seen, [1, 1, 2, 2, 3, 3, 4])
})

test('a silent server, a closed port and a closed client each fail the request', async (t) => {
  const { client, url } = await listen(
    t,
    createServer((socket) => socket.resume()),
    'http',
    200,
  )
  await assert.rejects(client.request(url, POST), NoAnswerError)
  const closed = new URL(`http://127.0.0.1:${await findFreePort()}/message`)
  await assert.rejects(client.request(closed, POST), { code: 'ECONNREFUSED' })
  const pending = client.request(url, GET)
  client.close()
  await assert.rejects(pending, { code: 'ECONNRESET' })
})

test('over TLS, the certificate is verified, and any number of requests may be in progress', async (t) => {
  const server = createHttps({ cert: TEST_CERT, key: TEST_KEY }, (request, response) =>
    request.pipe(response),
  )
  const { client, url } = await listen(t, server, 'https')
  const bodies = Array.from({ length: 66 }, (_, i) => `"é${i}"`)
  const texts = bodies.map(async (body) => (await client.request(url, { ...POST, body })).text)
  assert.deepEqual(await Promise.all(texts), bodies)
  const wary = new HttpClient({ connectTimeoutMs: 10_000, requestTimeoutMs: 10_000 })
  await assert.rejects(wary.request(url, GET), { code: /CERT|SIGNATURE/ })
})
