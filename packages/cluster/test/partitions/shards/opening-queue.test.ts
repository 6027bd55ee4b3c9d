import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TimeSlicer } from '@tsq/broker'

import { OpeningQueue, type Waiter } from '../../../src/partitions/shards/opening/opening-queue.ts'

/** @param otherMs how long the rest of each turn of the event loop takes. */
function setUp(otherMs = 0) {
  let nowMs = 0
  const turns: number[] = []
  const soon = (run: () => void): void => {
    turns.push(nowMs)
    nowMs += otherMs
    setImmediate(run)
  }
  const queue = new OpeningQueue({ now: () => nowMs, soon })
  const done: string[] = []
  const add = (name: string, ms: number, waiter?: Waiter, { signal } = new AbortController()) => {
    async function run(slicer: TimeSlicer): Promise<void> {
      for (let i = 0; i < ms; i++, nowMs++) await slicer.pauseIfDue()
      done.push(name)
    }
    return queue.add({ waiter, run }, signal)
  }
  return { add, done, turns }
}

test('small awaited jobs come first, then large ones, then the others in order', async () => {
  const { add, done } = setUp()
  await Promise.all([
    add('large idle', 100),
    add('idle', 5),
    add('large request', 100, 'request'),
    add('consumer', 5, 'consumer'),
    add('request', 5, 'request'),
  ])
  assert.deepEqual(done, ['request', 'consumer', 'large request', 'large idle', 'idle'])
})

test('many short jobs share the time of one turn', async () => {
  const { add, turns } = setUp()
  await Promise.all(Array.from({ length: 30 }, () => add('idle', 1)))
  assert.deepEqual(turns, [8, 16, 24])
})

test('on a busy node the jobs get half of the time', async () => {
  const { add, turns } = setUp(50)
  await add('idle', 120)
  assert.deepEqual(turns, [8, 108, 208])
})

test('a job that is stopped holds up no other', async () => {
  const { add, done } = setUp()
  const stopping = new AbortController()
  const stopped = add('endless', Infinity, 'request', stopping)
  setImmediate(() => stopping.abort(new Error('ended')))
  await Promise.all([assert.rejects(stopped, /ended/), add('idle', 5)])
  assert.deepEqual(done, ['idle'])
})
