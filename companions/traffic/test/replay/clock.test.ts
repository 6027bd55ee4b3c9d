import assert from 'node:assert/strict'
import { test } from 'node:test'

import { RecordedClock } from '../../src/replay/clock.ts'

function read(...times: number[]) {
  const clock = new RecordedClock(10)
  return { elapsed: times.map((at) => clock.elapsedUs(at)), steps: clock.steps }
}

test('time continues after each step back', () => {
  assert.deepEqual(read(500, 502, 100, 103, 50, 51), { elapsed: [0, 2, 2, 5, 5, 6], steps: 2 })
})

test('a late record shifts no later one', () => {
  assert.deepEqual(read(500, 600, 595, 601), { elapsed: [0, 100, 95, 101], steps: 0 })
  assert.deepEqual(read(500, 600, 520, 601), { elapsed: [0, 100, 100, 101], steps: 0 })
})
