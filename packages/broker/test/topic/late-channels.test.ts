import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { MemoryBroker } from '../support/index.ts'

test('a topic keeps consumed segments for late channels, each of which gets them once', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 4_096 })
  broker.subscribe('t', 'first')
  const topic = broker.find('t')!
  const depthOf = (name: string) => topic.channel(name as ChannelName).stats().depth
  topic.own.keepForLateChannels(true)
  for (let i = 0; i < 50; i++) {
    broker.publish('t', 'x'.repeat(1_000))
    broker.turn.run()
  }
  topic.emptyChannel(topic.channel('first' as ChannelName))
  broker.clock.advance(60_000)
  assert.deepEqual([depthOf('late'), depthOf('tail#ephemeral')], [50, 0])
  topic.deleteChannel('late' as ChannelName)
  assert.equal(depthOf('late'), 0)
  topic.own.keepForLateChannels(false)
  broker.clock.advance(60_000)
  assert.equal(depthOf('new'), 0)
  assert.ok(topic.own.log.firstSequence > 40)
})
