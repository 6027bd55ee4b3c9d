import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'

import { Consumer, Producer, ProducerPool, type ConsumerOptions } from '@tsq/client'

import { startNsqd } from './daemons.ts'
import type { Shared } from './shared.ts'
import { type NsqdProcess, startDaemon, until } from '@tsq/testing'

const QUICK = { reconnectMinMs: 10, reconnectMaxMs: 50 }

function consumerAt(nsqd: NsqdProcess, given: Partial<ConsumerOptions> = {}): Consumer {
  return new Consumer({ topic: 't', channel: 'c', nsqd: nsqd.tcpAddress, ...QUICK, ...given })
}

export function consumerTests(shared: Shared): void {
  const { programs } = shared

  void test('5. messages flow again after nsqd restarts, gracefully or after a kill', async () => {
    await using nsqd = await startNsqd(programs)
    await using producer = new Producer({ nsqd: nsqd.tcpAddress, ...QUICK })
    await using consumer = consumerAt(nsqd)
    const seen: string[] = []
    consumer.run((message) => void seen.push(message.text()))
    await producer.publish('t', 'first')
    await until('the first', () => seen.includes('first'))
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      await nsqd.end(signal)
      const publishing = producer.publish('t', `during ${signal}`)
      await nsqd.restart()
      await publishing
      await until(`the one during ${signal}`, () => seen.includes(`during ${signal}`))
    }
  })

  void test('a consumer that asks for leases keeps a message beyond its timeout', async () => {
    await using nsqd = await startNsqd(programs)
    await nsqd.publish('t', 'long')
    await using consumer = consumerAt(nsqd, { leases: true, msgTimeoutMs: 1_000, maxInFlight: 2 })
    const seen: unknown[] = []
    consumer.on('error', (error) => seen.push(error))
    consumer.run(async ({ attempts, signal }) => {
      await pause(1_500)
      seen.push(attempts, signal.aborted)
    })
    await until('the handler ends', () => seen.length > 0)
    await nsqd.drained('t', 'c')
    assert.deepEqual(seen, [1, false])
  })

  void test('5. consumer and pool discover nsqd through nsqlookupd, also after a restart', async () => {
    await using lookupd = await startDaemon('nsqlookupd', { command: programs.nsqlookupd })
    const announce = `--lookupd-tcp-address=${lookupd.tcpAddress}`
    await using one = await startNsqd(programs, announce)
    await using _two = await startNsqd(programs, announce)
    const polling = { lookupd: lookupd.httpAddress, lookupdPollIntervalMs: 50 }
    await using pool = new ProducerPool({ ...polling, ...QUICK })
    const connected = (): number => pool.nodes.filter(({ isConnected }) => isConnected).length
    await until('the pool has both', () => connected() === 2)
    for (let i = 0; i < 10; i++) await pool.publish('t', `m${i}`)
    await using consumer = new Consumer({
      topic: 't',
      channel: 'c',
      maxInFlight: 10,
      ...polling,
      ...QUICK,
    })
    const seen = new Set<string>()
    consumer.run((message) => void seen.add(message.text()))
    await until('10 messages', () => seen.size === 10)
    assert.equal(consumer.stats.connections, 2)
    await one.end('SIGKILL')
    for (let i = 10; i < 20; i++) await pool.publish('t', `m${i}`)
    await until('10 more, from the other', () => seen.size === 20)
    await one.restart()
    await until('the first is back', () => consumer.stats.connections === 2 && connected() === 2)
    for (let i = 20; i < 30; i++) await pool.publish('t', `m${i}`)
    await until('10 more, from both', () => seen.size === 30)
  })

  void test('6. closing loses no message and has none handled twice', async () => {
    const nsqd = await shared.plain()
    const topic = shared.topic()
    await using producer = new Producer({ nsqd: nsqd.tcpAddress })
    const count = 3_000
    await producer.publishMany(
      topic,
      Array.from({ length: count }, (_, i) => `m${i}`),
    )
    const seen: string[] = []
    for (let i = 0; i < 10; i++) {
      const consumer = consumerAt(nsqd, { topic, maxInFlight: 100 })
      consumer.run(async (message) => {
        await pause(1)
        seen.push(message.text())
      })
      const enough = seen.length + 100
      await until('some messages', () => seen.length >= enough)
      await consumer.close()
    }
    await using last = consumerAt(nsqd, { topic, maxInFlight: 100 })
    last.run((message) => void seen.push(message.text()))
    await until('every message', () => new Set(seen).size === count)
    assert.equal(seen.length, count)
  })

  void test('6. closing waits for a running handler', async () => {
    const nsqd = await shared.plain()
    const topic = shared.topic()
    await using producer = new Producer({ nsqd: nsqd.tcpAddress })
    await producer.publish(topic, 'slow')
    const consumer = consumerAt(nsqd, { topic })
    let state = 'waiting'
    consumer.run(async () => {
      state = 'working'
      await pause(300)
      state = 'done'
    })
    await until('the handler works', () => state === 'working')
    await consumer.close()
    assert.equal(state, 'done')
    await until('nsqd has nothing left', async () => {
      const channel = await nsqd.channel(topic, 'c')
      return channel?.depth === 0 && channel.in_flight_count === 0
    })
  })

  void test('a deferred message is delivered when it is due', async () => {
    const nsqd = await shared.plain()
    const topic = shared.topic()
    await using producer = new Producer({ nsqd: nsqd.tcpAddress })
    await using consumer = consumerAt(nsqd, { topic })
    let tookMs = 0
    const startedAt = performance.now()
    consumer.run(() => {
      tookMs = performance.now() - startedAt
    })
    await producer.publishDeferred(topic, 'later', 300)
    await until('the message', () => tookMs > 0)
    assert.ok(tookMs >= 300, `after ${tookMs} ms`)
  })
}
