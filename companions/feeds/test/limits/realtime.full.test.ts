// The limits of docs/reference/feeds-http.md on realtime clients.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Server } from 'node:http'
import { connect, type Socket } from 'node:net'
import { afterEach, mock, test, type TestContext } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { silentLogger } from '@tsq/daemon'

import type { FeedId } from '../../src/feed-id.ts'
import { Groups } from '../../src/groups.ts'
import { RealtimeMessageBuilder } from '../../src/realtime/message-builder.ts'
import { Realtime } from '../../src/realtime/realtime.ts'
import type { Json } from '../support/api.ts'

const HANDSHAKE = {
  channel: '/meta/handshake',
  version: '1.0',
  supportedConnectionTypes: ['long-polling'],
}

afterEach(() => mock.timers.reset())

/** An endpoint without a store, where every change becomes an empty message. */
async function start(t: TestContext, maxClients = 10) {
  t.mock.method(RealtimeMessageBuilder.prototype, 'messageFor', async () => ({}))
  const stats = { realtimeSent: 0, realtimeDropped: 0 }
  const context = { groups: new Groups(), secrets: new Map(), stats, logger: silentLogger() }
  const options = { address: '127.0.0.1:0', maxClients, allowedHosts: [] }
  const realtime = await Realtime.start(context as never, options as never)
  t.after(() => realtime.close())
  const post = (body: string) =>
    fetch(`http://${realtime.address}/faye`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    })
  const send = async (message: object): Promise<Json> =>
    ((await (await post(JSON.stringify(message))).json()) as Json[])[0]
  const subscribe = (clientId: string, user: number) =>
    send({ channel: '/meta/subscribe', clientId, subscription: `/site-app-feed-user${user}` })
  const deliver = (length: number) => {
    const change = { feed: 'user:0' as FeedId, new: [], deleted: [], foreignIds: {}, origins: {} }
    realtime.deliver(Array.from({ length }, () => change))
    return settled()
  }
  return { realtime, stats, post, send, subscribe, deliver }
}

test('clients beyond --max-realtime-clients are refused', async (t) => {
  const { send } = await start(t, 2)
  const accepted: boolean[] = []
  for (let i = 0; i < 3; i++) accepted.push((await send(HANDSHAKE)).successful)
  assert.deepEqual(accepted, [true, true, false])
})

test('a client has 100 subscriptions', async (t) => {
  const { send, subscribe } = await start(t)
  const { clientId } = await send(HANDSHAKE)
  for (let user = 0; user < 100; user++) assert.ok((await subscribe(clientId, user)).successful)
  assert.match((await subscribe(clientId, 100)).error, /Too many subscriptions/)
})

test('a client sends 64 KiB at a time', async (t) => {
  const { realtime, post } = await start(t)
  const isTaken = (bytes: number) =>
    post(JSON.stringify(HANDSHAKE).padEnd(bytes)).then(
      ({ ok }) => ok,
      () => false,
    )
  assert.deepEqual([await isTaken(65_536), await isTaken(65_537)], [true, false])
  assert.equal(realtime.clients, 1)
})

test('1,000 messages wait between polls, and the next disconnects the client', async (t) => {
  const { realtime, send, subscribe, deliver } = await start(t)
  await subscribe((await send(HANDSHAKE)).clientId, 0)
  await deliver(1_000)
  assert.equal(realtime.clients, 1)
  await deliver(1)
  assert.equal(realtime.clients, 0)
})

test('50,000 changes wait to be sent, and further ones are counted as dropped', async (t) => {
  const { stats, send, subscribe, deliver } = await start(t)
  await subscribe((await send(HANDSHAKE)).clientId, 0)
  await deliver(50_001)
  assert.equal(stats.realtimeDropped, 1)
})

test('a client is disconnected after 50 s without a poll', async (t) => {
  const { realtime, send } = await start(t)
  mock.timers.enable({ apis: ['setTimeout'] })
  await send(HANDSHAKE)
  const clients: number[] = []
  for (const ms of [49_999, 1]) {
    mock.timers.tick(ms)
    await settled()
    clients.push(realtime.clients)
  }
  assert.deepEqual(clients, [1, 0])
})

test('a connection with more than 1 MiB unread is closed', async (t) => {
  mock.timers.enable({ apis: ['setInterval'] })
  const listen = t.mock.method(Server.prototype, 'listen')
  const { realtime } = await start(t)
  const accepted = once(listen.mock.calls[0]!.this as Server, 'connection')
  const client = connect(Number(realtime.address.split(':')[1]), '127.0.0.1')
  t.after(() => client.destroy())
  const [socket] = (await accepted) as [Socket]
  const isClosedWith = (value: number) => {
    Object.defineProperty(socket, 'writableLength', { value, configurable: true })
    mock.timers.tick(1_000)
    return socket.destroyed
  }
  assert.deepEqual([isClosedWith(2 ** 20), isClosedWith(2 ** 20 + 1)], [false, true])
})
