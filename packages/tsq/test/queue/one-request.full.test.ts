// While there is one nsqd, each call for a job is one request to it, and its result stays true when that changes.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request as forward } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import type { Nsqd } from '@tsq/nsqd'
import { until } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

const LATER = { delay: '1h' }

/** A proxy that lists the paths of its requests. `respond` may answer one in place of nsqd. */
async function watch(t: TestContext, nsqd: Nsqd) {
  const proxy = {
    address: '',
    connections: 0,
    paths: [] as string[],
    respond: (_url: string): [status: number, code: string] | undefined => undefined,
    async pathsOf(call: Promise<unknown>): Promise<string> {
      proxy.paths = []
      await call
      return proxy.paths.join(' ')
    },
  }
  const server = createServer((request, response) => {
    const { method, url = '', headers } = request
    proxy.paths.push(url.split('?')[0]!)
    const own = proxy.respond(url)
    if (own !== undefined) {
      response.writeHead(own[0]).end(JSON.stringify({ message: own[1] }))
      return
    }
    const onward = forward(`http://${nsqd.httpAddress}${url}`, { method, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode!, reply.headers)),
    )
    request.pipe(onward.on('error', () => response.destroy()))
  }).on('connection', () => (proxy.connections += 1))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  proxy.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return proxy
}

async function addOn({ httpAddress }: Nsqd, id: string): Promise<void> {
  using own = new Admin({ nsqd: httpAddress })
  await own.declare('mail', 'c', { settings: { dedupe_by: 'id', track_ids: true } })
  const url = `http://${httpAddress}/pub?topic=mail&id=${id}&defer=60000`
  assert.equal(await (await fetch(url, { method: 'POST', body: '1' })).text(), 'OK')
}

test('each call is one request on a connection that stays open', async (t) => {
  const nsqd = await startNsqd(t)
  const proxy = await watch(t, nsqd)
  const connection = { address: proxy.address, tcpAddress: nsqd.tcpAddress }
  await using queue = new Queue('mail', { connection })
  await queue.addBulk(['a', 'b', 'c'].map((id) => ({ id, data: 1, ...LATER })))
  await queue.find('c')
  await queue.cancel('c')
  proxy.connections = 0
  proxy.paths = []

  assert.equal((await queue.find('a'))?.state, 'delayed')
  assert.equal(await queue.find('other'), undefined)
  assert.equal((await queue.add(2, { id: 'a', replace: true, ...LATER })).status, 'replaced')
  assert.equal(await queue.promote('b'), 'promoted')
  assert.deepEqual({ ...(await queue.counts()) }, { waiting: 1, delayed: 1, running: 0, dead: 0 })
  assert.equal(await queue.cancel('a'), 'cancelled')
  assert.equal(
    proxy.paths.join(' '),
    '/message /message /message/replace /message/promote /channel/counts /message/cancel',
  )
  assert.equal(proxy.connections, 0)
})

test('a call asks anew what the node is, if that refuses what was assumed', async (t) => {
  const nsqd = await startNsqd(t)
  const proxy = await watch(t, nsqd)
  await using queue = new Queue('mail', { connection: nsqd.httpAddress })
  using admin = new Admin({ nsqd: proxy.address })
  const cancel = async (publishId: string): Promise<void> => {
    await queue.add(1, { id: publishId, ...LATER })
    assert.equal((await admin.cancel('mail', { publishId })).cancelled.length, 1)
  }
  assert.equal(await proxy.pathsOf(cancel('first')), '/stats /info /info /message/cancel')
  // It has restarted with replication, or is no longer tsq's nsqd.
  for (const refusal of [
    [409, 'NOT_STANDALONE'],
    [400, 'UNSUPPORTED_ARG'],
  ] as const) {
    proxy.respond = (url) => (url.includes('if_standalone=true') ? [...refusal] : undefined)
    const paths = await proxy.pathsOf(cancel(refusal[1]))
    assert.equal(paths, '/message/cancel /stats /info /message/cancel')
  }
  proxy.respond = () => undefined
  await assert.rejects(admin.cancel('other', { publishId: 'a' }), { code: 'TOPIC_NOT_FOUND' })
  await assert.rejects(admin.countMessages('mail', 'other'), { code: 'CHANNEL_NOT_FOUND' })
})

test('a change that may have been made is reported, and not sent again', async (t) => {
  const nsqd = await startNsqd(t)
  const proxy = await watch(t, nsqd)
  await using queue = new Queue('mail', { connection: nsqd.httpAddress })
  await queue.add(1, { id: 'a', ...LATER })
  using admin = new Admin({ nsqd: proxy.address })
  await admin.findMessage('mail', { publishId: 'a' })
  proxy.respond = () => [503, 'NOT_SAVED']
  const failure = assert.rejects(admin.cancel('mail', { publishId: 'a' }), { code: 'INCOMPLETE' })
  assert.equal(await proxy.pathsOf(failure), '/message/cancel')
})

test('with discovery, a cancellation reaches a node that has joined since the last call', async (t) => {
  const gossipAddress = '127.0.0.1:0'
  const first = await startNsqd(t, undefined, { gossipAddress })
  const proxy = await watch(t, first)
  await addOn(first, 'a')
  using admin = new Admin({ lookupd: proxy.address })
  const find = (publishId: string) => admin.findMessage('mail', { publishId })
  await find('a')
  assert.equal(await proxy.pathsOf(find('a')), '/nodes /message')
  // Only a full discovery can tell that no node has an id.
  const absent = assert.rejects(find('b'), { code: 'MESSAGE_NOT_FOUND' })
  assert.match(await proxy.pathsOf(absent), /\/stats .*\/departed/)

  const gossipJoin = [first.gossip!.address]
  const second = await startNsqd(t, undefined, { gossipAddress, gossipJoin })
  await until('both are listed', () => first.gossip!.directory.listed().length === 2)
  await addOn(second, 'a')
  assert.deepEqual((await admin.cancel('mail', { publishId: 'a' })).cancelled, ['c', 'c'])
})
