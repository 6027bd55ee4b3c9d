import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { ClientRequest, IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { ipv6Missing, TEST_CERT, TEST_KEY, until } from '@tsq/testing'
import {
  ConnectionMemory,
  createLogger,
  HttpServer,
  type HttpServerOptions,
  silentLogger,
} from '../../src/index.ts'
import { sendRequest } from '../support/raw-http.ts'

const LIMIT = 4

async function start(
  t: TestContext,
  options: Partial<HttpServerOptions> = {},
): Promise<HttpServer> {
  const server = await HttpServer.start({
    address: '0.0.0.0:0',
    routes: [
      { method: 'GET', path: '/ping', handle: () => 'OK' },
      { method: 'GET', path: '/long', handle: () => new Promise<string>(() => undefined) },
      { method: 'POST', path: '/pub', handle: () => 'OK' },
    ],
    logger: silentLogger(),
    maxConnections: LIMIT,
    closeTimeoutMs: 10,
    ...options,
  })
  t.after(() => server.close())
  return server
}

/** A connection that has sent something; with `hasResponse` it waits for the response to `request`. */
async function hold(
  server: HttpServer,
  request: string,
  { from = '127.0.0.1', hasResponse = false } = {},
): Promise<Socket> {
  const socket = connect({ port: server.port, host: from })
  socket.on('error', () => undefined).resume()
  await once(socket, 'connect')
  socket.write(request)
  if (hasResponse) await once(socket, 'data')
  return socket
}

const PING = 'GET /ping HTTP/1.1\r\nHost: x\r\n\r\n'
const LONG = 'GET /long HTTP/1.1\r\nHost: x\r\n\r\n'
const HALF = 'POST /pub HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nx'

test('a new connection is served however many are open', async (t) => {
  const lines: string[] = []
  const logger = createLogger({ destination: { write: (line: string) => void lines.push(line) } })
  const server = await start(t, { logger })
  for (const request of ['', HALF, PING, LONG]) {
    for (let i = 0; i < LIMIT; i++) await hold(server, request)
    assert.equal((await sendRequest(server, 'GET /ping')).status, 200, request)
  }
  assert.equal(lines.filter((line) => line.includes('closing connections at the limit')).length, 1)
})

test('the oldest connection is evicted first, but none with a request in progress', async (t) => {
  const server = await start(t)
  const answering = await hold(server, LONG)
  const arriving = await hold(server, HALF)
  const idle = await hold(server, PING, { hasResponse: true })
  const last = await hold(server, PING, { hasResponse: true })
  await sendRequest(server, 'GET /ping')
  await until('one has gone', () => arriving.destroyed)
  assert.deepEqual([answering.destroyed, idle.destroyed, last.destroyed], [false, false, false])
})

test(
  'an address with more than its share loses its own connections',
  { skip: ipv6Missing() },
  async (t) => {
    const server = await start(t, { address: '[::]:0' })
    const other = await hold(server, PING, { from: '::1', hasResponse: true })
    const many = [await hold(server, HALF), await hold(server, HALF), await hold(server, HALF)]
    await sendRequest(server, 'GET /ping')
    await until('one has gone', () => many[0]!.destroyed)
    assert.equal(other.destroyed, false)
  },
)

test('over TLS, stalled handshakes are evicted before requests in progress', async (t) => {
  const server = await start(t, { tls: { cert: TEST_CERT, key: TEST_KEY } })
  const requestOverTls = (path: string): ClientRequest =>
    get({ port: server.port, host: '127.0.0.1', path, rejectUnauthorized: false, agent: false })
  const long = requestOverTls('/long')
  const failed = once(long, 'error')
  await once(long, 'finish')
  for (let i = 0; i < LIMIT; i++) await hold(server, '')
  const [response] = (await once(requestOverTls('/ping'), 'response')) as [IncomingMessage]
  assert.equal(response.statusCode, 200)
  response.resume()
  assert.equal(long.destroyed, false)
  await server.close()
  await failed
})

test('only a connection with a request times out, also after it has been idle', async (t) => {
  const server = await start(t, { headersTimeoutMs: 100, idleTimeoutMs: 100 })
  const idle = [await hold(server, ''), await hold(server, PING, { hasResponse: true })]
  // Node's own timers cannot be faked.
  await delay(300)
  assert.equal(server.connectionCount, 2)
  idle[0]!.write('GET /pi')
  idle[1]!.write(LONG)
  await until('both have timed out', () => idle.every(({ destroyed }) => destroyed))
})

test('long unused connections make room without a warning, and give back borrowed places', async (t) => {
  const logger = silentLogger()
  const warn = t.mock.method(logger, 'warn')
  let mayExceed = true
  const server = await start(t, { logger, mayExceed: () => mayExceed })
  for (let i = 0; i < LIMIT + 2; i++) await hold(server, PING, { hasResponse: true })
  server.closeStaleExcess()
  assert.equal(server.connectionCount, LIMIT + 2)
  const now = performance.now.bind(performance)
  t.mock.method(performance, 'now', () => now() + 600_000)
  server.closeStaleExcess()
  mayExceed = false
  await hold(server, PING, { hasResponse: true })
  assert.deepEqual([server.connectionCount, warn.mock.callCount()], [LIMIT, 0])
})

test('a long head counts towards the memory limit until it is answered or abandoned', async (t) => {
  const memory = new ConnectionMemory(1_000_000)
  const server = await start(t, { memory, maxHeadBytes: 100_000 })
  const head = `GET /ping?${'x'.repeat(60_000)}`
  const [answered, abandoned] = [await hold(server, head), await hold(server, head)]
  await until('both count', () => memory.heldBytes === 2 * head.length)
  answered.write(' HTTP/1.1\r\nHost: x\r\n\r\n')
  abandoned.destroy()
  await until('neither counts', () => memory.heldBytes === 0)
  const { text } = await sendRequest(server, `GET /${'x'.repeat(100_000)}`)
  assert.match(text, /431 .* exceed 100000 bytes$/)
})
