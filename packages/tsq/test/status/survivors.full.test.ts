// Every yes of `tsq ok-to-stop` is followed by stopping a machine of a simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { type Fault, MIB, natsDisks, NODE_IDS, nsqdDisks, runSurvivors, Site } from './survivors.ts'

const SEEDS = 5

for (let seed = SEED; seed < SEED + SEEDS; seed++) {
  test(`the cluster survives the first yes after the faults of seed ${seed}`, () =>
    runSurvivors(seed))
}

async function siteAfter(fault: Fault): Promise<Site> {
  const site = await Site.start(SEED)
  await fault(site)
  await site.cluster.timeline.pass(2_000)
  return site
}

for (const [situation, fault] of [
  ['all disks of NATS are just above their reserve', natsDisks(NODE_IDS, 33, 1)],
  ['the disks of nsqd have little room, but enough', nsqdDisks(NODE_IDS, MIB)],
] as const) {
  test(`any machine may stop when ${situation}`, async () => {
    for (const id of NODE_IDS) {
      const site = await siteAfter(fault)
      assert.equal(site.reasons, '')
      assert.equal(await site.failureWithout(id), undefined, `without machine ${id}`)
    }
  })
}

for (const [situation, fault, reason] of [
  ['other files have filled a disk of NATS', natsDisks([3], 15, 1), /NATS server is nearly full/],
  ['messages have filled one', natsDisks([3], 15, 200), /replication is not open/],
  ['the successors cannot hold a shard', nsqdDisks([2, 3], 6_000), /room for the topics/],
] as const) {
  test(`the answer is rightly no when ${situation}`, async () => {
    const site = await siteAfter(fault)
    assert.match(site.reasons, reason)
    assert.notEqual(await site.failureWithout(1), undefined)
  })
}
