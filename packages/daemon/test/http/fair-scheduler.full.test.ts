import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { duplexPair } from 'node:stream'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { Random } from '@tsq/testing'
import { ServerConnection } from '../../src/http/server/server-connection.ts'
import { FairScheduler } from '../../src/http/server/fair-scheduler.ts'
import { HttpServer, silentLogger } from '../../src/index.ts'
import type { Route } from '../../src/index.ts'
import { exchange } from '../support/raw-http.ts'

async function start(t: TestContext, route: Route): Promise<HttpServer> {
  const server = await HttpServer.start({
    address: '127.0.0.1:0',
    routes: [route],
    logger: silentLogger(),
  })
  t.after(() => server.close())
  return server
}

test('a burst of requests is handled in slices, with other connections served in between', async (t) => {
  const requests = 10_000
  const perTurn: number[] = []
  let inThisTurn = 0
  const handle = (): string => {
    if (inThisTurn === 0) {
      setImmediate(() => {
        perTurn.push(inThisTurn)
        inThisTurn = 0
      })
    }
    inThisTurn += 1
    return 'OK'
  }
  const server = await start(t, { method: 'GET', path: '/', quiet: true, plain: true, handle })
  const request = 'GET / HTTP/1.1\r\nHost:x\r\n'
  const last = `${request}Connection: close\r\n\r\n`
  const { text } = await exchange(server, `${request}\r\n`.repeat(requests) + last)
  assert.equal(text.match(/HTTP\/1\.1 200/g)?.length, requests + 1)
  assert.ok(Math.max(...perTurn) < 1_000, `${Math.max(...perTurn)} requests in one turn`)
})

test('a body in chunks of all sizes arrives as it was sent', async (t) => {
  const random = new Random(1)
  const sent = random.bytes(200_000)
  let received = Buffer.alloc(0)
  const server = await start(t, {
    method: 'PUT',
    path: '/',
    maxBodyBytes: sent.length,
    handle: ({ body }) => {
      received = Buffer.from(body)
    },
  })
  const parts: Buffer[] = [
    Buffer.from(
      'PUT / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n',
    ),
  ]
  for (let at = 0; at < sent.length;) {
    const size = random.chance(0.01) ? random.between(1, 20_000) : random.between(1, 3)
    const chunk = sent.subarray(at, at + size)
    parts.push(Buffer.from(`${chunk.length.toString(16)}\r\n`), chunk, Buffer.from('\r\n'))
    at += size
  }
  const { status } = await exchange(server, Buffer.concat([...parts, Buffer.from('0\r\n\r\n')]))
  assert.equal(status, 200)
  assert.ok(received.equals(sent))
})

test('a connection is read in small slices, which grow while they parse quickly', async () => {
  const [client, accepted] = duplexPair()
  const pieces: number[] = []
  let nowMs = 0
  const parsed = new Promise<void>((resolve) => {
    accepted.on('data', (bytes: Buffer) => {
      pieces.push(bytes.length)
      if (pieces.length === 3) nowMs += 1
      if (pieces.length === 5) resolve()
    })
  })
  new ServerConnection(accepted as Socket, new FairScheduler(() => nowMs)).begin()
  client.write(Buffer.alloc(33_768, 'x'))
  await parsed
  assert.deepEqual(pieces, [4_096, 8_192, 16_384, 4_096, 1_000])
})

test('a long body on a connection that comes after a burst arrives as it was sent', async (t) => {
  const sent = new Random(2).bytes(1_000_000)
  let received = Buffer.alloc(0)
  const server = await start(t, {
    method: 'PUT',
    path: '/',
    maxBodyBytes: sent.length,
    handle: ({ body }) => {
      received = Buffer.from(body)
    },
  })
  const head = 'PUT / HTTP/1.1\r\nHost: x\r\n'
  const last = `${head}Connection: close\r\n`
  await exchange(server, `${head}\r\n`.repeat(3) + `${last}\r\n`)
  const request = Buffer.concat([
    Buffer.from(`${last}Content-Length: ${sent.length}\r\n\r\n`),
    sent,
  ])
  const { status } = await exchange(server, request)
  assert.equal(status, 200)
  assert.ok(received.equals(sent))
})
