import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'

import { parseHttpTarget } from '../../../src/replay/http/targets.ts'
import { Client } from '../../../src/replay/send/client.ts'

const OK = 'HTTP/1.1 200 OK\r\n'
const SIZED = 'Content-Length: 2\r\n\r\nok'
const REQUEST = {
  method: 'GET',
  path: '/',
  headers: [],
  body: Buffer.alloc(0),
  lacksCredentials: false,
  ownUrls: undefined,
}

/** Returns the body or error of two requests, and the number of connections. */
async function fetchTwice(wire: string, closes = false): Promise<unknown[]> {
  let connections = 0
  await using server = createServer((socket) => {
    connections += 1
    socket.on('error', () => {}).on('data', () => (closes ? socket.end(wire) : socket.write(wire)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = new Client(
    parseHttpTarget(`127.0.0.1:${(server.address() as AddressInfo).port}`),
    {},
  )
  const get = () =>
    new Promise((resolve) => {
      let body = ''
      client.send(REQUEST, {
        onWrite() {},
        onHead() {},
        onData: (chunk) => void (body += String(chunk)),
        onEnd: (error) => resolve(error?.message ?? body),
      })
    })
  const results = [await get(), await get(), connections]
  client.abort(new Error('done'))
  return results
}

test('every response that the recorder reads is accepted', async () => {
  for (const wire of [
    `${OK}A: b\r\n c\r\n${SIZED}`,
    `${OK}Content-Length: 2\r\n${SIZED}`,
    `${OK}Odd name : \u0001\r\n${SIZED}\r\n`,
    'HTTP/1.1 200\nContent-Length: 2, 2\n\nok',
    `HTTP/1.1 100 Continue\r\n\r\n${OK}${SIZED}`,
    `${OK}Content-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n2 \r\nok\r\n0\r\nA: b\r\n\r\n`,
  ])
    assert.deepEqual(await fetchTwice(wire), ['ok', 'ok', 1], wire)
  assert.deepEqual(await fetchTwice(`${OK}\r\nok`, true), ['ok', 'ok', 2])
})

test('a connection is not reused if it may close, or has bytes left over', async () => {
  for (const wire of [
    `${OK}Connection: close\r\n${SIZED}`,
    `${OK}Keep-Alive: timeout=1\r\n${SIZED}`,
    `HTTP/1.0 200 OK\r\n${SIZED}`,
    `${OK}${SIZED}more`,
    `${OK}${SIZED}${OK}${SIZED}`,
  ])
    assert.deepEqual(await fetchTwice(wire), ['ok', 'ok', 2], wire)
})

test('a response that is cut or invalid is an error', async () => {
  assert.equal((await fetchTwice(`${OK}${SIZED.slice(0, -1)}`, true))[1], 'other side closed')
  for (const wire of ['SSH-2.0\r\n', `${OK}Content-Length: 3\r\n${SIZED}`])
    assert.equal((await fetchTwice(wire))[1], 'the response is not valid HTTP/1.x')
})
