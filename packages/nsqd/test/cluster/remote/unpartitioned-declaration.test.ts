import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'

import { Declaration } from '../../../src/declare/declaration.ts'
import { stage } from './support.ts'

test('a declaration warns of an order or ids that would hold on each node only', async () => {
  const { leader, pass } = await stage()
  for (const [topic, settings, warns] of [
    ['ordered', { order_by: 'key' }, true],
    ['deduplicated', { dedupe_by: 'id' }, true],
    ['unordered', { order_by: 'off' }, false],
    ['partitioned', { order_by: 'key', partitions: 2 }, false],
  ] as const) {
    const declaration = new Declaration(leader, topic as TopicName, 'audit' as ChannelName)
    await Promise.all([declaration.applySettings({ settings, defaults: {} }), pass(3_000)])
    assert.equal(declaration.warnings.join().includes('on each node only'), warns, topic)
  }
})
