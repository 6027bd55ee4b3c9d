import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { consumerOn, stage } from '../../remote/support.ts'
import { leaderOf } from '../../support.ts'
import { type Rollback, runRollback } from './scenario.ts'
import { snapshotOf } from './tools.ts'

const USUAL: Rollback = {
  fault: 'rolled back',
  fate: 'restarts',
  othersRestart: false,
  hasStandbys: false,
  partitions: 1,
  handovers: 0,
  consumed: 0,
}
const PURGED = { fate: 'returns late', consumed: 2 } as const
const STAGED: Record<string, Partial<Rollback>> = {
  'a leader is killed right after its last OK': {},
  'a leader and its standby both keep a copy': { fate: 'keeps running', hasStandbys: true },
  'a successor has passed the position, and purged it': PURGED,
  'the same happens without a loss': { ...PURGED, fault: 'intact' },
  'only a standby has the records': { fate: 'is lost', hasStandbys: true },
  'that standby is killed too': { fate: 'is lost', hasStandbys: true, othersRestart: true },
  'an earlier release wrote the copy': { fate: 'is upgraded' },
  'it did so without a loss': { fate: 'is upgraded', fault: 'intact' },
  'several terms are lost': { handovers: 2 },
  'the stream comes back empty': { fault: 'emptied' },
  'the stream is deleted': { fault: 'deleted', hasStandbys: true },
}

for (const [name, plan] of Object.entries(STAGED)) {
  test(`every message arrives, and the report is right, if ${name}`, async () => {
    assert.deepEqual((await runRollback(SEED, { ...USUAL, ...plan })).violations, [])
  })
}

test('that holds in random scenarios', async () => {
  for (let seed = SEED; seed < SEED + 3; seed++) {
    assert.deepEqual((await runRollback(seed)).violations, [], `seed ${seed}`)
  }
})

// A purge is not fenced, and would remove the owner record of a stream that was rolled back.
test('a purge that is lost while NATS restarts is not repeated on the rolled-back stream', async (t) => {
  const { cluster, leader, publish, pass } = await stage({ dedupe_by: 'off' })
  const { nats, timeline } = cluster
  const rollBack = snapshotOf(nats.shards)
  await publish([0, 1, 2, 3])
  const purge = t.mock.method(nats.shards, 'purge', () => {
    nats.noQuorumUntilMs = timeline.now + 3_000
    timeline.after(3_000, rollBack)
    return Promise.reject(new Error('timeout'))
  })
  const { term } = leader.coordinator.shards.led.get(0)!
  consumerOn(leader, { finishes: true })
  assert.ok(await timeline.until(() => purge.mock.callCount() > 0, 60_000))
  await pass(3_000)
  const led = () => leaderOf(cluster)?.coordinator.shards.led.get(0)
  assert.ok(await timeline.until(() => (led()?.term ?? term) > term, 60_000))
  assert.equal(purge.mock.callCount(), 1)
})
