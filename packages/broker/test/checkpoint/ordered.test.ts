import assert from 'node:assert/strict'
import { test } from 'node:test'

import { PAGE_SPAN } from '../../src/window/straggler-page.ts'
import { encodeWhole } from '../../src/checkpoint/chain.ts'
import { decodeCheckpoint } from '../../src/checkpoint/checkpoint.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

test("an ordered channel's checkpoint has no gap, whatever is finished while it is written", () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ order_by: 'json:/k' })
  const consumer = broker.consume()
  // The first key has a message at each end, so they are encoded in different steps and pages.
  const others = Array.from({ length: PAGE_SPAN }, (_, i) => `{"k":${i}}`)
  broker.mpub(['{"k":"a"}', ...others, '{"k":"a"}', '{"k":"a"}'])
  const lastOther = consumer.newest
  const steps = encodeWhole(broker.c.own.checkpoints, 'plain')
  let step = steps.next()
  assert.notEqual(step.done, true)
  consumer.finish(consumer.deliveries[0]!)
  broker.run()
  consumer.finish(consumer.newest)
  consumer.finish(lastOther)
  while (step.done !== true) step = steps.next()
  const { unsettled, held = [] } = decodeCheckpoint(Buffer.concat(step.value))!
  const listed = new Set(unsettled.sequence)
  for (const [from, to] of held) for (let at = from; at < to; at++) listed.add(at)
  const all = Array.from({ length: PAGE_SPAN + 3 }, (_, i) => i + 1)
  assert.deepEqual(
    all.filter((one) => !listed.has(one)),
    [],
  )
})
