// interop/hosts tests which requests count as a browser's, with real clients and a real browser.

import assert from 'node:assert/strict'
import { request } from 'node:http'
import os from 'node:os'
import { test, type TestContext } from 'node:test'

import { HttpServer, type HttpServerOptions, silentLogger } from '../../src/index.ts'

const BROWSER = { 'user-agent': 'Mozilla/5.0' }

/** Returns a function that sends a request under a host name, and resolves with the status. */
async function serve(t: TestContext, options: Partial<HttpServerOptions> = {}) {
  const server = await HttpServer.start({
    address: '127.0.0.1:0',
    routes: [{ method: 'GET', path: '/peek', isCounted: true, handle: () => 'private' }],
    logger: silentLogger(),
    ...options,
  })
  t.after(() => server.close())
  const send = (name: string, headers: object = BROWSER, path = '/peek') =>
    new Promise<number | undefined>((resolve, reject) => {
      const target = { host: '127.0.0.1', port: server.port, path, agent: false }
      request({ ...target, headers: { ...headers, host: `${name}:${server.port}` } }, (response) =>
        resolve(response.resume().statusCode),
      )
        .on('error', reject)
        .end()
    })
  return { server, send }
}

for (const fastPath of [undefined, { writesDirectly: false }]) {
  test(`on loopback a browser may use only known names, ${fastPath ? 'with' : 'without'} the fast path`, async (t) => {
    const { server, send } = await serve(t, { fastPath, ownHost: 'nsqd-1' })
    const known = ['127.0.0.1', '[::1]', 'LocalHost.', 'app.localhost', 'nsqd-1', os.hostname()]
    for (const name of known) assert.equal(await send(name), 200, name)
    for (const name of ['news.example', 'localhost.example', '127.0.0.1.example', 'xlocalhost'])
      assert.equal(await send(name), 403, name)
    assert.equal(server.fastPathCounts.fast > 0, fastPath !== undefined)
    assert.equal(await send('news.example', BROWSER, '/missing'), 403)
    for (const headers of [
      { origin: 'http://news.example' },
      { referer: 'http://news.example/' },
      { 'user-agent': 'node', 'accept-language': 'en' },
      { 'x-forwarded-host': 'localhost', ...BROWSER },
    ])
      assert.equal(await send('news.example', headers), 403, JSON.stringify(headers))
  })
}

test('other programs may use any name, which does not make it known', async (t) => {
  const { send } = await serve(t)
  const nodeFetch = { 'user-agent': 'node', 'accept-language': '*', 'sec-fetch-mode': 'cors' }
  for (const headers of [{}, { 'user-agent': 'curl/8.5.0' }, nodeFetch])
    assert.equal(await send('queue.example', headers), 200)
  assert.equal(await send('queue.example'), 403)
})

test('names are not checked with logins or on other addresses, unless some are listed', async (t) => {
  for (const options of [{ hasLogins: true }, { address: '0.0.0.0:0' }]) {
    const open = await serve(t, options)
    assert.equal(await open.send('news.example'), 200)
    const { send } = await serve(t, { ...options, allowedHosts: ['Ops.example'] })
    assert.deepEqual([await send('ops.example'), await send('news.example')], [200, 403])
  }
})
