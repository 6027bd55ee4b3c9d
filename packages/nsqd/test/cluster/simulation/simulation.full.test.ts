import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { ACTIONS, REQUESTS } from './actions/index.ts'
import { UNFIT_STANDBYS } from './actions/standbys.ts'
import { runScenario } from './scenario.ts'

const FAULTS = Object.keys(ACTIONS).filter(
  (name) => !(name in REQUESTS || name in UNFIT_STANDBYS || name === 'idleConsumer'),
)
const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 20)

test(`the guarantees of a partitioned topic hold in ${COUNT} scenarios`, async () => {
  let acked = 0
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    const outcome = await runScenario(seed, FAULTS)
    assert.deepEqual(outcome.violations, [], `seed ${seed}`)
    acked += outcome.acked
  }
  assert.ok(acked > 20 * COUNT)
})

test('they hold through repeated requests, failing discovery and clock steps', async () => {
  for (let seed = SEED; seed < SEED + 3; seed++) {
    const { violations } = await runScenario(seed, Object.keys(REQUESTS))
    assert.deepEqual(violations, [], `seed ${seed}`)
  }
})

test('a channel whose consumer takes nothing is named by a finding', async () => {
  const { violations, judged } = await runScenario(SEED, ['idleConsumer'])
  assert.deepEqual(violations, [])
  assert.ok(judged.stalls > 0)
})
