import assert from 'node:assert/strict'
import { test } from 'node:test'

import { addPartition, otherNode } from '../../support/partitions.ts'
import { withSettings } from '../../support/memory-broker.ts'

test('a channel with priorities and several logs can be deleted while it waits for its turn', () => {
  const other = otherNode()
  other.channel('t', 'c')
  other.pub('other')
  const broker = withSettings({ priorities: 'yes' })
  const consumer = broker.consume('c', { readyCount: 0 })
  addPartition(broker, other)
  broker.pub('own')
  consumer.setReady(2)
  broker.t.deleteChannel(broker.c.name)
  assert.doesNotThrow(() => broker.run())
  assert.deepEqual(consumer.takeBodies(), [])
})
