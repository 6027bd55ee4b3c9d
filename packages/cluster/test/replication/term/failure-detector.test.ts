import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { StreamView } from '../../../src/replication/stream/replica-streams.ts'
import { FailureDetector } from '../../../src/replication/term/failure-detector.ts'

test('silence grows with each poll, and restarts at a new record or without a NATS leader', () => {
  const detector = new FailureDetector()
  const steps = [
    [
      { last: 5, hasLeader: true },
      { polls: 1, repeats: 0, ms: 0 },
    ],
    [
      { last: 5, hasLeader: true },
      { polls: 2, repeats: 1, ms: 1_000 },
    ],
    [
      { last: 6, hasLeader: true },
      { polls: 1, repeats: 0, ms: 0 },
    ],
    [
      { last: 6, hasLeader: false },
      { polls: 0, repeats: 0, ms: 0 },
    ],
    [
      { last: 6, hasLeader: true },
      { polls: 1, repeats: 1, ms: 0 },
    ],
    [
      { last: 6, hasLeader: true },
      { polls: 2, repeats: 2, ms: 1_000 },
    ],
    [undefined, { polls: 1, repeats: 0, ms: 0 }],
  ] as const
  for (const [second, [view, silence]] of steps.entries()) {
    assert.deepEqual(detector.observe('a', view, second * 1_000), silence)
  }
})

test('a reset forgets all streams except those given', () => {
  const detector = new FailureDetector()
  const poll = () => ['a', 'b'].map((name) => detector.observe(name, undefined, 0).polls)
  poll()
  detector.reset([{ streamName: 'a' } as StreamView])
  assert.deepEqual(poll(), [2, 1])
  detector.reset()
  assert.deepEqual(poll(), [1, 1])
})
