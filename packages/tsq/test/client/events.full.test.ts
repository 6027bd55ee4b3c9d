// What a service on an event bus relies on: ready(), `from`, and passing headers on.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { Consumer, type ConsumerOptions, Producer } from '@tsq/client'
import { findFreePort, until } from '@tsq/testing'

import { openBroker } from '../../src/open-broker.ts'
import { PlainWorld } from '../matrix/plain-world.ts'

const ignore = (): void => {}

function service(t: TestContext, channel: string, options: Partial<ConsumerOptions>) {
  const got: string[] = []
  const warnings: string[] = []
  const logger = {
    debug: ignore,
    info: ignore,
    error: ignore,
    warn: (text: string) => void warnings.push(text),
  }
  const consumer = new Consumer({ topic: 'shop', channel, maxInFlight: 10, logger, ...options })
  t.after(() => consumer.close())
  return {
    consumer,
    got,
    warnings,
    run: () => consumer.run((message) => void got.push(message.text())),
  }
}

test('after ready(), every channel gets the first messages of a new topic on any node', async (t) => {
  const world = await PlainWorld.start(t)
  const lookupd = [`127.0.0.1:${await findFreePort()}`, world.lookupds[0]!.httpAddress]
  const services = ['a', 'b', 'c#ephemeral'].map((channel) => service(t, channel, { lookupd }))
  await Promise.all(services.map(({ consumer }) => consumer.ready()))
  for (const node of world.nodes) await world.http(node, 'POST', '/pub?topic=shop', 'x')
  for (const { run } of services) run()
  await until('all have both', () => services.every(({ got }) => got.length === 2))
})

test('after ready(), a node that gets the topic later has the channel', async (t) => {
  const world = await PlainWorld.start(t)
  await world.http(world.first, 'POST', '/topic/create?topic=shop')
  await world.settle()
  const lookupd = world.lookupds[0]!.httpAddress
  const { consumer, got, run } = service(t, 'a', { lookupd, lookupdPollIntervalMs: 50 })
  const other = service(t, 'b', { lookupd }).consumer
  run()
  await Promise.all([consumer.ready(), other.ready()])
  assert.equal(consumer.stats.connections, 1)
  await other.close()
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=shop', 'x')
  await until('it arrives', () => got.length === 1)
  assert.match(await world.must('channel list shop'), /^shop +b +1 /m)
})

test('after ready(), an ephemeral channel follows a node that joins', async (t) => {
  const world = await PlainWorld.start(t)
  const lookupd = world.lookupds[0]!.httpAddress
  const { consumer, got, run } = service(t, 'a#ephemeral', { lookupd, lookupdPollIntervalMs: 50 })
  run()
  await consumer.ready()
  await world.add()
  await until('it is subscribed there', () => consumer.stats.connections === 3)
  await world.http(world.nodes[2]!, 'POST', '/pub?topic=shop', 'x')
  await until('it arrives', () => got.length === 1)
})

test('ready() names what is missing, and ends with its signal or the consumer', async (t) => {
  const down = `127.0.0.1:${await findFreePort()}`
  const { consumer } = service(t, 'a', { nsqd: down })
  await assert.rejects(consumer.ready({ timeoutMs: 100 }), {
    code: 'ERR_NOT_CONNECTED',
    message: new RegExp(`not subscribed at ${down}`),
  })
  await assert.rejects(
    service(t, 'a', { lookupd: down }).consumer.ready({ timeoutMs: 100 }),
    /no nsqlookupd/,
  )
  await assert.rejects(consumer.ready({ signal: AbortSignal.timeout(10) }), {
    name: 'TimeoutError',
  })
  await Promise.all([assert.rejects(consumer.ready(), { name: 'ClosedError' }), consumer.close()])
})

test('without ready(), consumers create their durable channels, but no deleted topic', async (t) => {
  const world = await PlainWorld.start(t)
  const lookupd = world.lookupds[0]!.httpAddress
  const ephemeral = service(t, 'e#ephemeral', { lookupd, topic: 'other' })
  const services = ['a', 'b'].map((channel) => service(t, channel, { lookupd }))
  for (const { run } of [ephemeral, ...services]) run()
  await until('both are subscribed', () =>
    services.every(({ consumer }) => consumer.stats.connections === 2),
  )
  for (const node of world.nodes) await world.http(node, 'POST', '/pub?topic=shop', 'x')
  await until('all have both', () => services.every(({ got }) => got.length === 2))
  assert.doesNotMatch(await world.must('topic list'), /other/)

  await world.must('topic delete shop --yes')
  await until('both are disconnected', () =>
    services.every(({ consumer }) => consumer.stats.connections === 0),
  )
  for (const { consumer } of services) await consumer.queryLookupd()
  await world.settle()
  assert.doesNotMatch(await world.must('topic list'), /shop/)
})

test("a consumer that waits for its topic, as NSQ's do, warns that it is not subscribed", async (t) => {
  const world = await PlainWorld.start(t)
  const { consumer, warnings, run } = service(t, 'a', { lookupd: world.lookupds[0]!.httpAddress })
  consumer.waitsForTopic = true
  run()
  const now = performance.now.bind(performance)
  t.mock.method(performance, 'now', () => now() + 5_000)
  await consumer.queryLookupd()
  assert.match(warnings.join(), /shop\/a is not subscribed/)
})

test('a consumer is told that `from` came too late, but not when it only restarts', async (t) => {
  await using nsqd = await openBroker({ inMemory: true })
  using admin = new Admin({ nsqd })
  await using producer = new Producer({ nsqd })
  await admin.declare('shop', 'first', { settings: { retain_for: '7d' } })
  await producer.publish('shop', 'x')
  await nsqd.advance(7_200_000)
  await admin.declare('shop', 'late')
  const warningsOf = async (channel: string, from: string) => {
    const { consumer, warnings } = service(t, channel, { nsqd, from })
    await consumer.ready()
    await consumer.close()
    return warnings.join()
  }
  assert.match(await warningsOf('late', '7d'), /seek shop late 7d/)
  assert.equal(await warningsOf('late', '1h'), '')
  await admin.seek('shop', 'late', '7d', { keepUnread: true })
  for (const channel of ['late', 'first', 'own', 'own'])
    assert.equal(await warningsOf(channel, '7d'), '', channel)
})

test('userHeaders can be passed on, and passing on an id is reported', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', ignore)
  await using nsqd = await openBroker({ inMemory: true, topics: [{ match: '*', dedupe_by: 'id' }] })
  await using producer = new Producer({ nsqd })
  await producer.publish('shop', 'paid', { id: 'e1', headers: { trace: 't1' } })
  for await (const message of service(t, 'a', { nsqd, headers: true }).consumer) {
    message.finish()
    if (message.text() === 'shipped') {
      assert.deepEqual(message.headers, { trace: 't1' })
      break
    }
    await producer.publish('shop', 'shipped', { headers: message.userHeaders })
    await producer.publish('other', 'x', { headers: message.headers, id: 'e2' })
    assert.equal(warn.mock.callCount(), 0)
    for (const body of ['a', 'b']) {
      const forwarding = producer.publish('shop', body, { headers: { ...message.headers } })
      await assert.rejects(forwarding, { code: 'ID_TAKEN' })
    }
  }
  assert.equal(warn.mock.callCount(), 1)
  assert.match(String(warn.mock.calls[0]!.arguments[0]), /shop has ##id .* duplicate/)
})
