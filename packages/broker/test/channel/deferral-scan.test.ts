import assert from 'node:assert/strict'
import { test } from 'node:test'

import { resolvePosition } from '../../src/history/positions.ts'
import { doAll } from '../../src/base/steps.ts'
import { assertCountsAddUp, type MemoryBroker, withSettings } from '../support/memory-broker.ts'

const COUNT = 300
const DELAY_MS = 10_000
/** Three megabytes in all, which take a scan several steps. */
const BODY = 'x'.repeat(10_000)

function publishDeferred(broker: MemoryBroker): void {
  for (let i = 0; i < COUNT; i++) broker.publish('t', BODY, DELAY_MS)
  broker.pub('now')
}

/** Returns a broker whose channel has just begun to scan the log. */
const STARTS = {
  'a seek': (settings: object) => {
    const broker = withSettings(settings)
    const channel = broker.c
    publishDeferred(broker)
    broker.t.seekChannel(channel, doAll(resolvePosition(broker.t, { kind: 'beginning' }))!)
    return broker
  },
  'unpausing the topic': (settings: object) => {
    const broker = withSettings(settings)
    broker.channel('t', 'c')
    broker.t.setPaused(true)
    publishDeferred(broker)
    broker.t.setPaused(false)
    return broker
  },
}

function assertDelivers(broker: MemoryBroker, deferred: number): void {
  const consumer = broker.consume()
  broker.run()
  assert.deepEqual(consumer.finishAll(), ['now'])
  assert.equal(broker.c.stats().deferredCount, deferred)
  broker.advance(DELAY_MS + 1)
  assert.equal(consumer.finishAll().length, deferred)
}

for (const [name, start] of Object.entries(STARTS)) {
  test(`after ${name}, deferred messages are found over several turns`, () => {
    const broker = start({})
    assert.ok(broker.c.stats().deferredCount < COUNT / 2)
    broker.publish('t', 'meanwhile', DELAY_MS)
    assertDelivers(broker, COUNT + 1)
    assertCountsAddUp(broker)
  })

  test(`after ${name}, a kill during the scan loses nothing`, () => {
    assertDelivers(start({}).afterKill(), COUNT)
  })

  test(`after ${name}, a message that the scan has not reached can be cancelled`, () => {
    const broker = start({})
    assert.deepEqual(broker.c.own.admin.take([COUNT], false), [COUNT])
    assertDelivers(broker, COUNT - 1)
  })

  test(`after ${name}, max_depth drops nothing for messages that turn out to be deferred`, () => {
    assertDelivers(start({ max_depth: 5, when_full: 'drop_oldest' }), COUNT)
  })

  test(`after ${name}, a copy of the channel continues the scan`, () => {
    const broker = start({})
    const copy = broker.channel('t', 'copy')
    copy.own.admin.copy(broker.c.own)
    broker.run()
    const { depth, deferredCount } = copy.stats()
    assert.deepEqual([depth, deferredCount], [1, COUNT])
  })
}
