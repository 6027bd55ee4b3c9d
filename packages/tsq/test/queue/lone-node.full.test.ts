// A node that gossips and is alone, seen from outside its container: the name that it advertises leads nowhere.

import assert from 'node:assert/strict'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { test, type TestContext } from 'node:test'

import { formatListenAddress, listen } from '@tsq/daemon'
import type { Nsqd } from '@tsq/nsqd'
import { findFreePort, until } from '@tsq/testing'

import { Admin, Consumer, ProducerPool, Queue, type QueueOptions } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

/** The node does not listen on this address. */
const HIDDEN = { broadcastAddress: '127.0.0.2', gossipAddress: '127.0.0.1:0' }

/** Forwards a port of `host` to one of the node. */
async function forward(t: TestContext, port: number, host = '127.0.0.1'): Promise<string> {
  const closed = new AbortController()
  const server = createServer((client) => {
    const upstream = connect({ host: '127.0.0.1', port, signal: closed.signal })
    pipeline(client, upstream, client, () => client.destroy())
  })
  t.after(() => {
    server.close()
    closed.abort()
  })
  return formatListenAddress(await listen(server, `${host}:0`))
}

async function runsJobs(connection: NonNullable<QueueOptions['connection']>): Promise<void> {
  await using queue = new Queue<string>('mail', { connection })
  const seen: string[] = []
  queue.on('warning', (text) => seen.push(text)).on('error', ({ message }) => seen.push(message))
  queue.work(({ data }) => seen.push(data))
  await queue.add('later', { id: 'later', delay: '1h' })
  await queue.cancel('later')
  await queue.add('now')
  await until('the job has run', () => seen.length > 0)
  assert.deepEqual(seen, ['now'])
}

async function isLone({ httpAddress }: Nsqd): Promise<unknown> {
  const response = await fetch(`http://${httpAddress}/nodes`)
  return ((await response.json()) as { lone?: unknown }).lone
}

test('a queue keeps the address at which it has reached the node', async (t) => {
  const nsqd = await startNsqd(t, undefined, HIDDEN)
  await runsJobs(nsqd.httpAddress)
  await runsJobs(await forward(t, nsqd.httpPort))
})

test('tcpAddress is used', async (t) => {
  const nsqd = await startNsqd(t, undefined, { ...HIDDEN, broadcastTcpPort: await findFreePort() })
  const address = await forward(t, nsqd.httpPort)
  await runsJobs({ address, tcpAddress: await forward(t, nsqd.tcpPort) })
})

test('behind a proxy for HTTP alone, the advertised TCP address is used', async (t) => {
  const nsqd = await startNsqd(t, undefined, { gossipAddress: '127.0.0.1:0' })
  await runsJobs(await forward(t, nsqd.httpPort, '127.0.0.3'))
})

test('clients and commands that take the node for an nsqlookupd reach it', async (t) => {
  const nsqd = await startNsqd(t, undefined, HIDDEN)
  const lookupd = await forward(t, nsqd.httpPort)
  using admin = new Admin({ lookupd })
  await admin.createChannel('orders', 'billing')
  await using pool = new ProducerPool({ lookupd })
  await pool.publish('orders', 'first')
  await using consumer = new Consumer({ lookupd, topic: 'orders', channel: 'billing' })
  const seen: string[] = []
  consumer.run((message) => void seen.push(message.text()))
  await until('the message has arrived', () => seen.includes('first'))
  const { code, out } = await tsq('status', `--lookupd-http-address=${lookupd}`)
  assert.equal(code, 0, out)
})

test('a node is lone only until another joins it, and never if it has one to join', async (t) => {
  const gossipAddress = '127.0.0.1:0'
  const first = await startNsqd(t, undefined, { gossipAddress })
  assert.equal(await isLone(first), true)
  const second = await startNsqd(t, undefined, {
    gossipAddress,
    gossipJoin: [first.gossip!.address],
  })
  await until('the first knows the second', async () => (await isLone(first)) === undefined)
  await first.close()
  await until('the first has left', () => second.gossip!.directory.listed().length === 1)
  assert.equal(await isLone(second), undefined)
})
