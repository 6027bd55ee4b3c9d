import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Schedule, type ScheduleOptions } from '../../src/replay/schedule.ts'

const ALL: ScheduleOptions = {
  speed: 1,
  maxGapMs: Infinity,
  maxPublishes: Infinity,
  maxBytes: Infinity,
}
const SECOND = 1_000_000

function duesOf(
  options: Partial<ScheduleOptions>,
  seconds: readonly number[],
  bytes = 1,
): number[] {
  const plan = new Schedule({ ...ALL, ...options }, 5_000)
  return seconds.map((second) => plan.dueMs(1_795_337_300_000_000 + second * SECOND, bytes) - 5_000)
}

test('due times follow the recording, scaled by the speed', () => {
  assert.deepEqual(duesOf({}, [0, 1, 1, 4]), [0, 1_000, 1_000, 4_000])
  assert.deepEqual(duesOf({ speed: 10 }, [0, 1, 4]), [0, 100, 400])
  assert.deepEqual(duesOf({ speed: 0.5 }, [0, 1, 4]), [0, 2_000, 8_000])
  assert.deepEqual(duesOf({ speed: Infinity }, [0, 1, 4]), [0, 0, 0])
})

test('an out-of-order publish does not shift later ones', () => {
  assert.deepEqual(duesOf({}, [0, 2, 1, 3]), [0, 2_000, 1_000, 3_000])
})

test('only pauses above the maximum gap are shortened', () => {
  assert.deepEqual(duesOf({ maxGapMs: 5_000 }, [0, 3, 103, 104]), [0, 3_000, 8_000, 9_000])
  assert.deepEqual(duesOf({ maxGapMs: 5_000, speed: 10 }, [0, 3, 103, 104]), [0, 300, 5_300, 5_400])
})

test('rate limits delay publishes, which catch up during pauses', () => {
  assert.deepEqual(duesOf({ maxPublishes: 2 }, [0, 0, 0, 9, 9]), [0, 500, 1_000, 9_000, 9_500])
  assert.deepEqual(duesOf({ maxBytes: 100 }, [0, 0, 0, 9], 50), [0, 500, 1_000, 9_000])
  assert.deepEqual(duesOf({ maxPublishes: 10, speed: Infinity }, [0, 7, 9]), [0, 100, 200])
})
