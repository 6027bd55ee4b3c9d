// Queue and EventBus refuse an nsqd that is too old, or is NSQ's.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import { EventBus, Queue } from '../src/index.ts'

/** Answers as an older nsqd does, and also as its nsqlookupd if it `gossips`. */
async function olderNsqd(t: TestContext, gossips: boolean, features?: readonly string[]) {
  const changes: string[] = []
  const server = createServer(({ method, url = '' }, response) => {
    if (method !== 'GET') changes.push(url)
    const node = {
      broadcast_address: '127.0.0.1',
      hostname: 'old',
      http_port: port,
      tcp_port: port,
    }
    const path = url.split('?')[0]
    if (path === '/info') response.end(JSON.stringify({ ...node, features }))
    else if (path === '/nodes' && gossips) response.end(JSON.stringify({ producers: [node] }))
    else response.writeHead(404).end('{"message":"NOT_FOUND"}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return { address: `127.0.0.1:${port}`, changes }
}

const SERVERS = [
  ['an older nsqd', 'is older than tsq 0.9.0', ['jobs', 'queues', 'announces_drain'], false],
  ['an older nsqd with discovery', 'is older than tsq 0.9.0', ['jobs', 'announces_drain'], true],
  ["NSQ's nsqd", "is NSQ's, which has no jobs or events", undefined, false],
] as const

for (const [name, problem, features, gossips] of SERVERS) {
  test(`${name} is refused by name`, async (t) => {
    const { address: connection, changes } = await olderNsqd(t, gossips, features)
    const refusal = {
      code: 'NOT_SUPPORTED',
      message: new RegExp(`^nsqd ${connection} ${problem}. Upgrade every nsqd`),
    }
    await using queue = new Queue('mail', { connection }).on('error', () => {})
    await assert.rejects(queue.add(1), refusal)
    await using bus = new EventBus({ connection }).on('error', () => {})
    await assert.rejects(bus.publish('orders', 'paid'), refusal)
    bus.consume('orders', 'billing', () => {})
    await assert.rejects(bus.ready(), refusal)
    assert.deepEqual(changes, [])
  })
}
