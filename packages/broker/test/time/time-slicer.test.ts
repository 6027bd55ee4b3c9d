import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { Steps } from '../../src/base/steps.ts'
import { TimeSlicer } from '../../src/time/time-slicer.ts'

function setUp(signal?: AbortSignal) {
  const clock = new ManualClock()
  const done: string[] = []
  const closed: string[] = []
  /** Records its name at every step, each of which takes a millisecond. */
  function* work(name: string, steps: number): Steps<string> {
    try {
      for (let i = 0; i < steps; i++) {
        clock.stall(1)
        done.push(name)
        yield
      }
      return name
    } finally {
      closed.push(name)
    }
  }
  return { clock, done, closed, work, slicer: new TimeSlicer(clock, signal) }
}

test('a short job is done without yielding', async () => {
  const { slicer, work } = setUp()
  assert.equal(await slicer.run(work('short', 1)), 'short')
})

test('all jobs share one slice per turn', async () => {
  const { slicer, work, done, clock } = setUp()
  const results = ['a', 'b', 'c', 'd', 'e'].map((name) => slicer.run(work(name, 10)))
  let before = 0
  do {
    assert.ok(done.length - before <= 2, `${done.length - before} steps in a turn`)
    before = done.length
  } while (clock.step())
  assert.deepEqual(await Promise.all(results), ['a', 'b', 'c', 'd', 'e'])
  assert.ok(done.indexOf('d') < done.lastIndexOf('a'), 'they take turns')
  assert.ok(done.indexOf('e') > done.lastIndexOf('a'), 'but only four of them')
})

test('a failing job does not block the next', async () => {
  const { slicer, work } = setUp()
  const failing = (function* (): Steps<void> {
    yield
    throw new Error('broken')
  })()
  await assert.rejects(slicer.run(failing), /broken/)
  assert.equal(await slicer.run(work('next', 1)), 'next')
})

test('stopping fails a job and lets it clean up', async () => {
  const { slicer, work, done, closed, clock } = setUp()
  const result = slicer.run(work('long', 10))
  slicer.stop()
  clock.run()
  await assert.rejects(result, /stopped/)
  assert.deepEqual([done.length, closed], [2, ['long']])
})

test('a loop pauses only after a full slice, and fails with the reason of its signal', async () => {
  const controller = new AbortController()
  const { slicer, clock } = setUp(controller.signal)
  await slicer.pauseIfDue()
  clock.stall(2)
  const paused = slicer.pauseIfDue()
  controller.abort(new Error('shutdown'))
  assert.ok(clock.step())
  await assert.rejects(paused, /shutdown/)
})
