import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { startTimeout } from '../src/timers.ts'

/** Fakes the clocks. As in Node, an interval that is overdue fires once. */
function fakeTime(t: TestContext) {
  let nowMs = 0
  t.mock.timers.enable({ apis: ['setInterval'] })
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.method(Date, 'now', () => nowMs)
  return {
    pause: (ms: number) => (nowMs += ms),
    run(ms: number) {
      for (let i = 0; i < ms; i++) {
        nowMs++
        t.mock.timers.tick(1)
      }
    },
  }
}

void test('a timeout fires once, on time, unless it is stopped', (t) => {
  const time = fakeTime(t)
  const fired: string[] = []
  startTimeout(1_000, () => fired.push('running'))
  startTimeout(1_000, () => fired.push('stopped')).stop()
  time.run(999)
  assert.equal(fired.length, 0)
  time.run(1)
  assert.deepEqual(fired, ['running'])
  time.run(2_000)
  assert.deepEqual(fired, ['running'])
})

void test('a pause just before the deadline leaves time to read input', (t) => {
  const time = fakeTime(t)
  let hasFired = false
  startTimeout(1_000, () => (hasFired = true))
  time.run(999)
  time.pause(60_000)
  time.run(250)
  assert.equal(hasFired, false)
  time.run(1)
  assert.equal(hasFired, true)
})

void test('a timeout fires even if the process pauses before every tick', (t) => {
  const time = fakeTime(t)
  let hasFired = false
  startTimeout(1_000, () => (hasFired = true))
  for (let tick = 0; tick < 8; tick++) {
    time.pause(5_000)
    time.run(250)
  }
  assert.equal(hasFired, true)
})
