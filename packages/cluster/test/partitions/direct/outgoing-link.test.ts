import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'
import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import type { Network } from '../../../src/partitions/direct/network.ts'
import { OutgoingLink } from '../../../src/partitions/direct/outgoing-link.ts'

test('a publish that waits diverts later publishes, and only an unanswered ping diverts pings', async () => {
  const timeline = new Timeline()
  const clock = new ProcessClock(timeline, 0)
  const connect: Network['connect'] = (_address, _key, events) => {
    clock.after(1, () => events.onOpen())
    return { write() {}, close() {} }
  }
  const context = { clock, logger: SILENT_LOGGER, network: { connect } as Network }
  const link = new OutgoingLink(context, 'other:4150', 'key')
  const takes = (kind: 'ping' | 'publish'): boolean =>
    link.request(Buffer.from(kind), kind === 'ping') !== undefined

  assert.ok(!takes('publish'), 'it is still connecting')
  await timeline.pass(10)
  assert.ok(takes('publish'))
  await timeline.pass(1_000)
  assert.deepEqual([takes('publish'), takes('ping'), takes('ping')], [false, true, false])
})
