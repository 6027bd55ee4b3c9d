import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { ShapeError } from '../../src/shapes.ts'
import { statsIn } from '../../src/responses/stats/index.ts'

const sample = () => ({
  health: 'OK',
  topics: [
    {
      topic_name: 'orders',
      depth: 2,
      channels: [{ channel_name: 'billing', clients: [{ hostname: 'a\u001b[2J' }] }],
      partitions: [{ partition: 0, leader: 'a:4151', channels: [{ channel_name: 'billing' }] }],
      e2e_processing_latency: null,
    },
  ],
  replication: { state: 'open', unknown: 'x', silent: [{ home: 'h', due_ms: 3 }] },
  gossip: null,
})

test('what NSQ omits is filled in, and text is made safe to show', () => {
  const { topics, replication, gossip } = statsIn(sample())
  const [channel] = topics![0]!.channels
  assert.deepEqual(
    [channel!.depth, channel!.lag.oldest_ms, channel!.dead_count, channel!.clients![0]!.hostname],
    [0, null, undefined, 'a[2J'],
  )
  assert.deepEqual(topics![0]!.e2e_processing_latency, { count: 0, percentiles: null })
  assert.deepEqual(
    [replication!.adopted, 'unknown' in replication!, gossip],
    [[], false, undefined],
  )
})

test('any wrong value is either refused or read as something that can be read again', () => {
  const random = new Random(SEED)
  const values = [null, 1, -1.5, 'x y', true, [], [null], [1], {}, [{}]]
  for (let round = 0; round < 1_000; round++) {
    const json = sample()
    let parent: Record<string, unknown> = json
    let key = random.pick(Object.keys(parent))
    while (parent[key] && typeof parent[key] === 'object' && random.chance(0.85)) {
      parent = parent[key] as Record<string, unknown>
      key = random.pick(Object.keys(parent))
    }
    parent[key] = structuredClone(random.pick(values))
    let text
    try {
      text = JSON.stringify(statsIn(json))
    } catch (error) {
      assert.ok(error instanceof ShapeError, String(error))
      continue
    }
    assert.equal(JSON.stringify(statsIn(JSON.parse(text))), text)
  }
})
