import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ProcessClock, START_WALL_MS, SteppedClock, Timeline } from '../../src/simulation/index.ts'

function setUp() {
  const timeline = new Timeline(0)
  const clock = new ProcessClock(timeline)
  const seen: string[] = []
  const set = (ms: number) => clock.after(ms, () => seen.push(`${ms} at ${clock.now()}`))
  return { timeline, clock, seen, set }
}

test('timers that become due in a pause run after it, in order, unless they are cancelled', () => {
  const { timeline, clock, seen, set } = setUp()
  const [, cancel] = [30, 20, 10, 150, 200].map(set)
  clock.pauseFor(100)
  timeline.advance(50)
  cancel!()
  clock.pauseFor(100)
  timeline.advance(500)
  assert.deepEqual(seen, ['10 at 150', '30 at 150', '150 at 150', '200 at 200'])
})

test('an unlimited pause lasts until the process is resumed', () => {
  const { timeline, clock, seen, set } = setUp()
  set(10)
  clock.pauseFor(Infinity)
  timeline.advance(70)
  assert.equal(timeline.nextMs, Infinity)
  clock.resume()
  timeline.advance(0)
  assert.deepEqual(seen, ['10 at 70'])
  assert.throws(() => clock.resume(), /unlimited/)
})

test('a dead process runs no timer', () => {
  const { timeline, clock, seen, set } = setUp()
  set(10)
  clock.isDead = true
  timeline.advance(20)
  assert.deepEqual(seen, [])
})

test('skew and shifts change the wall clock and the timestamps, but not elapsed time', () => {
  const clock = new ProcessClock(new Timeline(5), 200, 4)
  clock.shiftWall(-1_000)
  const stamp = { high: 0, low: 0 }
  clock.stamp(stamp)
  assert.equal(clock.now(), 1)
  assert.equal(clock.wallMs(), START_WALL_MS - 795)
  assert.equal((BigInt(stamp.high) << 32n) + BigInt(stamp.low), BigInt(clock.wallMs()) * 1_000_000n)
})

test('a stepped clock runs its callbacks only on request, and reports a livelock', () => {
  const clock = new SteppedClock(new Timeline())
  const seen: number[] = []
  for (const number of [1, 2, 3]) clock.soon(() => seen.push(number))
  clock.timeline.advance(10)
  clock.step()
  assert.deepEqual([seen, clock.isBusy], [[1], true])
  clock.run()
  assert.deepEqual([seen, clock.isBusy], [[1, 2, 3], false])
  const again = () => clock.soon(again)
  again()
  assert.throws(() => clock.run(), /never becomes idle/)
})
