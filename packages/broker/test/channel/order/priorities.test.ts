import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { Forecast } from '../../../src/channel/order/forecast.ts'
import { addPartition, otherNode } from '../../support/partitions.ts'
import { assertCountsAddUp, MemoryBroker } from '../../support/memory-broker.ts'
import { body, checkpoint, deliveryOf, drain, finish, kill, received } from './keyed-broker.ts'

function rankedBroker(settings: Record<string, string | number> = {}): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ priorities: 'yes', ...settings })
  broker.c.setPaused(false)
  broker.advance(1)
  return broker
}

/** `a1:-2` has the key a and the priority -2. */
function publish(broker: MemoryBroker, names: string, delayMs = 0): void {
  for (const [name, priority] of names.split(' ').map((one) => one.split(':'))) {
    const headers = Buffer.from(JSON.stringify({ '##priority': priority, other: 1 }))
    const message = withHeaders(headers, Buffer.from(body(name!)))
    broker.t.intake.publishWithHeaders(message, 0, message.length, delayMs)
  }
  broker.run()
}

test('the lowest priority goes first, and equal ones in publish order', () => {
  const broker = rankedBroker()
  publish(broker, '1:5 2 3:-1 4:5 5:0 6:-2097152 7:2097152 8:-1 9:1')
  broker.pub(body('10'))
  assert.equal(drain(broker), '6 3 8 2 5 10 9 1 4 7')
  assert.deepEqual([broker.c.stats().missingKeyCount, broker.notes], [0, []])
})

test('a priority is spelled like any other integer', () => {
  const broker = rankedBroker()
  publish(broker, '1:1_000 2:+2 3:1.0 4:0 5:-1.0')
  assert.equal(drain(broker), '5 4 3 2 1')
})

test('an invalid priority counts as 0, with a warning', () => {
  const broker = rankedBroker()
  publish(broker, '1:1 2:high 3:1.5 4:2097153 5:- 6: 7:-1')
  assert.equal(drain(broker), '7 2 3 4 5 6 1')
  assert.match(broker.notes.join(), /##priority that is not an integer .* \(5 so far\)/)
})

test('keys take turns within a priority', () => {
  const broker = rankedBroker({ fair_by: 'json:/k' })
  publish(broker, 'a1 a2 a3:-1 a4:-1 a5:-1 b1 b2:-1 c1:1 b3')
  assert.equal(drain(broker), 'a3 b2 a4 a5 b1 a1 b3 a2 c1')
})

test('max_per_key counts the messages of all priorities', () => {
  const broker = rankedBroker({ fair_by: 'json:/k', max_per_key: 1 })
  const consumer = broker.consume()
  publish(broker, 'a1 a2')
  publish(broker, 'a3:-1 b1:9')
  assert.equal(received(broker, consumer), 'a1 b1')
  finish(consumer, 'a1')
  assert.equal(received(broker, consumer), 'a3')
})

test('an urgent message does not overtake its own ordering key', () => {
  const broker = rankedBroker({ order_by: 'json:/k' })
  publish(broker, 'a1:1 a2:-5 b1 c1:-1 b2:3')
  assert.equal(drain(broker), 'c1 b1 a1 a2 b2')
})

test('a retry goes behind its priority, and a delayed publish ahead of it', () => {
  const broker = rankedBroker()
  publish(broker, '1:-1 2:-1 3 4:1')
  publish(broker, '5:1', 10)
  const consumer = broker.consume('c', { readyCount: 1 })
  assert.equal(received(broker, consumer), '1')
  consumer.setReady(0)
  consumer.requeue(deliveryOf(consumer, '1'), 0)
  broker.advance(20)
  assert.equal(drain(broker), '2 1 3 5 4')
})

test('the setting applies to a backlog, survives a crash, and can be turned off', () => {
  let broker = rankedBroker({ priorities: 'no' })
  publish(broker, '1:2 2 3:-1')
  broker.t.changeSettings({ priorities: 'yes' })
  checkpoint(broker)
  assert.equal(drain(kill(broker)), '3 2 1')
  broker = kill(broker)
  broker.t.changeSettings({ priorities: 'no' })
  assert.equal(drain(broker), '1 2 3')
})

test('a new index delivers nothing before it has seen the whole backlog', () => {
  const broker = rankedBroker({ priorities: 'no' })
  broker.mpub(Array.from({ length: 20_000 }, (_, i) => body(`${i}`)))
  publish(broker, 'urgent:-1')
  broker.t.changeSettings({ priorities: 'yes' })
  assert.equal(received(broker, broker.consume('c', { readyCount: 2 })), 'urgent 0')
})

test("priorities hold across a node's logs", () => {
  const [broker, other] = [rankedBroker(), otherNode()]
  other.c.setPaused(false)
  publish(other, '1:-1 2:-1 3:-1 4:2')
  publish(broker, '5 6 7:3')
  addPartition(broker, other)
  broker.advance(1)
  assert.equal(drain(broker), '1 2 3 5 6 4 7')
})

for (const settings of [{}, { fair_by: 'json:/k', max_per_key: 2, fair_weights: 'a:3' }]) {
  test(`with ${JSON.stringify(settings)}, no delivery passes a more urgent message that could go`, () => {
    const random = new Random(SEED)
    const broker = rankedBroker(settings)
    const consumer = broker.consume('c', { readyCount: 0 })
    const { index } = broker.c.own.scheduler!
    const priorities = new Map<string, number>()
    const waiting = new Set<string>()
    const running: string[] = []
    const isFree = (name: string): boolean =>
      running.filter((one) => one[0] === name[0]).length < (settings.max_per_key ?? Infinity)
    for (let step = 0; step < 1_200; step++) {
      const action = random.pick(['publish', 'deliver', 'deliver', 'finish', 'requeue', 'cancel'])
      if (action === 'publish' || step < 200 || step > 1_100) {
        const name = `${random.pick('abcdefgh'.split(''))}${priorities.size}`
        priorities.set(name, random.pick([0, random.between(-2, 2), random.between(-500, 500)]))
        publish(broker, `${name}:${priorities.get(name)}`)
        waiting.add(name)
      } else if (action === 'deliver') {
        const best = Math.min(...[...waiting].filter(isFree).map((one) => priorities.get(one)!))
        consumer.setReady(running.length + 1)
        const name = received(broker, consumer)
        consumer.setReady(0)
        assert.equal(priorities.get(name) ?? Infinity, best, `step ${step}`)
        if (waiting.delete(name)) running.push(name)
      } else if (action === 'cancel' && waiting.size > 0) {
        const name = random.pick([...waiting])
        waiting.delete(name)
        broker.c.own.admin.cancel([broker.t.own.log.firstSequence + Number(name.slice(1))])
      } else if (running.length > 0) {
        const [name] = running.splice(random.below(running.length), 1) as [string]
        if (action === 'finish') finish(consumer, name)
        else if (consumer.requeue(deliveryOf(consumer, name), 0) === 'done') waiting.add(name)
      }
      broker.run()
    }
    finish(consumer, ...running)
    broker.run()
    const forecast = new Forecast(index)
    const names = [...priorities.keys()]
    const { firstSequence } = broker.t.own.log
    const expected = Array.from(waiting, () => names[forecast.next() - firstSequence])
    assert.ok(waiting.size > 20)
    const ranksOf = (all: readonly (string | undefined)[]) => all.map((one) => priorities.get(one!))
    assert.deepEqual(ranksOf(drain(broker).split(' ')), ranksOf(expected))
    assert.deepEqual([index.entries.count, index.lanes.ranked!.laneCount], [0, 0])
    assertCountsAddUp(broker)
  })
}
