import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'

import { SendWindow } from '../../../src/partitions/forwarding/send-window.ts'

test('the window grows with fast responses, shrinks with slow ones, and outlasts a silent leader', async () => {
  const clock = new ManualClock()
  const window = new SendWindow(clock)
  const held: (() => void)[] = []
  for (let i = 0; i < 50; i++) void window.acquire().then((release) => held.push(release))
  const sizes: number[] = []
  for (const responseMs of [10, 10, 1_500, Infinity, 10, 10]) {
    await setImmediate()
    const sent = held.splice(0)
    sizes.push(sent.length)
    clock.advance(Math.min(responseMs, 2_000))
    if (responseMs < Infinity) for (const release of sent) release()
  }
  assert.deepEqual(sizes, [3, 6, 12, 1, 1, 2])
})
