import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  isClaimDue,
  type VacancyFacts,
} from '../../../src/partitions/shards/failover/claim-decision.ts'
import { type Copy, ShardTable } from '../../../src/partitions/shards/roles.ts'
import type { ShardLeader } from '../../../src/partitions/shards/shard-leader.ts'

const FOLLOWED = { follows: {} } as Copy
const LEADER = { shard: 0 } as ShardLeader

test('a standby whose claim fails is a standby again', () => {
  const state = new ShardTable().of(0)
  state.beginCopy(FOLLOWED)
  state.beginClaim()
  state.failClaim()
  assert.deepEqual([state.role, state.copy], ['standby', FOLLOWED])
})

test('only a candidate becomes the leader, and a leader neither claims nor follows', () => {
  const table = new ShardTable()
  const state = table.of(0)
  assert.throws(() => state.beginTerm(LEADER), /observer of shard 0 cannot become its leader/)
  state.beginClaim()
  state.beginTerm(LEADER)
  assert.throws(() => state.beginClaim(), /cannot become its candidate/)
  assert.throws(() => state.beginCopy(FOLLOWED), /cannot become its standby/)
  assert.equal(table.led.get(0), LEADER)
  state.endTerm()
  assert.deepEqual([state.role, table.led.size], ['observer', 0])
})

test('a claim is due after the documented silence', () => {
  const usual = {
    isAnnounced: false,
    isSuccessor: true,
    yieldsDisk: false,
    isReleased: false,
    isOverdue: false,
    isAbandoned: false,
    isConnected: false,
    reachableMs: Infinity,
  }
  const cases: [Partial<VacancyFacts>, number][] = [
    [{}, 4_000],
    [{ isConnected: true }, 6_000],
    [{ isReleased: true }, 2_000],
    [{ isAnnounced: true }, 11_000],
    [{ isSuccessor: false }, 7_000],
    [{ isOverdue: true, isSuccessor: false }, 7_000],
    [{ isOverdue: true, yieldsDisk: true }, 7_000],
    [{ isOverdue: true, isReleased: true }, 2_000],
    [{ isSuccessor: false, yieldsDisk: true }, 10_000],
  ]
  for (const [facts, dueMs] of cases) {
    const isDue = (ms: number) => isClaimDue({ ...usual, silentMs: ms, steadyMs: ms, ...facts })
    assert.deepEqual([isDue(dueMs - 1), isDue(dueMs)], [false, true], JSON.stringify(facts))
  }
})
