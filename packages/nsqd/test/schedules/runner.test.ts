// The runner's limits in docs/reference/limits.md.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { ManualClock, SILENT_LOGGER } from '@tsq/broker'
import { SCHEDULES } from '@tsq/cluster/catalog'
import type { TopicName } from '@tsq/protocol'

import { parseDefinition } from '../../src/schedules/definition.ts'
import { Runner } from '../../src/schedules/runner.ts'

const HOUR_MS = 3_600_000

/** Hourly schedules, whose runs wait for the catalog until the test fails them. */
function setUp(count: number) {
  const clock = new ManualClock()
  const nowMs = clock.wallMs()
  const definition = parseDefinition({ topic: 't', body: 'x', every: '1h' }, 100, nowMs)
  const entryOf = (name: string) => ({
    ...SCHEDULES.empty(name as TopicName),
    definition,
    afterMs: nowMs,
    activeMs: nowMs,
  })
  const runs: ((error: Error) => void)[] = []
  const context = {
    clock,
    logger: SILENT_LOGGER,
    catalog: { get: entryOf, updateKnown: () => new Promise((_, fail) => runs.push(fail)) },
    logs: { isWriter: () => true, shardOf: () => 0, access: () => ({}) },
  }
  const runner = new Runner(context as never, 15_000)
  for (let i = 0; i < count; i++) runner.watch(entryOf(`s${i}`))
  const failLatest = () => {
    runs.at(-1)!(new Error('no response'))
    return settled()
  }
  return { clock, runs, failLatest }
}

test('16 runs are in progress, and the next begins when one ends', async () => {
  const { clock, runs, failLatest } = setUp(18)
  clock.advance(HOUR_MS)
  assert.equal(runs.length, 16)
  await failLatest()
  assert.equal(runs.length, 17)
})

test('a failed run is retried after 1 to 10 s', async () => {
  const { clock, runs, failLatest } = setUp(1)
  clock.advance(HOUR_MS)
  for (const [i, waitMs] of [1_000, 2_000, 4_000, 8_000, 10_000, 10_000].entries()) {
    await failLatest()
    clock.advance(waitMs - 1)
    assert.equal(runs.length, i + 1)
    clock.advance(1)
    assert.equal(runs.length, i + 2)
  }
})

test('a jump of the clock is noticed after the longest sleep', () => {
  const { clock, runs } = setUp(1)
  clock.setWall(clock.wallMs() + HOUR_MS)
  clock.advance(14_999)
  assert.equal(runs.length, 0)
  clock.advance(1)
  assert.equal(runs.length, 1)
})
