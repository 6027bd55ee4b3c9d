import assert from 'node:assert/strict'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'

import { doAll } from '@tsq/broker'
import type { StatsSnapshot } from '@tsq/admin/stats'
import { Client, until } from '@tsq/testing'

import { expandPrefix, packLines, StatsdLines } from '../../src/stats/statsd-lines.ts'
import { runNsqd } from '../support/nsqd.ts'

const latency = { count: 1, percentiles: [{ quantile: 0.999, value: 1234 }] }
const lag = { oldest_ms: 0, depth_per_second: null, drains_in_ms: 0 }

function snapshot(messageCount: number): StatsSnapshot {
  return {
    version: '1.3.0',
    health: 'OK',
    start_time: 0,
    topics: [
      {
        topic_name: 'orders.eu',
        channels: [
          {
            channel_name: 'billing',
            depth: 1,
            backend_depth: 2,
            in_flight_count: 3,
            deferred_count: 4,
            message_count: messageCount,
            requeue_count: 5,
            timeout_count: 6,
            client_count: 7,
            clients: null,
            paused: false,
            e2e_processing_latency: latency,
            lag,
          },
          {
            channel_name: 'tail#ephemeral',
            depth: 0,
            backend_depth: 0,
            in_flight_count: 0,
            deferred_count: 0,
            message_count: 0,
            requeue_count: 0,
            timeout_count: 0,
            client_count: 0,
            clients: null,
            paused: false,
            e2e_processing_latency: latency,
            lag,
          },
        ],
        depth: 8,
        backend_depth: 9,
        message_count: messageCount,
        message_bytes: messageCount * 10,
        paused: false,
        e2e_processing_latency: latency,
        lag,
      },
    ],
    producers: null,
  }
}

describe('statsd lines', () => {
  it('have the names and the order of nsqd', () => {
    const lines = new StatsdLines('nsq.h_1.', new Map())
    doAll(lines.add(snapshot(10), { excludeEphemeral: true }))
    assert.deepEqual(lines.lines, [
      'nsq.h_1.topic.orders.eu.message_count:10|c',
      'nsq.h_1.topic.orders.eu.message_bytes:100|c',
      'nsq.h_1.topic.orders.eu.depth:8|g',
      'nsq.h_1.topic.orders.eu.backend_depth:9|g',
      'nsq.h_1.topic.orders.eu.e2e_processing_latency_100:1234|g',
      'nsq.h_1.topic.orders.eu.channel.billing.message_count:10|c',
      'nsq.h_1.topic.orders.eu.channel.billing.depth:1|g',
      'nsq.h_1.topic.orders.eu.channel.billing.backend_depth:2|g',
      'nsq.h_1.topic.orders.eu.channel.billing.in_flight_count:3|g',
      'nsq.h_1.topic.orders.eu.channel.billing.deferred_count:4|g',
      'nsq.h_1.topic.orders.eu.channel.billing.requeue_count:5|c',
      'nsq.h_1.topic.orders.eu.channel.billing.timeout_count:6|c',
      'nsq.h_1.topic.orders.eu.channel.billing.clients:7|g',
      'nsq.h_1.topic.orders.eu.channel.billing.e2e_processing_latency_100:1234|g',
    ])
  })

  it('send counters as differences, and in full after a topic is recreated', () => {
    const first = new StatsdLines('', new Map())
    doAll(first.add(snapshot(10), { excludeEphemeral: false }))
    const second = new StatsdLines('', first.counters)
    doAll(second.add(snapshot(25), { excludeEphemeral: false }))
    assert.equal(second.lines[0], 'topic.orders.eu.message_count:15|c')
    assert.ok(second.lines.includes('topic.orders.eu.channel.billing.requeue_count:0|c'))
    assert.ok(second.lines.includes('topic.orders.eu.channel.tail#ephemeral.depth:0|g'))
    const third = new StatsdLines('', second.counters)
    doAll(third.add(snapshot(3), { excludeEphemeral: false }))
    assert.equal(third.lines[0], 'topic.orders.eu.message_count:3|c')
  })

  it('are packed without splitting any', () => {
    const packets = doAll(packLines(['aaaa', 'bbbb', 'c'.repeat(20), 'd'], 10))
    assert.deepEqual(
      packets.map((packet) => packet.toString()),
      ['aaaa\nbbbb\n', `${'c'.repeat(20)}\n`, 'd\n'],
    )
    assert.deepEqual(doAll(packLines([], 10)), [])
  })

  it('start with the prefix, whose address uses underscores', () => {
    assert.equal(expandPrefix('nsq.%s', 'my.host.example:4151'), 'nsq.my_host_example_4151.')
    assert.equal(expandPrefix('a.%s.%s.', 'h:1'), 'a.h_1.h_1.')
    assert.equal(expandPrefix('', 'h:1'), '')
  })
})

async function listener(t: TestContext): Promise<{ socket: Socket; packets: Buffer[] }> {
  const socket = createSocket('udp4')
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  t.after(() => socket.close())
  const packets: Buffer[] = []
  socket.on('message', (packet) => packets.push(packet))
  return { socket, packets }
}

async function closedUdpPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const { port } = socket.address()
  await once(socket.close(), 'close')
  return port
}

describe('the push to statsd', () => {
  it('arrives in small packets, with memory metrics', async (t) => {
    const { socket, packets } = await listener(t)
    const { port } = socket.address()
    const nsqd = await runNsqd(t, {
      statsdAddress: `127.0.0.1:${port}`,
      statsdIntervalMs: 200,
      broadcastAddress: 'a.host',
    })
    const client = await Client.open(nsqd.tcpAddress)
    await client.publish('orders', 'hello')
    const text = (): string => packets.map(String).join('')
    await until('the end of a push', () => text().includes('.mem.gc_runs:'))
    const prefix = `nsq.a_host_${nsqd.httpPort}.`
    const lines = text().trimEnd().split('\n')
    assert.ok(lines.every((line) => line.startsWith(prefix)))
    assert.ok(lines.includes(`${prefix}topic.orders.message_count:1|c`))
    assert.ok(lines.includes(`${prefix}topic.orders.message_bytes:5|c`))
    assert.ok(lines.some((line) => line.startsWith(`${prefix}mem.heap_in_use_bytes:`)))
    assert.ok(packets.every((packet) => packet.length <= 508 && packet.at(-1) === 10))
  })

  it('is spread over the interval, and is flushed when nsqd stops', async (t) => {
    const { socket, packets } = await listener(t)
    const { port } = socket.address()
    const nsqd = await runNsqd(t, {
      statsdAddress: `127.0.0.1:${port}`,
      statsdIntervalMs: 1_400,
      statsdUdpPacketSize: 1,
    })
    nsqd.broker.topic('quiet' as never)
    await until('the first packets', () => packets.length >= 3)
    const spread = packets.length
    assert.ok(spread < 13, `${spread} packets at once`)
    await nsqd.close()
    await until('the rest', () => packets.length === 13)
  })

  it('is complete although the node is busy until the next one', async (t) => {
    const { socket, packets } = await listener(t)
    const nsqd = await runNsqd(t, {
      statsdAddress: `127.0.0.1:${socket.address().port}`,
      statsdIntervalMs: 1_200,
      statsdUdpPacketSize: 1,
      statsdMemStats: false,
    })
    using client = await Client.open(nsqd.tcpAddress)
    for (let i = 0; i < 10; i++) await client.publish(`t${i}`, 'm')
    await once(socket, 'message')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_300)
    const counted = () => packets.filter((packet) => packet.includes('message_count:1|c'))
    await until('every message is counted', () => counted().length === 10)
  })

  it('logs a warning if the port is closed', async (t) => {
    const lines: string[] = []
    const statsdAddress = `127.0.0.1:${await closedUdpPort()}`
    const options = { statsdAddress, statsdIntervalMs: 100, statsdUdpPacketSize: 1 }
    const nsqd = await runNsqd(t, options, (line) => lines.push(line))
    await until('the warning', () => lines.some((line) => line.includes('STATSD: push to')))
    assert.equal(nsqd.health, 'OK')
  })
})
