import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '../../src/index.ts'
import { Timeline } from '../../src/simulation/index.ts'

test('events run at their due times, and those of one time in the order of their creation', () => {
  const random = new Random(SEED)
  const timeline = new Timeline(0)
  const events = Array.from({ length: 500 }, (_, number) => [random.below(50), number] as const)
  const seen: (readonly [number, number])[] = []
  for (const [ms, number] of events) timeline.after(ms, () => seen.push([timeline.now, number]))
  timeline.advance(60)
  assert.deepEqual(
    seen,
    events.toSorted((a, b) => a[0] - b[0]),
  )
  assert.equal(timeline.now, 60)
})

test('a cancelled event neither runs nor counts as the next one', () => {
  const timeline = new Timeline(0)
  timeline.after(5, () => assert.fail('it was cancelled'))()
  timeline.after(8, () => undefined)
  assert.equal(timeline.nextMs, 8)
  assert.equal(timeline.step(7), false)
  assert.equal(timeline.now, 0)
  assert.equal(timeline.step(8), true)
  assert.equal(timeline.step(Infinity), false)
  assert.equal(timeline.nextMs, Infinity)
})

test('the promises of one event settle before the next event', async () => {
  const timeline = new Timeline(0)
  const seen: string[] = []
  const sleep = (ms: number) =>
    new Promise((resolve) => timeline.after(ms, () => resolve(undefined)))
  void sleep(5)
    .then(() => seen.push('first'))
    .then(() => seen.push('second'))
  timeline.after(5, () => seen.push('third'))
  await timeline.pass(5)
  assert.deepEqual(seen, ['first', 'second', 'third'])
})

test('a wait for a condition ends exactly at its limit', async () => {
  const timeline = new Timeline(0)
  assert.equal(await timeline.until(() => timeline.now > 250, 250), false)
  assert.equal(
    timeline.advanceUntil(() => timeline.now > 275, 25),
    false,
  )
  assert.equal(await timeline.until(() => timeline.now >= 300, 25), true)
  assert.equal(timeline.now, 300)
  await assert.rejects(timeline.wait(new Promise(() => undefined), 1_000), /never finished/)
})
