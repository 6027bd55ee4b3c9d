// A cancellation or a replacement by header meets a message that runs in channel `c` and waits in `d`.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodiesOf } from '../support/manual-broker.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'
import { add, AFTER, cancel, consumeAll, replace, TRACKED } from './jobs.ts'

const KEY = { '##key': 'k' }

/** @returns the consumer that runs the message, and takes no other. */
function runningInOne(settings = {}): [MemoryBroker, ReturnType<MemoryBroker['consume']>] {
  const broker = withSettings({ retain_for: '1h', ...TRACKED, ...settings })
  broker.channel('t', 'd')
  const consumer = broker.consume()
  add(broker, 'a', 'old', 0, KEY)
  broker.run()
  consumer.setReady(0)
  return [broker, consumer]
}

function remaining(broker: MemoryBroker): string[][] {
  return ['c', 'd'].map((name) => consumeAll(broker, name).toSorted())
}

// Only a replacement that its key holds back leaves the run its retries.
for (const [header, added, settings] of [
  ['##cancel', [], {}],
  ['##replace', ['new'], { order_by: 'key' }],
] as const) {
  for (const [when, ms] of [
    ['before', 0],
    ['after', 10_000],
  ] as const) {
    test(`${header} leaves the retry of a failed run, also after a kill ${when} the checkpoints`, () => {
      const [broker, consumer] = runningInOne(settings)
      add(broker, 'a', 'new', 0, { ...KEY, [header]: '1' })
      broker.run()
      consumer.leave()
      broker.pass(ms)
      for (const one of [broker.afterKill(), broker])
        assert.deepEqual(remaining(one), [[...added, 'old'], added])
    })
  }

  test(`${header} leaves the retry of a run that fails in the same turn`, () => {
    const [broker, consumer] = runningInOne(settings)
    add(broker, 'a', 'new', 0, { ...KEY, [header]: '1' })
    consumer.leave()
    broker.run()
    for (const one of [broker.afterKill(), broker])
      assert.deepEqual(remaining(one), [[...added, 'old'], added])
  })

  test(`a replay of the other channel leaves the retry that ${header} came too late for`, () => {
    const [broker, consumer] = runningInOne(settings)
    add(broker, 'a', 'new', 0, { ...KEY, [header]: '1' })
    broker.run()
    consumer.leave()
    seek(broker, 'beginning', broker.channel('t', 'd'))
    assert.deepEqual(remaining(broker), [[...added, 'old'], added])
  })
}

test('the run keeps its id, so its retry can be cancelled', async () => {
  const [broker, consumer] = runningInOne()
  add(broker, 'a', '-', 0, { '##cancel': '1' })
  broker.run()
  consumer.leave()
  for (const one of [broker.afterKill(), broker]) {
    assert.equal(add(one, 'a', 'next'), false)
    await cancel(one, 'a')
    for (const later of [one.afterKill(), one]) assert.deepEqual(remaining(later), [[], []])
  }
})

test('a replacement waits for the run in each channel, and neither run is retried', () => {
  const [broker, first] = runningInOne()
  replace(broker, 'a', 'second', 0, AFTER)
  const second = broker.consume('d')
  broker.pass(50)
  assert.deepEqual(bodiesOf(second.deliveries), ['second'])
  second.setReady(0)
  add(broker, 'a', 'third', 0, { '##replace': '1' })
  broker.run()
  first.leave()
  second.leave()
  broker.pass(50)
  for (const one of [broker.afterKill(), broker]) {
    one.pass(10_000)
    assert.deepEqual(remaining(one), [['third'], ['third']])
  }
})
