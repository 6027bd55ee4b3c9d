import assert from 'node:assert/strict'
import { test } from 'node:test'

import { DeadLetterQueue, doAll } from '@tsq/broker'

import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import {
  CHANNEL,
  clusterWith,
  idsOf,
  justUpgradedWith,
  leaderOf,
  publishTo,
  subscribe,
} from './support.ts'
import { partitionWithoutMoving } from './simulation/earlier/without-moving.ts'

const IDS = Array.from({ length: 30 }, (_, id) => id)

/** Returns dead letters on every node, and resolves to how many are left. */
async function returnAll({ listening, timeline }: SimulatedCluster): Promise<number> {
  let total = 0
  for (const { broker } of listening) {
    const dead = broker.find(`${TOPIC}.${CHANNEL}.dead`)
    if (dead === undefined) continue
    const queue = new DeadLetterQueue(dead, async (steps) => doAll(steps))
    const { left, full = false } = await timeline.wait(
      queue.return(broker.find(TOPIC)!, CHANNEL, {}, 100),
    )
    assert.equal(full, left > 0)
    total += left
  }
  return total
}

for (const [origin, before] of [
  ['in partitions', { partitions: 4 }],
  ['outside the partitions', {}],
] as const) {
  test(`messages that expired ${origin} return as far as each partition has room`, async () => {
    const cluster = await justUpgradedWith({ ...before, ttl: '1s', when_expired: 'dead_letter' })
    const { timeline, listening } = cluster
    for (const id of IDS) assert.ok(await publishTo(cluster, listening[0]!, { id, key: id }))
    await timeline.pass(30_000)
    await partitionWithoutMoving(cluster, 4)
    const values = { ttl: null, max_depth: 2, when_full: 'drop_oldest' }
    await cluster.change({ kind: 'set', values })
    await timeline.pass(1_000)
    assert.equal(await returnAll(cluster), IDS.length - 4 * 2)
    const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
    for (let i = 0; i < 10; i++) {
      await returnAll(cluster)
      await timeline.pass(500)
    }
    assert.deepEqual(
      idsOf(deliveries).toSorted((a, b) => a - b),
      IDS,
    )
  })
}

for (const end of ['stop', 'kill'] as const) {
  test(`a ${end} of a partition's leader uses up no attempt`, async () => {
    const cluster = await clusterWith({ partitions: 1, max_attempts: 2 })
    const leader = leaderOf(cluster)!
    assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
    const deliveries = subscribe(cluster, ({ node, respond }) => {
      if (node !== leader) respond('REQ')
    })
    for (let second = 0; second < 60; second++) {
      await cluster.timeline.pass(1_000)
      // A timeout would count.
      if (deliveries.length === 1) deliveries[0]!.respond('TOUCH')
      if (second === 3) void leader[end]()
    }
    assert.deepEqual(idsOf(deliveries), [1, 1, 1])
  })
}
