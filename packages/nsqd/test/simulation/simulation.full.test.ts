import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { problemOf } from './report.ts'
import { scenarioOf } from './scenario.ts'

test('the invariants hold for 1,000 seeds', async () => {
  for (let seed = SEED; seed < SEED + 1_000; seed++) {
    const problem = await problemOf(scenarioOf(seed))
    assert.equal(problem, undefined, problem)
  }
})

test('status names a topic whose publish fails behind that of another topic', async () => {
  assert.equal(await problemOf(scenarioOf(80402064)), undefined)
})

test('a shutdown may refuse a cancellation on a full disk, or a return of dead letters', async () => {
  for (const seed of [9094543, 9092126]) assert.equal(await problemOf(scenarioOf(seed)), undefined)
})
