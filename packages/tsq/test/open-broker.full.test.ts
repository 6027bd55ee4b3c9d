import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { describe, it } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { TempFolder, until } from '@tsq/testing'

import { Consumer, openBroker, Producer } from '../src/index.ts'

const ORDERS = { topic: 'orders', channel: 'billing' }

/** How many timers keep this process alive. */
function timers(): number {
  return process.getActiveResourcesInfo().filter((resource) => resource === 'Timeout').length
}

describe('an embedded broker', () => {
  it('publishes and delivers, and keeps the backlog across a reopen', async () => {
    using folder = new TempFolder('embedded')
    // It creates the folder.
    const dataPath = path.join(folder.path, 'queue')
    const first = await openBroker({ dataPath })
    const producer = new Producer({ nsqd: first })
    await producer.publishMany('orders', ['one', 'two', 'three'])
    const early = new Consumer({ ...ORDERS, nsqd: [first] })
    for await (const message of early) {
      assert.equal(message.text(), 'one')
      message.finish()
      break
    }
    await early.close()
    await producer.close()
    await first.close()

    await using second = await openBroker({ dataPath })
    const late = new Consumer({ ...ORDERS, nsqd: second, maxInFlight: 10 })
    const left: string[] = []
    late.run((message) => void left.push(message.text()))
    await until('both others have arrived', () => left.length === 2)
    assert.deepEqual(left.toSorted(), ['three', 'two'])
    await late.close()
  })

  it('applies the given settings', async () => {
    const topics = [{ match: 'orders*', max_depth: 1 }]
    await using broker = await openBroker({ inMemory: true, topics })
    await using producer = new Producer({ nsqd: broker })
    await producer.publish('orders', 'one')
    await assert.rejects(
      producer.publish('orders', 'two'),
      /orders is full: 1 waiting, max_depth is 1/,
    )
    const wrong = [{ match: 'orders', max_depth: 'deep' }]
    await assert.rejects(openBroker({ inMemory: true, topics: wrong }), /max_depth="deep": must be/)
  })

  it('locks its folder, and can hand it over to an nsqd and back', async () => {
    using folder = new TempFolder('embedded')
    const dataPath = folder.path
    const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
    const broker = await openBroker({ dataPath })
    await assert.rejects(openBroker({ dataPath }), /is in use/)
    await assert.rejects(Nsqd.start({ dataPath, ...ports }), /is in use/)
    const producer = new Producer({ nsqd: broker })
    await producer.publish('orders', 'from the program')
    await producer.close()
    await broker.close()

    const nsqd = await Nsqd.start({ dataPath, ...ports })
    await assert.rejects(openBroker({ dataPath }), /is in use/)
    const remote = new Producer({ nsqd: nsqd.tcpAddress })
    await remote.publish('orders', 'from elsewhere')
    await remote.close()
    await nsqd.close()

    await using again = await openBroker({ dataPath })
    const consumer = new Consumer({ ...ORDERS, nsqd: again, maxInFlight: 10 })
    const received: string[] = []
    consumer.run((message) => void received.push(message.text()))
    await until('both have arrived', () => received.length === 2)
    assert.deepEqual(received, ['from the program', 'from elsewhere'])
    await consumer.close()
  })

  it('is durable unless inMemory is true', async () => {
    using folder = new TempFolder('embedded')
    const dataPath = path.join(folder.path, 'queue')
    const options = { inMemory: false, dataPath }
    const broker = await openBroker(options)
    await broker.close()
    assert.ok(existsSync(dataPath))
  })

  it('reports invalid options', async () => {
    using folder = new TempFolder('embedded')
    const file = path.join(folder.path, 'file')
    writeFileSync(file, '')
    const open = openBroker as (options?: unknown) => Promise<unknown>
    await assert.rejects(open(), /needs a dataPath, or inMemory: true/)
    await assert.rejects(
      open({ dataPath: file }),
      /cannot create directory .*a file with this name exists/,
    )
    await assert.rejects(open({ dataPath: 'x', msgTimeout: 5 }), /did you mean msgTimeoutMs/)
  })

  it('refuses options that need a real nsqd, and creates nothing', async () => {
    using folder = new TempFolder('embedded')
    const dataPath = path.join(folder.path, 'queue')
    const open = openBroker as (options?: unknown) => Promise<unknown>
    for (const kind of [{ dataPath }, { inMemory: true }])
      await assert.rejects(open({ ...kind, tcpAddress: '127.0.0.1:0' }), /not support tcpAddress/)
    assert.equal(existsSync(dataPath), false)
    await (await openBroker({ inMemory: true, tcpAddress: undefined } as never)).close()
  })

  it('does not keep the process alive after close, even if a client has stopped reading', async () => {
    const before = timers()
    const broker = await openBroker({ inMemory: true })
    broker.connect().write('  V2')
    assert.ok(timers() > before)
    await broker.close()
    await until('its timer has stopped', () => timers() <= before)
  })

  it('disconnects its clients on close', async () => {
    const broker = await openBroker({ inMemory: true })
    const producer = new Producer({ nsqd: broker, offlineQueue: false })
    await producer.publish('orders', 'x')
    const gone = once(producer, 'disconnect')
    await broker.close()
    await gone
    await assert.rejects(producer.publish('orders', 'y'), { code: 'ERR_NOT_CONNECTED' })
    await producer.close()
  })

  it('rejects publishes immediately after close', async () => {
    const broker = await openBroker({ inMemory: true })
    const producer = new Producer({ nsqd: broker })
    producer.on('error', () => undefined)
    await broker.close()
    const refused = { code: 'ERR_CLOSED', message: 'the broker in memory is closed' }
    await assert.rejects(producer.publish('orders', 'x'), refused)
    await producer.close()
  })

  it('applies backpressure to a connection and loses no bytes', async () => {
    await using broker = await openBroker({ inMemory: true })
    await using producer = new Producer({ nsqd: broker })
    const bodies = Array.from({ length: 200 }, (_, i) => Buffer.alloc(200_000, i))
    const published = Promise.all(bodies.map((body) => producer.publish('big', body)))
    const consumer = new Consumer({ topic: 'big', channel: 'c', nsqd: broker, maxInFlight: 50 })
    let next = 0
    consumer.run((message) => {
      assert.ok(message.body.equals(bodies[next]!), `message ${next}`)
      next += 1
    })
    await published
    await until('all have arrived', () => next === bodies.length)
    await consumer.close()
  })
})

describe('an in-memory broker', () => {
  it('advance delivers deferred messages and redelivers failed ones', async () => {
    await using broker = await openBroker({ inMemory: true })
    await using producer = new Producer({ nsqd: broker })
    await producer.publishDeferred('orders', 'tomorrow', 600_000)
    await producer.publish('orders', 'now')
    const received: [string, number][] = []
    const consumer = new Consumer({ ...ORDERS, nsqd: broker })
    consumer.run((message) => {
      received.push([message.text(), message.attempts])
      if (message.attempts < 3) throw new Error('not yet')
    })
    await until('the first has arrived', () => received.length === 1)
    assert.deepEqual(received, [['now', 1]])
    await broker.advance(599_000)
    assert.deepEqual(received, [
      ['now', 1],
      ['now', 2],
      ['now', 3],
    ])
    await broker.advance(3_600_000)
    assert.deepEqual(received.slice(3), [
      ['tomorrow', 1],
      ['tomorrow', 2],
      ['tomorrow', 3],
    ])
    await consumer.close()
  })

  it('advance waits until handlers have received every due message', async () => {
    await using broker = await openBroker({ inMemory: true })
    await using producer = new Producer({ nsqd: broker })
    await producer.publishMany(
      'orders',
      Array.from({ length: 500 }, () => 'x'),
    )
    const consumer = new Consumer({ ...ORDERS, nsqd: broker, maxInFlight: 1 })
    let calls = 0
    consumer.run(() => void (calls += 1))
    await broker.advance(0)
    assert.equal(calls, 500)
    await consumer.close()
  })

  it('advances over idle days in a few turns of the event loop, and keeps its connections', async () => {
    await using broker = await openBroker({ inMemory: true })
    await using consumer = new Consumer({ ...ORDERS, nsqd: broker })
    const received: string[] = []
    consumer.run((message) => void received.push(message.text()))
    await until('it is subscribed', () => consumer.stats.connections === 1)
    let turns = 0
    let next = setImmediate(function count() {
      turns += 1
      next = setImmediate(count)
    })
    await broker.advance(3 * 24 * 3_600_000).finally(() => clearImmediate(next))
    assert.ok(turns < 1_000, `${turns} turns`)
    await using producer = new Producer({ nsqd: broker })
    await producer.publish('orders', 'x')
    await broker.advance(0)
    assert.deepEqual(received, ['x'])
  })

  it('allows the configured maximum delay', async () => {
    const dayMs = 24 * 3_600_000
    await using broker = await openBroker({ inMemory: true, maxReqTimeoutMs: dayMs })
    await using producer = new Producer({ nsqd: broker })
    await producer.publishDeferred('orders', 'tomorrow', dayMs)
    const received: string[] = []
    const consumer = new Consumer({ ...ORDERS, nsqd: broker })
    consumer.run((message) => void received.push(message.text()))
    await until('it is subscribed', () => consumer.stats.connections === 1)
    await broker.advance(dayMs - 60_000)
    assert.deepEqual(received, [])
    await broker.advance(61_000)
    assert.deepEqual(received, ['tomorrow'])
    await consumer.close()
  })

  it('redelivers a message that times out', async () => {
    await using broker = await openBroker({ inMemory: true, msgTimeoutMs: 60_000 })
    await using producer = new Producer({ nsqd: broker })
    await producer.publish('orders', 'x')
    const stuck = new Consumer({ ...ORDERS, nsqd: broker, closeTimeoutMs: 0 })
    let calls = 0
    stuck.run(() => {
      calls += 1
      return new Promise(() => {})
    })
    await until('it has arrived', () => calls === 1)
    const next = new Consumer({ ...ORDERS, nsqd: broker })
    const received: number[] = []
    next.run((message) => void received.push(message.attempts))
    await until('both are subscribed', () => next.stats.connections === 1)
    await broker.advance(61_000)
    assert.deepEqual(received, [2])
    await Promise.all([stuck.close(), next.close()])
  })

  it('writes nothing to disk and does not keep the process alive', async () => {
    using folder = new TempFolder('memory')
    const before = process.cwd()
    process.chdir(folder.path)
    try {
      await using broker = await openBroker({ inMemory: true })
      await using producer = new Producer({ nsqd: broker })
      await producer.publish('orders', 'x')
      await broker.advance(10_000)
      assert.deepEqual(readdirSync('.'), [])
    } finally {
      process.chdir(before)
    }
  })
})
