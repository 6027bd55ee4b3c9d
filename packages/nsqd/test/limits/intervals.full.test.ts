// Two times of docs/reference/limits.md that need a listener or a cluster.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'

import { TcpServer } from '../../src/tcp/tcp-server.ts'
import { send } from '../cluster/operator.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { clusterWith, leaderOf, publishTo } from '../cluster/support.ts'

test('refused connections get one log line a minute', async (t) => {
  let [nowMs, lines] = [0, 0]
  t.mock.method(performance, 'now', () => nowMs)
  const sessions = { open: () => {}, close: async () => {} }
  const server = await TcpServer.start(
    sessions as never,
    {
      address: '127.0.0.1:0',
      maxConnections: () => 1,
      logger: { warn: () => lines++ },
      onAccepted: () => {},
      onRefused: () => {},
    } as never,
  )
  const admitted = connect(server.port, '127.0.0.1')
  await once(admitted, 'connect')
  t.after(() => {
    admitted.resetAndDestroy()
    void server.close()
  })
  const seen: number[] = []
  for (nowMs of [0, 59_999, 60_000]) {
    await once(connect(server.port, '127.0.0.1').resume(), 'close')
    seen.push(lines)
  }
  assert.deepEqual(seen, [1, 1, 2])
})

test('a change of the partition count pauses publishes for up to 5 s by default', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const leader = leaderOf(cluster)!
  // Nothing consumes this message, so the change waits until its limit.
  assert.ok(await publishTo(cluster, leader, { id: 0, key: 0 }))
  void send(leader, '/topic/settings', { settings: { partitions: 2 } })
  const isPaused = () => leader.coordinator.catalog.get(TOPIC)!.layout!.resize !== undefined
  assert.ok(await cluster.timeline.until(isPaused, 30_000, 1))
  const endMs = cluster.timeline.now + 5_000
  // The change gives up once less than two pauses between its checks, of 400 ms each, are left.
  await cluster.timeline.pass(4_100)
  assert.equal(await publishTo(cluster, leader, { id: 1, key: 0 }), false)
  await cluster.timeline.pass(endMs - cluster.timeline.now)
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
})
