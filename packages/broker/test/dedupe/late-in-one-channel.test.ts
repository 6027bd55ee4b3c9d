// A cancellation or a replacement by header meets a message that runs in channel `c` and waits in `d`.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodiesOf, drain } from '../support/manual-broker.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'
import { add, AFTER, cancel, replace, TRACKED } from './jobs.ts'

/** @returns the consumer that runs the message, and takes no other. */
function runningInOne(): [MemoryBroker, ReturnType<MemoryBroker['consume']>] {
  const broker = withSettings({ retain_for: '1h', ...TRACKED })
  broker.channel('t', 'd')
  const consumer = broker.consume()
  add(broker, 'a', 'old')
  broker.run()
  consumer.setReady(0)
  return [broker, consumer]
}

function remaining(broker: MemoryBroker): string[][] {
  return ['c', 'd'].map((name) => bodiesOf(drain(broker, 't', name)).toSorted())
}

for (const [header, added] of [
  ['##cancel', []],
  ['##replace', ['new']],
] as const) {
  for (const [when, ms] of [
    ['before', 0],
    ['after', 10_000],
  ] as const) {
    test(`${header} leaves the retry of a failed run, also after a kill ${when} the checkpoints`, () => {
      const [broker, consumer] = runningInOne()
      add(broker, 'a', 'new', 0, { [header]: '1' })
      broker.run()
      consumer.leave()
      broker.pass(ms)
      for (const one of [broker.afterKill(), broker])
        assert.deepEqual(remaining(one), [[...added, 'old'], added])
    })
  }

  test(`${header} leaves the retry of a run that fails in the same turn`, () => {
    const [broker, consumer] = runningInOne()
    add(broker, 'a', 'new', 0, { [header]: '1' })
    consumer.leave()
    broker.run()
    for (const one of [broker.afterKill(), broker])
      assert.deepEqual(remaining(one), [[...added, 'old'], added])
  })

  test(`a replay of the other channel leaves the retry that ${header} came too late for`, () => {
    const [broker, consumer] = runningInOne()
    add(broker, 'a', 'new', 0, { [header]: '1' })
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

test('a running replacement is retried, although it still waits for a run in the other channel', () => {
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
    assert.deepEqual(remaining(one), [['third'], ['second', 'third']])
  }
})
