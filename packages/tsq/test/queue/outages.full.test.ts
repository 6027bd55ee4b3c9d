// What answers in nsqd's place while it restarts, and what has changed when it is back.

import assert from 'node:assert/strict'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import { Nsqlookupd } from '@tsq/nsqlookupd'
import { until } from '@tsq/testing'

import { Admin, type AdminError, Consumer, Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'
import { collect } from './set-up.ts'

const OUTAGES = [
  [404, '404 page not found\n'],
  [404, '{"message":"no Route matched with those values"}'],
  [502, 'Bad Gateway'],
  [302, ''],
  [200, '<html>We will be back soon</html>'],
] as const

async function startProxy(t: TestContext, target: string) {
  const proxy = {
    address: '',
    target,
    outage: undefined as (typeof OUTAGES)[number] | undefined,
    /** The routes that it never passes on. */
    blocked: /^$/,
    refused: 0,
  }
  const server = createServer((incoming, response) => {
    const { url = '', method, headers } = incoming
    const own = proxy.outage ?? (proxy.blocked.test(url) ? OUTAGES[0] : undefined)
    if (own !== undefined) {
      proxy.refused++
      response.writeHead(own[0]).end(own[1])
      return
    }
    const outgoing = request(`http://${proxy.target}${url}`, { method, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode!, reply.headers)),
    )
    incoming.pipe(outgoing).on('error', () => response.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  proxy.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return proxy
}

function open(connection: string, timeoutMs?: number): Queue {
  // A worker would otherwise wait for a stopped node to confirm its last job.
  return new Queue('mail', { connection, timeoutMs, closeTimeoutMs: 0 }).on('error', () => {})
}

for (const outage of OUTAGES) {
  test(`a queue waits while a proxy responds with ${outage.join(' ').trim()}`, async (t) => {
    const proxy = await startProxy(t, (await startNsqd(t)).httpAddress)
    async function during<T>(call: () => Promise<T>): Promise<T> {
      Object.assign(proxy, { outage, refused: 0 })
      const result = call()
      await Promise.race([result, until('it has retried', () => proxy.refused > 3)])
      proxy.outage = undefined
      return result
    }
    proxy.outage = outage
    await using queue = open(proxy.address)
    await during(() => queue.add(7, { id: 'a' }))
    assert.equal((await during(() => queue.find('a')))?.data, 7)

    proxy.outage = outage
    using admin = new Admin({ nsqd: proxy.address })
    await assert.rejects(admin.findMessage('mail', { publishId: 'a' }), (error: AdminError) => {
      assert.equal(error.result?.failed[0]?.code, 'UNREACHABLE')
      return error.code !== 'MESSAGE_NOT_FOUND'
    })
  })
}

test('a server that is never nsqd is named in the timeout', async (t) => {
  const proxy = await startProxy(t, '')
  proxy.outage = OUTAGES[0]
  await using queue = open(proxy.address, 100)
  await once(queue, 'error')
  await assert.rejects(queue.ready(), /404 Not Found .* is not from nsqd or nsqlookupd/)
})

test('a proxy that never passes on /nodes leads to a single nsqd', async (t) => {
  const proxy = await startProxy(t, (await startNsqd(t)).httpAddress)
  proxy.blocked = /^\/nodes/
  await using queue = open(proxy.address)
  await queue.add(1)
  assert.equal(proxy.refused, 2)
})

test("a consumer reports a proxy's 404, and not nsqlookupd's", async (t) => {
  const lookupd = await Nsqlookupd.start({ tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' })
  t.after(() => lookupd.close())
  const proxy = await startProxy(t, lookupd.httpAddress)
  await using consumer = new Consumer({ topic: 't', channel: 'c', lookupd: proxy.address })
  const errors: string[] = []
  consumer.on('error', ({ message }) => errors.push(message))
  await consumer.queryLookupd()
  assert.equal(errors.length, 0)
  proxy.outage = OUTAGES[0]
  await consumer.queryLookupd()
  assert.match(errors[0]!, /returned 404 404 page not found, which is not nsqlookupd's response/)
})

test('a name that does not resolve is retried, and named in the timeout', async (t) => {
  const port = (await startNsqd(t)).httpAddress.split(':')[1]
  let isKnown = false
  const { lookup } = dns
  t.mock.method(dns, 'lookup', (host: string, options: object, done: (error: Error) => void) => {
    if (isKnown) return lookup('127.0.0.1', options, done as never)
    const details = { code: 'ENOTFOUND', syscall: 'getaddrinfo' }
    process.nextTick(done, Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), details))
  })
  await using hasty = open(`nsqd.test:${port}`, 100)
  await once(hasty, 'error')
  await assert.rejects(hasty.ready(), /ENOTFOUND nsqd.test \(no such host\)/)
  await using queue = open(`nsqd.test:${port}`)
  await once(queue, 'error')
  isKnown = true
  await queue.add(1)
})

test('a queue and its worker follow their nsqd to another TCP port', async (t) => {
  const [first, second] = [await startNsqd(t), await startNsqd(t)]
  const proxy = await startProxy(t, first.httpAddress)
  await using queue = open(proxy.address)
  const seen = collect(queue)
  await queue.add(1)
  await until(
    'the first job is finished',
    async () => (await queue.counts()).running === 0 && seen.includes(1),
  )
  const failed = once(queue, 'error')
  proxy.target = second.httpAddress
  await first.close()
  await failed
  await queue.add(2)
  await until('the second job', () => seen.includes(2))
})
