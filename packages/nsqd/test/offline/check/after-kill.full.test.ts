import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '@tsq/broker/testing'
import type { TopicName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { TopicCheck } from '../../../src/offline/check/topic-check.ts'

const FOLDER = '/data/topics/t'
const SEGMENT_BYTES = 2_000

/** What `tsq check` would report if nsqd were killed now. */
function problemsOf({ files }: MemoryBroker): string[] {
  const how = { isDeep: true, isMarkedRunning: true }
  const check = new TopicCheck(files, FOLDER, 't' as TopicName, how)
  Array.from(check.run())
  return check.findings.filter(({ severity }) => severity === 'problem').map(({ text }) => text)
}

test('a kill at any moment leaves no problem to report, and finished segments are still deleted', () => {
  for (let seed = SEED; seed < SEED + 6; seed++) {
    const random = new Random(seed)
    const broker = new MemoryBroker({ maxBytesPerFile: SEGMENT_BYTES })
    if (seed % 2 === 0) broker.t.changeSettings({ retain_for: '1s' })
    const consumers = ['a', 'b', 'c'].map((name) => {
      const consumer = broker.consume(name)
      return { consumer, held: consumer.take() }
    })
    const finishOne = ({ consumer, held }: (typeof consumers)[number]): void => {
      held.push(...consumer.take())
      for (const delivery of held.splice(random.below(held.length || 1), 1))
        consumer.finish(delivery)
    }
    for (let step = 0; step < 300; step++) {
      const choice = random.below(100)
      if (choice < 15) broker.pub('x'.repeat(random.pick([300, SEGMENT_BYTES])))
      else if (choice < 65) finishOne(random.pick(consumers))
      else if (choice < 70) broker.t.deleteChannel(broker.channel('t', 'd').name)
      else broker.advance(random.pick([50, 400, 1_000]))
      broker.run()
      assert.deepEqual(problemsOf(broker), [], `seed ${seed}, step ${step}`)
    }
    for (let i = 0; i < 100; i++) consumers.forEach(finishOne)
    broker.advance(5_000)
    assert.ok(broker.segments().length <= 1, `seed ${seed}`)
  }
})

test('a segment with pending messages that is missing after a kill is a problem', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: SEGMENT_BYTES })
  broker.consume()
  for (let i = 0; i < 3; i++) broker.pub('x'.repeat(SEGMENT_BYTES))
  broker.advance(2_000)
  broker.files.remove(`${FOLDER}/0000000000000002.log`)
  assert.deepEqual(problemsOf(broker), [
    'has 1 pending messages that are missing from the log',
    'is missing: 1 unfinished messages are lost, unless they were finished after the last checkpoint',
  ])
})
