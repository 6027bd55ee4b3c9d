import assert from 'node:assert/strict'
import { test } from 'node:test'

import { adopt, otherNode } from '../../support/adoption.ts'
import { withSettings } from '../../support/memory-broker.ts'

test('a channel with priorities and several logs can be deleted while it waits for its turn', () => {
  const failed = otherNode()
  failed.channel('t', 'c')
  failed.pub('adopted')
  const broker = withSettings({ priorities: 'yes' })
  const consumer = broker.consume('c', { readyCount: 0 })
  adopt(broker, failed)
  broker.pub('own')
  consumer.setReady(2)
  broker.t.deleteChannel(broker.c.name)
  assert.doesNotThrow(() => broker.run())
  assert.deepEqual(consumer.takeBodies(), [])
})
