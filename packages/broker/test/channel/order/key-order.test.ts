import assert from 'node:assert/strict'
import { test } from 'node:test'

import { cancelMessage } from '../../../src/channel/operations/cancelling.ts'
import type { Consumer, Delivery } from '../../support/consumer.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'

const ORDER = { order_by: 'json:/k' }

function orderedBroker(settings: Record<string, string | number> = {}): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ ...ORDER, ...settings })
  // Channels created from now on get the settings. Time advances because 0 means "never".
  broker.c.setPaused(false)
  broker.advance(1)
  return broker
}

/** `x1` has the key x. */
function body(name: string): string {
  return JSON.stringify({ name, k: /^[a-z]+/.exec(name)?.[0] })
}

function publish(broker: MemoryBroker, ...names: string[]): void {
  for (const name of names) broker.publish('t', body(name))
  broker.run()
}

function publishLater(broker: MemoryBroker, name: string, delayMs: number): void {
  broker.dpub(body(name), delayMs)
}

function nameOf({ body: text }: Delivery): string {
  return (JSON.parse(text) as { name: string }).name
}

/** The names of the messages received since the last call. */
function received(broker: MemoryBroker, consumer: Consumer): string {
  broker.run()
  return consumer.take().map(nameOf).join(' ')
}

function deliveryOf(consumer: Consumer, name: string): Delivery {
  const delivery = consumer.deliveries.findLast((one) => nameOf(one) === name)
  assert.ok(delivery !== undefined, `${name} was not delivered`)
  return delivery
}

function finish(consumer: Consumer, ...names: string[]): void {
  for (const name of names) assert.equal(consumer.finish(deliveryOf(consumer, name)), 'done', name)
}

/** Simulates a crash. The new process sees the files as they are now. */
function kill(broker: MemoryBroker): MemoryBroker {
  const next = broker.afterKill()
  next.clock.stall(1)
  return next
}

/** Advances the clock until a checkpoint is written. */
function checkpoint(broker: MemoryBroker): void {
  let isSaved = false
  broker.c.checkpoints.onceSaved(() => {
    isSaved = true
  })
  for (let i = 0; i < 30; i++) broker.advance(100)
  assert.ok(isSaved)
}

test('messages of one key are delivered one at a time and do not block other keys', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  const other = broker.consume()
  publish(broker, 'x1', 'x2', 'y1', 'x3', 'y2', 'z1', '7')
  const both = `${received(broker, consumer)} ${received(broker, other)}`.trim().split(' ')
  assert.deepEqual(both.toSorted(), ['7', 'x1', 'y1', 'z1'])
  const { depth, heldCount, inFlightCount } = broker.c.stats()
  assert.deepEqual([depth, heldCount, inFlightCount], [3, 3, 4])
  const holder = consumer.deliveries.some((one) => nameOf(one) === 'x1') ? consumer : other
  finish(holder, 'x1')
  const next = `${received(broker, consumer)}${received(broker, other)}`
  assert.equal(next, 'x2')
  assert.equal([...consumer.deliveries, ...other.deliveries].at(-1)!.attempts, 1)
})

test('a failing message blocks only its own key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume('c', { msgTimeoutMs: 1_000 })
  publish(broker, 'x1', 'x2', 'y1', 'y2', 'z1', 'z2')
  assert.equal(received(broker, consumer), 'x1 y1 z1')
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  consumer.requeue(deliveryOf(consumer, 'y1'), 5_000)
  assert.equal(received(broker, consumer), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
  finish(consumer, 'x2')
  // z1 times out.
  broker.advance(1_500)
  assert.equal(received(broker, consumer), 'z1')
  consumer.leave()
  const next = broker.consume()
  assert.equal(received(broker, next), '')
  broker.advance(1_000)
  assert.equal(received(broker, next), 'z1')
  finish(next, 'z1')
  assert.equal(received(broker, next), 'z2')
  broker.advance(4_000)
  assert.equal(received(broker, next), 'y1')
  finish(next, 'y1')
  assert.equal(received(broker, next), 'y2')
})

test('order holds in an ephemeral topic, and while the channel is paused', () => {
  for (const [topic, channel] of [
    ['t#ephemeral', 'c'],
    ['t', 'c#ephemeral'],
  ] as const) {
    const broker = new MemoryBroker({ topics: [{ match: '*', ...ORDER }] })
    const consumer = broker.subscribe(topic, channel)
    for (const name of ['a1', 'a2', 'b1', 'a3']) broker.publish(topic, body(name))
    assert.equal(received(broker, consumer), 'a1 b1')
    consumer.channel.setPaused(true)
    finish(consumer, 'a1')
    assert.equal(received(broker, consumer), '')
    consumer.channel.setPaused(false)
    assert.equal(received(broker, consumer), 'a2')
    consumer.requeue(deliveryOf(consumer, 'a2'), 1_000)
    assert.equal(received(broker, consumer), '')
    broker.advance(1_000)
    assert.equal(received(broker, consumer), 'a2')
    finish(consumer, 'a2')
    assert.equal(received(broker, consumer), 'a3')
  }
})

test('a key waits for the retry backoff of its message', () => {
  const broker = orderedBroker({ retry: '1s..10s' })
  const consumer = broker.consume()
  publish(broker, 'a1', 'a2', 'b1')
  consumer.requeue(deliveryOf(consumer, 'a1'), 0)
  finish(consumer, 'b1')
  assert.equal(received(broker, consumer), 'a1 b1')
  broker.advance(999)
  assert.equal(received(broker, consumer), '')
  broker.advance(1)
  assert.equal(received(broker, consumer), 'a1')
})

test('a ##key header takes precedence over the body', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  for (const name of ['x1', 'y1', 'z1']) broker.publish('t', body(name), 0, { '##key': 'same' })
  publish(broker, 'x2')
  assert.equal(received(broker, consumer), 'x1 x2')
  broker.t.changeSettings({ order_by: 'key' })
  publish(broker, 'x3', 'x4')
  assert.equal(received(broker, consumer), 'x3 x4')
  finish(consumer, 'x1', 'x2')
  assert.equal(received(broker, consumer), 'y1')
})

test('held messages are delivered immediately when ordering is turned off', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1')
  broker.t.changeSettings({ order_by: 'off' })
  assert.equal(received(broker, consumer), 'x2 x3')
  assert.equal(broker.c.stats().heldCount, 0)
  finish(consumer, 'x1', 'x2', 'x3')
  assert.equal(broker.c.stats().inFlightCount, 0)
})

test("cancelling a held message leaves its key's queue intact", async () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1')
  const { from } = broker.publish('t', body('x2'))
  publish(broker, 'x3')
  assert.equal(received(broker, consumer), 'x1')
  const response = cancelMessage(broker.t, broker.t.intake.idOf(from))
  broker.advance(2_000)
  assert.deepEqual(await response, { cancelled: ['c'], late: [] })
  assert.equal(received(broker, consumer), '')
  const next = kill(broker)
  assert.equal(received(next, next.consume()), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x3')
  finish(consumer, 'x3')
  assert.equal(broker.c.pendingCount, 0)
})

test("a delayed publish joins the end of its key's queue when it is due", () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publishLater(broker, 'x1', 1_000)
  publish(broker, 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x2')
  broker.advance(1_500)
  publish(broker, 'x4')
  for (const name of ['x2', 'x3', 'x1']) {
    finish(consumer, name)
    broker.run()
  }
  assert.equal(received(broker, consumer), 'x3 x1 x4')
})

test('a message that waits is not overtaken by a later one that comes due', () => {
  const broker = orderedBroker()
  broker.c.setPaused(true)
  publish(broker, 'x1')
  publishLater(broker, 'x2', 1_000)
  publishLater(broker, '3', 1_000)
  broker.advance(1_500)
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.c.setPaused(false)
  // A message without a key is never held.
  assert.match(received(broker, consumer), /^(x1|3)$/)
  consumer.setReady(10)
  broker.run()
  const names = consumer.deliveries.map(nameOf)
  assert.deepEqual(names.toSorted(), ['3', 'x1'])
  finish(consumer, 'x1')
  broker.run()
  assert.equal(nameOf(consumer.newest), 'x2')
})

test('a message that came due behind one in flight does not overtake it after a crash', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publishLater(broker, 'x1', 1_000)
  publish(broker, 'x2')
  assert.equal(received(broker, consumer), 'x2')
  broker.advance(1_500)
  checkpoint(broker)
  const next = kill(broker)
  const reader = next.consume()
  assert.equal(received(next, reader), 'x2')
  finish(reader, 'x2')
  assert.equal(received(next, reader), 'x1')
})

test('turning ordering on also orders messages that were requeued before', () => {
  const broker = new MemoryBroker()
  broker.advance(1)
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  consumer.requeue(deliveryOf(consumer, 'x1'), 2_000)
  consumer.requeue(deliveryOf(consumer, 'x2'), 1_000)
  broker.t.changeSettings(ORDER)
  consumer.take()
  broker.advance(1_500)
  assert.equal(received(broker, consumer), '')
  broker.advance(1_000)
  assert.equal(received(broker, consumer), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
})

test('turning ordering on or off does not shorten a requeue delay', () => {
  const broker = new MemoryBroker()
  broker.advance(1)
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1 x2 x3')
  broker.t.changeSettings(ORDER)
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  consumer.requeue(deliveryOf(consumer, 'x2'), 5_000)
  consumer.requeue(deliveryOf(consumer, 'x3'), 20_000)
  assert.equal(received(broker, consumer), 'x1')
  checkpoint(broker)
  const next = kill(broker)
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), '')
  broker.advance(2_100)
  assert.equal(received(broker, consumer), 'x2')
  broker.t.changeSettings({ order_by: 'off' })
  assert.equal(received(broker, consumer), '')
  broker.advance(15_000)
  assert.equal(received(broker, consumer), 'x3')

  const other = next.consume()
  assert.equal(received(next, other), 'x1')
  next.t.changeSettings({ order_by: 'off' })
  assert.equal(received(next, other), '')
})

test('an uncounted requeue keeps its position after a crash', () => {
  const broker = new MemoryBroker()
  broker.advance(1)
  const consumer = broker.consume('c', { readyCount: 1 })
  publish(broker, 'x1', 'x2')
  assert.equal(received(broker, consumer), 'x1')
  consumer.setReady(0)
  consumer.requeue(deliveryOf(consumer, 'x1'), 10_000, false)
  checkpoint(broker)
  broker.t.changeSettings(ORDER)
  broker.run()
  const next = kill(broker)
  const reader = next.consume()
  assert.equal(received(next, reader), '')
  next.advance(10_000)
  assert.equal(received(next, reader), 'x1')
})

test('a message delivered ahead of the cursor before ordering began has its place in the log', () => {
  const broker = new MemoryBroker()
  const { c } = broker
  broker.advance(1)
  publish(broker, '1', '2')
  publishLater(broker, 'x1', 100)
  publish(broker, 'x2')
  broker.advance(200)
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.run()
  finish(consumer, '1')
  broker.run()
  assert.equal(nameOf(consumer.newest), 'x1')
  assert.equal(c.cursor, 2, 'it is ahead of the cursor')
  consumer.requeue(consumer.newest, 20_000)
  broker.t.changeSettings(ORDER)
  consumer.setReady(10)
  broker.run()
  assert.equal(nameOf(consumer.newest), '2')
  checkpoint(broker)
  const next = kill(broker)
  const reader = next.consume()
  next.advance(20_000)
  assert.equal(received(next, reader), '2 x1')
  finish(reader, 'x1')
  assert.equal(received(next, reader), 'x2')
})

test('due messages are delivered even if the cursor jumps over expired ones', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 200 })
  broker.t.changeSettings({ ...ORDER, ttl: '1h' })
  const { c } = broker
  broker.advance(1)
  publish(broker, 'x1')
  publishLater(broker, 'x2', 3_500_000)
  publish(broker, ...Array.from({ length: 20 }, (_, i) => `y${i}`))
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.advance(3_700_000)
  publish(broker, 'z1')
  c.usage.passExpired()
  consumer.setReady(100)
  assert.deepEqual(received(broker, consumer).split(' ').toSorted(), ['x2', 'z1'])
})

test('held messages are dropped before new ones', () => {
  const broker = orderedBroker({ max_depth: 3, when_full: 'drop_oldest' })
  const consumer = broker.consume('c', { readyCount: 1 })
  publish(broker, 'x1')
  publish(broker, 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1')
  consumer.setReady(2)
  publish(broker, 'x4', 'x5')
  assert.equal(broker.c.stats().heldCount, 3)
  consumer.setReady(1)
  publish(broker, 'y1')
  consumer.setReady(10)
  assert.equal(received(broker, consumer), 'y1')
  finish(consumer, 'x1')
  const rest: string[] = []
  for (let name = received(broker, consumer); name !== ''; name = received(broker, consumer)) {
    rest.push(name)
    finish(consumer, name)
  }
  assert.deepEqual(rest, ['x4', 'x5'])
  assert.equal(broker.c.stats().droppedCount, 2)
})

test('a dead letter frees its key', () => {
  const broker = orderedBroker({ max_attempts: 1 })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  consumer.requeue(deliveryOf(consumer, 'x1'), 60_000)
  consumer.take()
  assert.equal(received(broker, consumer), 'x2')
  assert.equal(broker.channel('t.c.dead', 'kept').stats().depth, 1)
})

test('a dead letter that is pending when ordering is turned on still settles its message', () => {
  const broker = new MemoryBroker({ ackAfter: 'fsync' })
  broker.t.changeSettings({ max_attempts: 1 })
  broker.advance(1)
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  consumer.take()
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  const dead = broker.topic('t.c.dead')
  while (dead.endSequence === 1) assert.ok(broker.clock.step())
  assert.equal(broker.c.stats().deadCount, 0)
  broker.t.changeSettings(ORDER)
  broker.advance(100)
  finish(consumer, 'x2')
  assert.equal(received(broker, consumer), '')
  assert.equal(broker.channel('t.c.dead', 'kept').stats().depth, 1)
})

test("an expired message leaves its key's queue", () => {
  const broker = orderedBroker({ ttl: '10s' })
  const consumer = broker.consume('c', { msgTimeoutMs: 60_000 })
  publish(broker, 'x1', 'x2')
  broker.advance(9_000)
  publish(broker, 'x3')
  broker.advance(2_000)
  finish(consumer, 'x1')
  consumer.take()
  assert.equal(received(broker, consumer), 'x3')
  assert.equal(broker.c.stats().expiredCount, 1)
})

test('a message dropped by sampling frees its key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume('c', { sampleRate: 50 })
  publish(broker, ...Array.from({ length: 200 }, (_, i) => `x${i}`))
  const order: number[] = []
  for (let name = received(broker, consumer); name !== ''; name = received(broker, consumer)) {
    assert.ok(!name.includes(' '))
    order.push(Number(name.slice(1)))
    finish(consumer, name)
  }
  assert.deepEqual(
    order,
    order.toSorted((a, b) => a - b),
  )
  assert.ok(order.length > 50 && order.length < 150)
  const { depth, droppedCount } = broker.c.stats()
  assert.deepEqual([depth, droppedCount], [0, 200 - order.length])
})

test('order holds after a seek', () => {
  const broker = orderedBroker({ retain_for: '1d' })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1')
  broker.c.admin.seek(1)
  assert.equal(received(broker, consumer), 'x1')
  assert.equal(broker.c.stats().heldCount, 2)
  broker.c.admin.empty()
  publish(broker, 'x4', 'x5')
  assert.equal(received(broker, consumer), 'x4')
})

test('the cursor stops at the limit of held messages and resumes below it', () => {
  const broker = orderedBroker()
  Object.assign(broker.channelLimits, { maxHeld: 3 })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3', 'x4', 'x5', 'x6', 'y1')
  assert.equal(received(broker, consumer), 'x1')
  assert.equal(broker.c.stats().heldCount, 3)
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
  finish(consumer, 'x2')
  assert.equal(received(broker, consumer), 'x3')
  finish(consumer, 'x3')
  assert.equal(received(broker, consumer), 'x4 y1')
  assert.match(broker.notes.join(), /the key index is at its limit/)
})

test('the queue of a stalled key stays bounded while its oldest messages are dropped', () => {
  const broker = orderedBroker({ max_depth: 100, when_full: 'drop_oldest' })
  const consumer = broker.consume('c', { msgTimeoutMs: 600_000 })
  publish(broker, 'x0')
  for (let i = 0; i < 100; i++) {
    publish(broker, ...Array.from({ length: 100 }, (_, j) => `x${i * 100 + j + 1}`))
  }
  const { depth, droppedCount } = broker.c.stats()
  assert.deepEqual([depth, droppedCount], [100, 9_900])
  assert.equal(broker.c.scheduler!.index.entries.count, 100)
  finish(consumer, 'x0')
  consumer.take()
  assert.equal(received(broker, consumer), 'x9901')
})

test('a message lost in a crash does not block its key', () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  broker.t.changeSettings(ORDER)
  broker.c.setPaused(false)
  broker.advance(1)
  const before = broker.consume()
  publish(broker, 'x1')
  assert.equal(received(broker, before), 'x1')
  // The checkpoint is written before the message.
  broker.advance(1_100)
  const next = kill(broker)
  assert.equal(next.c.stats().depth, 1)
  const consumer = next.consume()
  publish(next, 'x2')
  assert.equal(received(next, consumer), 'x2')
})

test('a queue of due messages is delivered without further timers', () => {
  const broker = orderedBroker({ order_by: 'off' })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  for (const delivery of consumer.take()) consumer.requeue(delivery, 1_000)
  broker.t.changeSettings(ORDER, broker.c.name)
  broker.run()
  broker.advance(1_000)
  for (const name of ['x1', 'x2', 'x3']) {
    assert.equal(received(broker, consumer), name)
    finish(consumer, name)
  }
})

test('a key with a long backlog blocks neither the event loop nor another key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  const count = 110_000
  broker.publishMany('t', [...Array.from({ length: count }, (_, i) => body(`x${i}`)), body('y1')])
  while (consumer.deliveries.length === 0) assert.ok(broker.clock.step())
  assert.ok(broker.c.stats().heldCount < count / 10)
  assert.equal(received(broker, consumer), 'x0 y1')
  assert.equal(broker.c.stats().heldCount, count - 1)
  finish(consumer, 'x0')
  assert.equal(broker.c.stats().depth, count - 1)
})

/** Finishes one message at a time until none is left, and returns their names. */
function drain(broker: MemoryBroker): string {
  const consumer = broker.consume('c', { readyCount: 1 })
  do broker.advance(1)
  while (consumer.finishAll().length > 0)
  return consumer.deliveries.map(nameOf).join(' ')
}

const INTERRUPTIONS: Record<
  string,
  (broker: MemoryBroker) => MemoryBroker | Promise<MemoryBroker>
> = {
  nothing: (broker) => broker,
  'a restart': (broker) => broker.reopen(),
  'a crash before any checkpoint': kill,
  'a change of fair_by': (broker) => {
    broker.t.changeSettings({ fair_by: 'json:/k' })
    return broker
  },
  'a seek': (broker) => {
    broker.c.admin.seek(1)
    return broker
  },
}

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
  test(`delayed and single-channel messages keep their place in a key after ${name}`, async () => {
    const broker = orderedBroker()
    publishLater(broker, 'x9', 300)
    for (const tied of ['x4', 'x5', 'x6', 'x7']) publishLater(broker, tied, 100)
    publish(broker, 'x1')
    broker.t.intake.publishFor(broker.c.name, Buffer.from(body('x2')), false)
    publish(broker, 'x3')
    // It is published at their due time, before their timer fires.
    broker.clock.stall(100)
    publish(broker, 'x8')
    broker.advance(300)
    assert.equal(drain(await interrupt(broker)), 'x1 x2 x3 x4 x5 x6 x7 x8 x9')
  })
}

for (const [before, change] of [
  [ORDER, { fair_by: 'json:/name' }],
  [{ order_by: 'off' }, ORDER],
  [{ order_by: 'json:/name' }, ORDER],
] as const) {
  test(`a message in flight blocks only its own key when ${JSON.stringify(before)} gets ${JSON.stringify(change)}`, () => {
    const broker = orderedBroker(before)
    const consumer = broker.consume()
    publish(broker, 'x1')
    broker.t.changeSettings(change)
    publish(broker, 'x2', 'y1')
    assert.equal(received(broker, consumer), 'x1 y1')
    finish(consumer, 'x1')
    assert.equal(received(broker, consumer), 'x2')
  })
}

test('messages whose keys are free are sent as a slice of the log, and are not indexed', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'a1', 'b1', 'c1', 'a2', 'd1')
  assert.deepEqual(consumer.slices, [3, 1])
  assert.equal(broker.c.scheduler!.index.entries.count, 1)
})

test('a message that stays in flight while many others pass still holds its key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1')
  consumer.take()
  for (let i = 0; i < 200; i++) {
    publish(broker, 'y1')
    consumer.finishAll()
  }
  publish(broker, 'x2')
  assert.equal(received(broker, consumer), '')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
})

test("a new key passes a busy key's backlog even if the consumer takes one message at a time", () => {
  const broker = orderedBroker()
  publish(broker, 'x1', 'x2', 'x3', 'x4', 'y1')
  assert.equal(drain(broker), 'x1 y1 x2 x3 x4')
})

test('when ordering begins, a requeued message waits for a later one of its key that is in flight', () => {
  const broker = orderedBroker({ order_by: 'off' })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  assert.equal(received(broker, consumer), 'x1 x2')
  broker.t.changeSettings(ORDER)
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  assert.equal(received(broker, consumer), '')
  finish(consumer, 'x2')
  assert.equal(received(broker, consumer), 'x1')
})
