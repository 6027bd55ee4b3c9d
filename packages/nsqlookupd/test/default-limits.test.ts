// The default limits of docs/reference/limits.md. tcp/limits.full.test.ts has what a peer sees at smaller ones.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { TcpServer } from '../src/tcp/tcp-server.ts'
import { startLookupd } from './support/lookupd.ts'
import { Peer } from './support/peer.ts'

const topic = (name: string) => name as TopicName

test('4,096 connections', async (t) => {
  await using lookupd = await startLookupd()
  let count = 4_095
  t.mock.getter(TcpServer.prototype, 'peerCount', () => count)
  using last = await Peer.identified(lookupd.tcpAddress)
  assert.equal(await last.command('PING'), 'OK')
  count += 1
  using refused = await Peer.connect(lookupd.tcpAddress)
  assert.deepEqual(await refused.responses(), ['E_INVALID too many peers, the limit is 4096'])
})

test('100,000 registrations per nsqd', async () => {
  await using lookupd = await startLookupd()
  using _peer = await Peer.identified(lookupd.tcpAddress)
  const { registry } = lookupd
  const node = [...registry.nodes][0]!
  node.registrations += 99_999
  try {
    registry.register(node, topic('last'))
    assert.throws(() => registry.register(node, topic('beyond')), /one peer, the limit is 100000$/)
  } finally {
    node.registrations -= 99_999
  }
})

test('1,000,000 registrations in total', async (t) => {
  await using lookupd = await startLookupd()
  const { registry } = lookupd
  registry.createTopic(topic('first'))
  // The registry counts its topics by the size of a private map.
  const size = t.mock.getter(Map.prototype, 'size', function (this: Map<string, unknown>) {
    return [...this].length + (this.has('first') ? 999_998 : 0)
  })
  try {
    registry.createTopic(topic('last'))
    assert.throws(() => registry.createTopic(topic('beyond')), /the limit is 1000000$/)
  } finally {
    size.mock.restore()
  }
})
