import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { HttpServer, type Route, silentLogger } from '../../src/index.ts'
import { exchange } from '../support/raw-http.ts'

const GET = 'GET /slow HTTP/1.1\r\nHost: x\r\n\r\n'
const PING = 'GET /ping HTTP/1.1\r\nHost: x\r\n\r\n'
const HALF = 'POST /pub HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nhalf'

interface Fixture {
  readonly server: HttpServer
  /** The most requests that were handled at the same time. */
  maxConcurrent: number
}

async function start(t: TestContext): Promise<Fixture> {
  let atOnce = 0
  const slow = async (): Promise<string> => {
    atOnce += 1
    fixture.maxConcurrent = Math.max(fixture.maxConcurrent, atOnce)
    for (let i = 0; i < 5; i++) await turn()
    atOnce -= 1
    return 'OK'
  }
  const routes: Route[] = [
    { method: 'GET', path: '/slow', handle: slow },
    { method: 'GET', path: '/ping', handle: () => 'OK' },
    { method: 'POST', path: '/pub', handle: ({ body }) => `${body.length} bytes` },
  ]
  const server = await HttpServer.start({ address: '127.0.0.1:0', routes, logger: silentLogger() })
  t.after(() => server.close())
  const fixture: Fixture = { server, maxConcurrent: 0 }
  return fixture
}

function statuses(text: string): string[] {
  return [...text.matchAll(/HTTP\/1.1 (\d+)/g)].map(([, status = '']) => status)
}

test('requests sent at once on one connection are handled one after another', async (t) => {
  const fixture = await start(t)
  const last = GET.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n')
  const { text } = await exchange(fixture.server, GET.repeat(500) + last)
  assert.equal(statuses(text).length, 501)
  assert.equal(fixture.maxConcurrent, 1)
})

test('a long body behind another request arrives whole', async (t) => {
  const { server } = await start(t)
  const head = 'POST /pub HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 60000\r\n\r\n'
  const { text } = await exchange(server, `${GET}${head}${'x'.repeat(60_000)}`)
  assert.deepEqual(statuses(text), ['200', '200'])
  assert.match(text, /60000 bytes$/)
})

for (const [what, request] of [
  ['answered at once', PING],
  ['that takes a while', GET],
] as const) {
  test(`what isn't HTTP is refused after the answers to requests before it, ${what}`, async (t) => {
    const { server } = await start(t)
    const { text } = await exchange(server, `${request.repeat(3)}garbage\r\n\r\n`)
    assert.deepEqual(statuses(text), ['200', '200', '200', '400'])
  })
}

test('a client that closes its side after asking gets all answers', async (t) => {
  const { server } = await start(t)
  for (const [sent, expected] of [
    [GET, ['200']],
    [GET.repeat(3), ['200', '200', '200']],
    [GET + HALF, ['200', '400']],
    [HALF, ['400']],
  ] as const) {
    const socket = connect({ port: server.port, host: '127.0.0.1', allowHalfOpen: true })
    socket.end(sent)
    let text = ''
    for await (const bytes of socket) text += String(bytes)
    assert.deepEqual(statuses(text), expected)
  }
})

test('invalid input neither overtakes a refusal nor follows the last response', async (t) => {
  const { server } = await start(t)
  for (const [header, expected] of [
    ['Host: x\r\nConnection: close', ['200', '200']],
    ['Host: x\r\nExpect: other', ['200', '417', '400']],
    ['Accept: */*', ['200', '400']],
  ] as const) {
    const { text } = await exchange(server, `${GET}${GET.replace('Host: x', header)}garbage\r\n`)
    assert.deepEqual(statuses(text), expected)
  }
})

test('requests behind one that asks for an upgrade are all answered', async (t) => {
  const { server } = await start(t)
  const upgrade = 'Host: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n'
  const requests = [
    `POST /pub HTTP/1.1\r\n${upgrade}Content-Length: 1\r\n\r\na`,
    `GET /slow HTTP/1.1\r\n${upgrade}\r\n`,
    `POST /pub HTTP/1.1\r\n${upgrade}Transfer-Encoding: chunked\r\n\r\n2\r\nbb\r\n0\r\n\r\n`,
    `POST /pub HTTP/1.1\r\n${upgrade}Content-Length: 9000\r\n\r\n${'c'.repeat(9_000)}`,
    'POST /pub HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 3\r\n\r\nddd',
  ]
  const { text } = await exchange(server, requests.join(''))
  assert.deepEqual(text.match(/\d+ bytes|(?<=\n)OK/g), [
    '1 bytes',
    'OK',
    '2 bytes',
    '9000 bytes',
    '3 bytes',
  ])
})
