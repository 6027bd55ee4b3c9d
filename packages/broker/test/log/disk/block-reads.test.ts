import assert from 'node:assert/strict'
import { test } from 'node:test'

import { CHUNK_BYTES } from '../../../src/log/memory/chunk.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'

test('topics that all read from disk at once stay within the limits on descriptors and memory', async () => {
  const topics = Array.from({ length: 100 }, (_, i) => `t${i}`)
  const before = new MemoryBroker({ maxOpenFiles: 20, tailBytes: 32 * CHUNK_BYTES })
  for (const topic of topics) before.channel(topic, 'c')
  for (const topic of topics) before.publishAndRun(topic, 'm')
  const broker = await before.reopen()
  const consumers = topics.map((topic) => broker.subscribe(topic, 'c'))
  while (broker.clock.step()) {
    assert.ok(broker.files.openCount <= 20, `${broker.files.openCount} descriptors`)
    assert.ok(broker.logContext.pool.allocatedBytes <= 32 * CHUNK_BYTES)
  }
  for (const consumer of consumers) assert.deepEqual(consumer.takeBodies(), ['m'])
})
