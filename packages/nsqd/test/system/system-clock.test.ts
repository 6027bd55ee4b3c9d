import assert from 'node:assert/strict'
import { test } from 'node:test'

import { writeNanoseconds } from '@tsq/broker'
import { Random } from '@tsq/testing'

import { SystemClock } from '../../src/system/system-clock.ts'

test('milliseconds become nanoseconds without a loss', () => {
  const random = new Random(1)
  const target = { high: 0, low: 0 }
  const bounds = [0, 1, 2 ** 32 / 1e6, 2 ** 43, 1_767_225_600_000]
  const some = Array.from(
    { length: 10_000 },
    () => random.below(2 ** 31) * 1_000 + random.below(1e6) / 1e3,
  )
  for (const ms of [...bounds, ...some]) {
    writeNanoseconds(ms, target)
    const wholeMs = Math.floor(ms)
    const ns = BigInt(wholeMs) * 1_000_000n + BigInt(Math.floor((ms - wholeMs) * 1e6))
    assert.equal((BigInt(target.high) << 32n) + BigInt(target.low), ns, `${ms} ms`)
    assert.ok(target.low < 2 ** 32)
  }
})

test('a stamp is the wall clock within a few milliseconds', () => {
  const clock = new SystemClock()
  const target = { high: 0, low: 0 }
  const before = Date.now()
  clock.stamp(target)
  const after = Date.now()
  const ms = (target.high * 2 ** 32 + target.low) / 1e6
  assert.ok(ms > before - 10 && ms < after + 10, `${ms} is not between ${before} and ${after}`)
})
