import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'

import { startWithSecret } from '../support/api.ts'
import { TestService } from '../support/service.ts'

const realtimeAddress = '127.0.0.1:0'
const HANDSHAKE = JSON.stringify({
  channel: '/meta/handshake',
  version: '1.0',
  supportedConnectionTypes: ['long-polling'],
})
const UPGRADE = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
}

/** Sends what a page of that host sends to its own origin. */
async function isRefused(url: string, host: string, more = {}, body?: string): Promise<boolean> {
  const headers = { host, origin: `http://${host}`, 'content-type': 'application/json', ...more }
  const sent = request(url, { method: body === undefined ? 'GET' : 'POST', headers, agent: false })
  sent.on('upgrade', (response, socket) => {
    socket.destroy()
    sent.emit('response', response)
  })
  const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
  if (response.statusCode === 101) return false
  const detail = await text(response)
  if (response.statusCode === 403) assert.match(detail, /--allowed-host/)
  return response.statusCode === 403
}

/** For the API, a poll and a WebSocket. */
function refusals({ url, realtimeUrl }: TestService, host: string): Promise<boolean[]> {
  return Promise.all([
    isRefused(`${url}v1.0/feed/user/ann/`, host),
    isRefused(realtimeUrl, host, {}, HANDSHAKE),
    isRefused(realtimeUrl, host, UPGRADE),
  ])
}

test('without a secret, a browser may use only a known host name', async () => {
  await using service = await TestService.start({ realtimeAddress })
  assert.deepEqual(await refusals(service, 'news.example'), [true, true, true])
  assert.deepEqual(await refusals(service, 'localhost:4180'), [false, false, false])
})

test('--allowed-host adds a name', async () => {
  await using service = await TestService.start({ realtimeAddress, allowedHosts: ['feeds.test'] })
  assert.deepEqual(await refusals(service, 'feeds.test'), [false, false, false])
  assert.deepEqual(await refusals(service, 'news.example'), [true, true, true])
})

const guarded = await startWithSecret({ realtimeAddress })

test('with a secret, a proxy may forward any name', async () => {
  assert.deepEqual(await refusals(guarded, 'feeds.example'), [false, false, false])
})
