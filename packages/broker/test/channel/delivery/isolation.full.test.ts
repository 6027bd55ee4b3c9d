import assert from 'node:assert/strict'
import { test } from 'node:test'

import { addPartition, otherNode } from '../../support/partitions.ts'
import { bodies } from '../../support/consumer.ts'
import { deadLetters, MemoryBroker, withSettings } from '../../support/memory-broker.ts'

const TIMEOUT_MS = 60_000

/** Connects, receives and disconnects without answering. */
function crash(broker: MemoryBroker) {
  const worker = broker.consume()
  broker.run()
  worker.leave()
  return worker.take()
}

for (const settings of [{}, { order_by: 'key' }, { retry: '10ms..20ms' }]) {
  test(`a crash loop reaches the fifth attempt no sooner than in NSQ: ${JSON.stringify(settings)}`, async () => {
    let broker = withSettings(settings)
    broker.publish('t', 'm', 0, { '##key': 'k' })
    const seconds: number[] = []
    for (let second = 0; second <= 301; second++) {
      for (const { attempts } of crash(broker)) seconds[attempts - 1] = second
      if (second % 50 === 5) broker = await broker.reopen()
      broker.advance(1_000)
    }
    assert.deepEqual(seconds, [0, 1, 61, 121, 241, 301])
  })
}

for (const maxAttempts of [1, 2, 3, 5]) {
  for (const variant of ['plain', 'ordered', 'partitioned', 'restarted']) {
    test(`only the message that crashes its worker is dead-lettered: max_attempts=${maxAttempts}, ${variant}`, async () => {
      const orderBy = variant === 'ordered' ? 'key' : 'off'
      let broker = withSettings({ max_attempts: maxAttempts, order_by: orderBy })
      const other = variant === 'partitioned' ? otherNode() : broker
      for (let i = 0; i < 200; i++) {
        const node = i % 20 === 3 ? other : broker
        node.channel('t', 'c')
        node.publish('t', String(i), 0, { '##key': `k${i % 40}` })
      }
      other.run()
      if (other !== broker) addPartition(broker, other)
      const handled: number[] = []
      for (let run = 0; run < 30; run++) {
        const worker = broker.consume('c', { readyCount: 50 })
        for (;;) {
          broker.run()
          const batch = worker.take()
          assert.ok(batch.every(({ attempts }) => attempts <= maxAttempts))
          if (batch.length === 0 || batch.some(({ body }) => body === '23')) break
          for (const message of batch) worker.finish(message)
          handled.push(...batch.map(({ body }) => Number(body)))
        }
        worker.leave()
        if (variant === 'restarted' && run < 8) broker = await broker.reopen()
        broker.advance(TIMEOUT_MS / 2)
      }
      assert.deepEqual(deadLetters(broker), ['23'])
      assert.deepEqual([handled.length, new Set(handled).size], [199, 199])
      if (variant !== 'ordered') return
      for (const n of handled) assert.ok(handled.indexOf(n - 40) < handled.indexOf(n))
    })
  }
}

/** A broker whose messages `s1` and `s2` are suspects and come due in one millisecond. */
function withSuspects() {
  const broker = withSettings({ max_attempts: 1 })
  broker.pub('s1', 's2')
  crash(broker)
  broker.advance(TIMEOUT_MS - 1)
  return broker
}

test('one busy consumer is drained for the suspects while the others keep working', () => {
  const broker = withSuspects()
  const [first, second] = [broker.consume(), broker.consume()]
  broker.pub('a', 'b')
  broker.advance(1)
  broker.pub('c', 'd')
  const [drained, working] = first.inFlight === 1 ? [first, second] : [second, first]
  assert.deepEqual([drained.inFlight, working.inFlight], [1, 3])
  drained.finishAll()
  broker.run()
  assert.deepEqual(drained.takeBodies(), ['s1'])
})

test('regular messages are delivered between two suspects', () => {
  const broker = withSuspects()
  const worker = broker.consume('c', { readyCount: 2 })
  broker.advance(1)
  broker.mpub(bodies(1, 4))
  const rounds = Array.from({ length: 4 }, () => {
    broker.run()
    return worker.finishAll().join()
  })
  assert.deepEqual(rounds, ['s1', 'm1,m2', 's2', 'm3,m4'])
})

test('emptying the channel frees a consumer that holds a suspect', () => {
  const broker = withSuspects()
  const worker = broker.consume()
  broker.advance(1)
  broker.t.emptyChannel(broker.c)
  broker.pub('a', 'b')
  assert.deepEqual(worker.takeBodies(), ['s1', 'a', 'b'])
})

test('a consumer that backs off during an outage does not use up the attempts of a few messages', () => {
  const broker = new MemoryBroker()
  broker.mpub(bodies(1, 100))
  const worker = broker.consume('c', { readyCount: 0 })
  for (let probe = 0; probe < 60; probe++) {
    worker.setReady(1)
    broker.run()
    worker.setReady(0)
    assert.equal(worker.newest.attempts, 1)
    worker.requeue(worker.newest, 90_000)
    broker.advance(120_000)
  }
})

test('a TOUCH does not shorten a timeout that is above --max-msg-timeout', () => {
  const broker = new MemoryBroker({ maxMsgTimeoutMs: 1_000 })
  broker.pub('m')
  crash(broker)
  const worker = broker.consume()
  broker.run()
  worker.touch(worker.newest)
  worker.leave()
  broker.advance(TIMEOUT_MS - 1)
  assert.deepEqual(crash(broker), [])
})
