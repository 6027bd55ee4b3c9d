import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'

import { ManualTimers, TEST_CERT, TEST_KEY, until } from '@tsq/testing'

import {
  ConnectionMemory,
  HttpError,
  HttpServer,
  type HttpServerOptions,
  type Route,
  silentLogger,
} from '../../../src/index.ts'

/** Its cookie makes it a request for Node's parser. */
const PING = 'GET /ping HTTP/1.1\r\nHost: x\r\nCookie: a=b\r\n\r\n'

const head = (length: number) =>
  `POST /pub HTTP/1.1\r\nHost: x\r\nContent-Length: ${length}\r\n\r\n`
const pub = (body: string) => head(body.length) + body

async function start(
  t: TestContext,
  options: Partial<HttpServerOptions> = {},
  route: Partial<Route> = {},
) {
  const server = await HttpServer.start({
    address: '127.0.0.1:0',
    logger: silentLogger(),
    fastPath: { writesDirectly: true },
    routes: [
      { method: 'GET', path: '/ping', handle: () => '<pong>' },
      {
        method: 'POST',
        path: '/pub',
        isCounted: true,
        maxBodyBytes: 1_000_000,
        handle: ({ body }) => turn(`<${body.toString()}>`),
        ...route,
      },
    ],
    ...options,
  })
  t.after(() => server.close())
  return server
}

function open(server: HttpServer, socket: Socket = connect(server.port, '127.0.0.1')) {
  const client = {
    socket,
    text: '',
    closed: new Promise((resolve) => socket.on('close', resolve)),
    bodies: () => [...client.text.matchAll(/<(.*?)>/g)].map(([, body]) => body),
    statuses: () => [...client.text.matchAll(/HTTP\/1.1 (\d+)/g)].map(([, status]) => status),
  }
  socket.on('data', (bytes: Buffer) => (client.text += bytes.toString())).on('error', () => {})
  return client
}

for (const kind of ['plain', 'streamed', 'TLS']) {
  test(`Node's parser takes over in the middle of a pipeline, for good (${kind})`, async (t) => {
    const server = await start(t, {
      fastPath: { writesDirectly: kind !== 'streamed' },
      ...(kind === 'TLS' && { tls: { cert: TEST_CERT, key: TEST_KEY } }),
    })
    const to = { port: server.port, host: '127.0.0.1', ca: TEST_CERT }
    const client = open(server, kind === 'TLS' ? connectTls(to) : connect(to))
    const long = 'b'.repeat(300_000)
    client.socket.write(pub('a') + pub(long) + PING + pub('c'))
    await until('the server has caught up', () => client.bodies().length === 4)
    client.socket.end(pub('d'))
    await client.closed
    assert.deepEqual(client.bodies(), ['a', long, 'pong', 'c', 'd'])
    assert.deepEqual(server.fastPathCounts, { fast: 2, standard: 2 })
  })
}

test('a long pipeline is answered in order, and other clients are served meanwhile', async (t) => {
  const server = await start(t)
  const [busy, other] = [open(server), open(server)]
  const bodies = Array.from({ length: 3_000 }, (_, i) => String(i))
  busy.socket.end(bodies.map(pub).join(''))
  other.socket.end(pub('a'))
  await other.closed
  assert.ok(busy.bodies().length < 1_000)
  await busy.closed
  assert.deepEqual(busy.bodies(), bodies)
})

for (const isRefused of [false, true]) {
  test(`a pipeline is read no faster than it is ${isRefused ? 'refused' : 'served'}`, async (t) => {
    let mostBuffered = 0
    const guard: Route['guard'] = async ({ raw }) => {
      await turn()
      mostBuffered = Math.max(mostBuffered, raw.socket.readableLength)
      if (isRefused) throw new HttpError(401, 'AUTH_FIRST')
    }
    const server = await start(t, { closeTimeoutMs: 0 }, { guard })
    const client = open(server)
    client.socket.write(pub('a').repeat(100_000))
    await until('the server has caught up', () => server.fastPathCounts.fast >= 100)
    client.socket.destroy()
    assert.ok(mostBuffered <= 256 * 1024, `${mostBuffered} bytes were buffered`)
  })
}

test('a client that reads no responses is not served further', async (t) => {
  const response = 'x'.repeat(1_000_000)
  const server = await start(t, {}, { handle: () => response })
  const socket = connect(server.port, '127.0.0.1')
  socket.write(pub('a').repeat(200))
  await until('the server has caught up', () => server.fastPathCounts.fast > 0)
  for (let i = 0; i < 400; i++) await turn()
  assert.ok(server.fastPathCounts.fast < 100)
  socket.destroy()
})

test('a guard refuses before the body arrives, and the body is skipped', async (t) => {
  const memory = new ConnectionMemory(1)
  let isFirst = true
  const guard = async () => {
    await turn()
    if (!isFirst) return
    isFirst = false
    throw new HttpError(401, 'AUTH_FIRST')
  }
  const server = await start(t, { memory }, { guard })
  const client = open(server)
  const refused = pub('smuggled').repeat(2_000)
  client.socket.write(head(refused.length))
  await until('the server has caught up', () => client.statuses().length === 1)
  client.socket.end(`${refused}${pub('a')}`)
  await client.closed
  assert.deepEqual([client.statuses(), client.bodies()], [['401', '200'], ['a']])
})

test('incomplete bodies count towards the memory limit', async (t) => {
  const memory = new ConnectionMemory(1_000)
  const server = await start(t, { memory })
  const [small, large] = [open(server), open(server)]
  small.socket.write(head(900) + 'a'.repeat(400))
  await until('the server has caught up', () => memory.heldBytes === 400)
  large.socket.write(head(900) + 'b'.repeat(700))
  await large.closed
  assert.equal(memory.heldBytes, 400)
  small.socket.resetAndDestroy()
  await until('the server has caught up', () => memory.heldBytes === 0)
})

// Connections are checked once a second, and the second in which a wait began does not count.
for (const [kind, sent, limitMs, statuses] of [
  ['an incomplete body', `${head(9)}half`, 120_000, ['408']],
  ['an unanswered request', pub('never'), 300_000, []],
] as const) {
  test(`${kind} times out after ${limitMs} ms`, async (t) => {
    const timers = new ManualTimers()
    const server = await start(
      t,
      { timers },
      {
        handle: ({ body }) => (body.toString() === 'never' ? new Promise(() => {}) : 'OK'),
      },
    )
    const client = open(server)
    client.socket.write(sent)
    await timers.untilSet(1_000)
    await until('it is read', () => server.fastPathCounts.fast === 1)
    await roundTrip(server)
    timers.advance(limitMs + 999)
    await roundTrip(server)
    assert.equal(client.socket.readableEnded, false)
    timers.advance(1)
    await client.closed
    assert.deepEqual(client.statuses(), statuses)
  })
}

/** Whatever was under way on other connections has arrived when this returns. */
async function roundTrip(server: HttpServer): Promise<void> {
  const other = open(server)
  other.socket.end(PING)
  await other.closed
}

test("an incomplete head times out in Node's parser", async (t) => {
  const client = open(await start(t, { headersTimeoutMs: 50 }))
  client.socket.write('POST /pub')
  await client.closed
  assert.deepEqual(client.statuses(), ['408'])
})

test('an idle connection outlives the timeouts', async (t) => {
  const timers = new ManualTimers()
  const client = open(await start(t, { timers }))
  for (let i = 1; i <= 6; i++) {
    client.socket.write(pub('a'))
    await until('the server has caught up', () => client.bodies().length === i)
    timers.advance(700_000)
  }
})

test('closing ends idle connections at once, and the others after their response', async (t) => {
  const server = await start(t, { closeTimeoutMs: 60_000 })
  const [unused, idle, sending] = [open(server), open(server), open(server)]
  idle.socket.write(pub('a'))
  sending.socket.write(`${head(2)}b`)
  await until(
    'the server has caught up',
    () => idle.bodies().length === 1 && server.fastPathCounts.fast === 2,
  )
  const closing = server.close()
  await Promise.all([unused.closed, idle.closed])
  sending.socket.write(`c${pub('unread')}`)
  await Promise.all([closing, sending.closed])
  assert.deepEqual(sending.bodies(), ['bc'])
  assert.match(sending.text, /Connection: close/)
})

test('at the connection limit, one that waits for its response is kept', async (t) => {
  let respond!: (text: string) => void
  const handle = () => new Promise<string>((resolve) => (respond = resolve))
  const server = await start(t, { maxConnections: 2 }, { handle })
  const waiting = open(server)
  waiting.socket.write(pub('a'))
  await until('the server has caught up', () => server.fastPathCounts.fast === 1)
  const spare = open(server)
  await once(spare.socket, 'connect')
  open(server)
  await spare.closed
  respond('<done>')
  await until('the server has caught up', () => waiting.bodies().length === 1)
})

test('a TLS client that half-closes gets its response on both paths', async (t) => {
  const tls = { cert: TEST_CERT, key: TEST_KEY }
  const server = await start(t, { tls }, { handle: () => sleep(100, '<late>') })
  for (const before of ['', PING]) {
    const client = open(server, connectTls({ port: server.port, host: '127.0.0.1', ca: TEST_CERT }))
    client.socket.end(before + pub('a'))
    await client.closed
    assert.equal(client.bodies().at(-1), 'late')
  }
})

test('requests without a body keep a connection on the fast path', async (t) => {
  const server = await start(t)
  const client = open(server)
  client.socket.end(PING.replace('Cookie: a=b\r\n', '') + pub('') + pub('a'))
  await client.closed
  assert.deepEqual(client.bodies(), ['pong', '', 'a'])
  assert.deepEqual(server.fastPathCounts, { fast: 2, standard: 0 })
})
