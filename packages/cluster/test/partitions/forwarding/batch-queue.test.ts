import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'

import { KIND } from '../../../src/partitions/forwarding/batch.ts'
import { BatchQueue } from '../../../src/partitions/forwarding/batch-queue.ts'

function setUp() {
  const clock = new ManualClock()
  const queue = new BatchQueue(0, 1_000, { clock, quorumTimeoutMs: 15_000 })
  let count = 0
  const add = (topic: string, bytes: number): void => {
    const batch = queue.batchFor(topic, bytes)
    batch.writer.add(Buffer.alloc(0), KIND.plain, 1, 0, Buffer.alloc(bytes), 0, bytes)
    batch.numbers.push(++count)
  }
  return { clock, queue, add }
}

test('topics take turns and share batches, and each keeps its order', () => {
  const { queue, add } = setUp()
  for (const bytes of [600, 600, 600, 10]) add('burst', bytes)
  for (const bytes of [10, 600, 10]) add('other', bytes)
  const sent = Array.from({ length: 5 }, () => queue.shift()?.numbers)
  assert.deepEqual(sent, [[1, 5], [2], [6, 7], [3, 4], undefined])
})

for (const limit of ['size', 'age']) {
  test(`at the limit on ${limit}, only the topic with the queue is refused`, () => {
    const { clock, queue, add } = setUp()
    add('burst', 600)
    if (limit === 'age') clock.advance(15_001)
    else queue.bytes = 33 * 1024 * 1024
    assert.throws(() => add('burst', 600), /too many bytes/)
    add('other', 600)
  })
}
