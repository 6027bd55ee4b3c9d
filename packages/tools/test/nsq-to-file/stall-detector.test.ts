import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { StallDetector } from '../../src/nsq-to-file/stall-detector.ts'

/** Returns a function that delivers messages of a given age, and returns when a stall was reported within the time. */
function detect(t: TestContext): (ageMs: number, withinMs: number) => number | undefined {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let stalls = 0
  const detector: StallDetector = new StallDetector(10_000, () => {
    stalls++
    detector.reset()
  })
  return (ageMs, withinMs) => {
    const before = stalls
    detector.arrived(ageMs)
    for (let ms = 1; ms <= withinMs; ms++) {
      t.mock.timers.tick(1)
      if (stalls > before) return ms
    }
    return undefined
  }
}

test('a steady trickle of new messages is never a stall', (t) => {
  const stallAfter = detect(t)
  for (let i = 0; i < 20; i++) assert.equal(stallAfter(300, 900), undefined)
})

test('on a quiet topic stalls become rarer, until a backlog shows', (t) => {
  const stallAfter = detect(t)
  assert.deepEqual(
    [0, 0, 0, 0, 0, 5_000, 5_000, 0].map((ageMs) => stallAfter(ageMs, 20_000)),
    [1_000, 2_000, 4_000, 8_000, undefined, 2, 2, 1_000],
  )
})

test('new messages of other keys do not hide a backlog', (t) => {
  const stallAfter = detect(t)
  assert.deepEqual([stallAfter(5_000, 1), stallAfter(0, 100)], [undefined, 2])
})
