import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { type DeadLetterSelector, parseWhere } from '../../src/peek/filter.ts'
import { DeadLetterQueue, type RunSteps, type Taken } from '../../src/dead/dead-letter-queue.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { doAll } from '../../src/base/steps.ts'
import { bodiesOf, drain } from '../support/manual-broker.ts'
import { bodies } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const DEAD = 't.c.dead'
const ALL: DeadLetterSelector = {}

/** A broker in which channel `c` has dead-lettered these messages. Channel `other` has them too. */
function withDeadLetters(
  all: readonly string[],
  headers?: object,
  options?: Partial<BrokerOptions>,
): MemoryBroker {
  const broker = new MemoryBroker(options)
  // The messages share their headers, and so their id.
  broker.t.changeSettings({ max_attempts: 1, dedupe_by: 'off' })
  broker.channel('t', 'other')
  const consumer = broker.consume()
  for (const body of all) broker.publish('t', body, 0, headers)
  broker.run()
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
  consumer.leave()
  assert.equal(broker.channel(DEAD, 'kept').stats().depth, all.length)
  return broker
}

function queueOf(broker: MemoryBroker): DeadLetterQueue {
  return new DeadLetterQueue(broker.topic(DEAD), (steps) => Promise.resolve(doAll(steps)))
}

/** Advances the clock until `work` resolves, so that checkpoints are written. */
async function whileAdvancing<T>(broker: MemoryBroker, work: Promise<T>): Promise<T> {
  const timer = setInterval(() => broker.advance(100), 1)
  try {
    return await work
  } finally {
    clearInterval(timer)
  }
}

function where(value: string): DeadLetterSelector {
  return { where: parseWhere(`json:/customer/id=${value}`) }
}

function returnDeadLetters(broker: MemoryBroker, selector = ALL, limit = 1_000): Promise<Taken> {
  return whileAdvancing(
    broker,
    queueOf(broker).return(broker.t, 'c' as ChannelName, selector, limit),
  )
}

function remaining(broker: MemoryBroker): string[] {
  return bodiesOf(drain(broker, DEAD, 'kept'))
}

function orderOf(id: number): string {
  return `{"id":${id},"customer":"c7"}`
}

test('dead letters are returned to their channel only, as new messages with the original content', async () => {
  const broker = withDeadLetters(['m1', 'm2'], { '##id': 'i', note: 1 })
  assert.deepEqual(await returnDeadLetters(broker), { count: 2, left: 0 })
  const consumer = broker.consume('c', { takesHeaders: true })
  broker.run()
  assert.deepEqual(
    consumer.take().map(({ body, attempts, headers }) => [body, attempts, headers]),
    [
      ['m1', 1, '{"##id":"i","note":1}'],
      ['m2', 1, '{"##id":"i","note":1}'],
    ],
  )
  assert.equal(broker.channel('t', 'other').stats().depth, 2)
  const { depth, finishCount } = broker.channel(DEAD, 'kept').stats()
  assert.deepEqual([depth, finishCount], [0, 2])
})

test('damage before the dead letters is skipped quickly, however many messages it covers', async () => {
  const broker = withDeadLetters(['m1']).afterKill()
  const consumer = broker.consume()
  broker.pub('m2')
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
  const { files } = broker.afterKill()
  const [first] = files.allFiles().filter((file) => file.includes(DEAD) && file.endsWith('.log'))
  files.put(first!, Buffer.alloc(100, 'x'))
  const damaged = new MemoryBroker({}, files)
  let pauses = 0
  const run: RunSteps = (steps) => {
    for (;;) {
      const step = steps.next()
      if (step.done === true) return Promise.resolve(step.value)
      pauses += 1
      assert.ok(pauses < 10)
    }
  }
  const queue = new DeadLetterQueue(damaged.topic(DEAD), run)
  const { count } = await whileAdvancing(
    damaged,
    queue.return(damaged.t, 'c' as ChannelName, ALL, 10),
  )
  assert.equal(count, 1)
  assert.deepEqual(bodiesOf(drain(damaged, 't', 'c')), ['m2'])
})

test('after a return resolves, a crash restores no dead letter and loses no message', async () => {
  for (const ackAfter of ['write', 'memory'] as const) {
    const broker = withDeadLetters(bodies(1, 3), undefined, { ackAfter, syncTimeoutMs: 60_000 })
    await returnDeadLetters(broker, ALL, 2)
    const killed = broker.afterKill()
    assert.deepEqual(remaining(killed), ['m3'])
    assert.deepEqual(bodiesOf(drain(killed, 't', 'c')), ['m1', 'm2'])
    assert.equal(killed.channel('t', 'other').stats().depth, 3)
  }
})

test('a limit leaves the newest dead letters and reports how many remain', async () => {
  const broker = withDeadLetters(bodies(1, 10))
  assert.deepEqual(await returnDeadLetters(broker, ALL, 4), { count: 4, left: 6 })
  assert.deepEqual(await returnDeadLetters(broker, ALL, 4), { count: 4, left: 2 })
  assert.deepEqual(await returnDeadLetters(broker, ALL, 4), { count: 2, left: 0 })
  assert.deepEqual(await returnDeadLetters(broker, ALL, 4), { count: 0, left: 0 })
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), bodies(1, 10).toSorted())
})

test('dead letters are selected by a number or string in the body', async () => {
  const customers = ['"c7"', '7', '"7"', '8', 'null']
  const broker = withDeadLetters(customers.map((id) => `{"customer":{"id":${id}}}`))
  const { last, ...first } = await returnDeadLetters(broker, where('7'), 1)
  assert.deepEqual(first, { count: 1, left: 1 })
  assert.deepEqual(await returnDeadLetters(broker, { ...where('7'), after: last }), {
    count: 1,
    left: 0,
  })
  assert.deepEqual(await returnDeadLetters(broker, where('c7')), { count: 1, left: 0 })
  assert.deepEqual(await returnDeadLetters(broker, where('c8')), { count: 0, left: 0 })
  assert.equal(broker.channel(DEAD, 'kept').stats().depth, 2)
})

test('a value in the body matches however its encoder wrote it', async () => {
  const customers = ['"A&B"', '"A\\u0026B"', '7.0', '"7.0"']
  const broker = withDeadLetters(customers.map((id) => `{"customer":{"id":${id}}}`))
  assert.deepEqual(await returnDeadLetters(broker, where('A&B')), { count: 2, left: 0 })
  assert.deepEqual(await returnDeadLetters(broker, where('7')), { count: 1, left: 0 })
})

test('dead letters are selected by failure reason, message id or their own id', async () => {
  const broker = withDeadLetters(bodies(1, 4))
  const listed = await queueOf(broker).list(ALL, { limit: 3, maxBytes: 1 })
  assert.equal(listed.left, 1)
  const [first, second] = listed.messages
  const deadId = (JSON.parse(second!.headers!) as Record<string, string>)['##dead_id']!.split(
    '/',
  )[0]!
  assert.deepEqual(await returnDeadLetters(broker, { why: 'timed out' }), { count: 0, left: 0 })
  const ids = new Set([first!.id, deadId, 'f'.repeat(16)])
  assert.deepEqual(await returnDeadLetters(broker, { ids, why: 'requeued' }), { count: 2, left: 0 })
  assert.deepEqual(remaining(broker), ['m3', 'm4'])
})

test('ten thousand dead letters are returned by id, by value or all, to their channel only', async () => {
  const count = 10_000
  const all = Array.from(
    { length: count },
    (_, id) => `{"id":${id},"customer":{"id":"c${id % 5}"}}`,
  )
  const broker = withDeadLetters(all)
  const other = broker.consume('other')
  broker.run()
  assert.equal(other.finishAll().length, count)
  const { messages } = await queueOf(broker).list(ALL, { limit: 100, maxBytes: 100 })
  const ids = new Set(messages.map(({ id }) => id))
  assert.deepEqual(await returnDeadLetters(broker, { ids }), { count: 100, left: 0 })
  assert.deepEqual(await returnDeadLetters(broker, where('c3'), count), { count: 1_980, left: 0 })
  assert.deepEqual(await returnDeadLetters(broker, ALL, count), { count: 7_920, left: 0 })
  assert.deepEqual(other.take(), [])
  assert.equal(other.channel.stats().messageCount, count)
  const consumer = broker.consume()
  broker.run()
  assert.deepEqual(consumer.takeBodies().toSorted(), all.toSorted())
})

test("in an ordered channel, a returned message joins the end of its key's queue", async () => {
  const broker = withDeadLetters([orderOf(1)])
  broker.t.changeSettings({ order_by: 'json:/customer' })
  broker.pub(orderOf(2), orderOf(3))
  await returnDeadLetters(broker)
  broker.pub(orderOf(4))
  const consumer = broker.consume()
  const delivered: string[] = []
  for (let i = 0; i < 4; i++) {
    broker.run()
    const [one, ...more] = consumer.finishAll()
    assert.deepEqual(more, [])
    delivered.push(one!)
  }
  assert.deepEqual(delivered, [2, 3, 1, 4].map(orderOf))
})

test('two concurrent requests get different dead letters', async () => {
  const broker = withDeadLetters(bodies(1, 5))
  const results = await Promise.all([
    returnDeadLetters(broker, ALL, 3),
    returnDeadLetters(broker, ALL, 3),
    whileAdvancing(broker, queueOf(broker).drop(ALL, 3)),
  ])
  assert.deepEqual(
    results.map(({ count }) => count),
    [3, 2, 0],
  )
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), bodies(1, 5))
})

test('a dead letter in flight is skipped, and a requeued one can be returned', async () => {
  const broker = withDeadLetters(bodies(1, 3))
  const reader = broker.subscribe(DEAD, 'kept', { readyCount: 2 })
  broker.run()
  reader.setReady(0)
  const [held, requeued] = reader.take()
  reader.requeue(requeued!, 30_000)
  assert.deepEqual(await returnDeadLetters(broker), { count: 2, left: 0 })
  assert.equal(reader.finish(held!), 'done')
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['m2', 'm3'])
})

test('dropped dead letters free their disk space, even without a consumer', async () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 1_000 })
  broker.t.changeSettings({ max_attempts: 1 })
  const consumer = broker.consume()
  for (let i = 0; i < 50; i++) {
    broker.pub(`m${i}`.padEnd(100))
    consumer.requeue(consumer.newest, 0)
    broker.run()
  }
  const segments = (): number =>
    broker.files.allFiles().filter((file) => /dead.*\.log$/.test(file)).length
  assert.ok(segments() > 10)
  assert.deepEqual(await whileAdvancing(broker, queueOf(broker).drop(ALL, 1_000)), {
    count: 50,
    left: 0,
  })
  broker.advance(3_000)
  assert.ok(segments() <= 1)
  assert.equal(broker.channel(DEAD, 'kept').stats().droppedCount, 50)
})

test('a return in progress completes when the dead-letter topic is deleted', async () => {
  const broker = withDeadLetters(bodies(1, 3))
  const returning = queueOf(broker).return(broker.t, 'c' as ChannelName, ALL, 10)
  broker.delete(DEAD)
  const { count } = await whileAdvancing(broker, returning)
  assert.equal(count, 3)
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), bodies(1, 3))
})

test('a dead letter that cannot be republished stays in the queue', async () => {
  const broker = withDeadLetters(['m'])
  const publish = broker.t.intake.publishFor.bind(broker.t.intake)
  broker.t.intake.publishFor = () => {
    throw new PublishFailure('disk', 'no space')
  }
  await assert.rejects(returnDeadLetters(broker), PublishFailure)
  broker.t.intake.publishFor = publish
  assert.deepEqual(await returnDeadLetters(broker), { count: 1, left: 0 })
})

test('a returned message that fails again gets a new dead letter', async () => {
  const broker = withDeadLetters(['m'])
  await returnDeadLetters(broker)
  const consumer = broker.consume()
  broker.run()
  consumer.requeue(consumer.newest, 0)
  broker.run()
  assert.deepEqual(remaining(broker.afterKill()), ['m'])
  assert.deepEqual(remaining(broker), ['m'])
})

test('a filtered drop continues after the last letter, and does not read the rest', async () => {
  const broker = withDeadLetters(bodies(1, 20).map((_, i) => `{"customer":{"id":${i % 2}}}`))
  const drop = (after?: string): Promise<Taken> =>
    whileAdvancing(broker, queueOf(broker).drop({ ...where('1'), after }, 4))
  const first = await drop()
  const second = await drop(first.last)
  assert.deepEqual([first.count, first.left, second.count, second.left], [4, 6, 4, 1])
  // An id of another log starts from the beginning.
  assert.deepEqual(await drop('f'.repeat(16)), { count: 2, left: 0 })
  assert.equal(broker.channel(DEAD, 'kept').stats().depth, 10)
})
