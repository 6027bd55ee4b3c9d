import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { problemOf } from './report.ts'
import { simulate } from './simulate.ts'
import { type Scenario, scenarioOf } from './scenario.ts'

/** simulation.full.test.ts runs 1,000 seeds. */
const SEEDS = 15
/** The search for a scenario that shows a planted bug gives up after this many seeds. */
const MAX_SEARCHED_SEEDS = 200

test('the invariants hold under random client, operator, disk, network and clock events', async () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) {
    const problem = await problemOf(scenarioOf(seed))
    assert.equal(problem, undefined, problem)
  }
})

test('a seed produces the same scenario and result each time', async () => {
  let deliveries = 0
  for (let seed = 1; seed <= 10; seed++) {
    const [first, second] = [await simulate(scenarioOf(seed)), await simulate(scenarioOf(seed))]
    assert.deepEqual(second, first)
    deliveries += first.deliveries
  }
  assert.ok(deliveries > 100)
})

test('a broken durability guarantee is detected and shrunk to a short scenario', async () => {
  let problem: string | undefined
  for (let seed = 1; problem === undefined && seed <= MAX_SEARCHED_SEEDS; seed++) {
    problem = await problemOf(acknowledgingEarly(scenarioOf(seed)))
  }
  assert.match(problem!, /^seed \d+: invariant violated: /)
  const steps = problem!.match(/^ +\d+\.\d{3} s {2}.+$/gm)!
  assert.match(steps.join('\n'), /publishes to/)
  assert.ok(steps.length <= 6, problem)
})

/** Its nsqd sends OK before it writes, and clients rely on the write. */
function acknowledgingEarly({ settings, ...scenario }: Scenario): Scenario {
  const options = { ...settings.options, ackAfter: 'memory' } as const
  return { ...scenario, settings: { ...settings, options, expectedAckAfter: 'write' } }
}
