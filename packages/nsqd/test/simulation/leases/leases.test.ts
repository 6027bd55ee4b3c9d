import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { leaseProblemOf, leaseScenarioOf, simulateLeases } from './scenario.ts'
import { GRACE_MS, PERIOD_MS } from './worker.ts'
import { World } from './world.ts'

test('leased jobs run once, in order and with one attempt through planned events', async () => {
  for (let seed = SEED; seed < SEED + 5; seed++) {
    const problem = await leaseProblemOf(seed)
    assert.equal(problem, undefined, problem)
  }
})

test('a seed produces the same result each time', async () => {
  const outcome = await simulateLeases(leaseScenarioOf(1))
  assert.deepEqual(await simulateLeases(leaseScenarioOf(1)), outcome)
  assert.ok(outcome.runCount > 0)
})

test('a lease lasts its period if nsqd never learns that the connection is gone', () => {
  const world = new World({ ...leaseScenarioOf(1).settings, readyCounts: [1] }, 1)
  world.advance(2_000)
  world.publish(world.ledger.add(0).body)
  world.process.broker.turn.run()
  world.settle()
  world.workers.pop()!.disconnect(false)
  world.advance(GRACE_MS + 100)
  assert.equal(world.channel.own.leases.count, 1)
  world.advance(PERIOD_MS - GRACE_MS)
  assert.equal(world.channel.own.leases.count, 0)
})
