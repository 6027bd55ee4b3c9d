import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net'
import { suite, test, type TestContext } from 'node:test'

import { HttpClient } from '../../src/index.ts'

async function portOf(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  return (server.address() as AddressInfo).port
}

async function start(t: TestContext, onRequest: RequestListener): Promise<URL> {
  const server = createServer(onRequest)
  t.after(() => server.closeAllConnections())
  return new URL(`http://127.0.0.1:${await portOf(t, server)}/x?y=1`)
}

const client = new HttpClient({ connectTimeoutMs: 20_000, requestTimeoutMs: 20_000 })
const impatient = new HttpClient({ connectTimeoutMs: 20_000, requestTimeoutMs: 300 })

void suite('an HTTP request', () => {
  void test('is repeated over HTTPS if the server requires it', async (t) => {
    let firstBytes = Buffer.alloc(0)
    const tcp = createTcpServer((socket) => {
      socket.on('error', () => undefined)
      socket.once('data', (bytes: Buffer<ArrayBuffer>) => {
        firstBytes = bytes
        socket.destroy()
      })
    })
    const httpsPort = await portOf(t, tcp)
    const url = await start(t, (_, response) =>
      response.writeHead(403).end(`{"message": "TLS_REQUIRED", "https_port": ${httpsPort}}`),
    )
    await assert.rejects(client.request(url, { method: 'GET' }))
    assert.equal(firstBytes[0], 22, 'a TLS handshake')
  })

  void test('has connected although the event loop was blocked past the connect timeout', async (t) => {
    const url = await start(t, (_, response) => response.end('ok'))
    const prompt = new HttpClient({ connectTimeoutMs: 20, requestTimeoutMs: 20_000 })
    // From this phase of the event loop, timers run before sockets are polled.
    await new Promise((resolve) => setImmediate(resolve))
    const response = prompt.request(url, { method: 'GET' })
    await new Promise((resolve) => process.nextTick(resolve))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    assert.deepEqual(await response, { status: 200, text: 'ok' })
  })

  void test('returns a 403 that names no HTTPS port', async (t) => {
    for (const body of ['', '{}', '[]', 'null', '{"https_port":0}', '{"https_port":"1"}']) {
      const url = await start(t, (_, response) => response.writeHead(403).end(body))
      assert.deepEqual(await client.request(url, { method: 'GET' }), { status: 403, text: body })
    }
  })

  void test('times out, even in the middle of the response', async (t) => {
    const silent = await start(t, () => undefined)
    await assert.rejects(impatient.request(silent, { method: 'GET' }), { name: 'TimeoutError' })
    const half = await start(t, (_, response) => response.write('half'))
    await assert.rejects(impatient.request(half, { method: 'GET' }), { name: 'TimeoutError' })
  })

  void test('ends when it is aborted', async (t) => {
    const aborter = new AbortController()
    const url = await start(t, () => aborter.abort(new Error('enough')))
    const pending = client.request(url, { method: 'GET', signal: aborter.signal })
    await assert.rejects(pending, /enough/)
  })

  void test('fails on an endless response', async (t) => {
    const url = await start(t, (_, response) => response.end(Buffer.alloc(1024 * 1024 + 1)))
    await assert.rejects(
      client.request(url, { method: 'GET' }),
      /response larger than 1048576 bytes/,
    )
  })
})
