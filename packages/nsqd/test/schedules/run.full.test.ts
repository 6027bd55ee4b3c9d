// A run that is interrupted between its steps, or that two nodes attempt at once.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Catalog, changed, SCHEDULES } from '@tsq/cluster/catalog'
import { MemoryCatalog } from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { parseDefinition } from '../../src/schedules/definition.ts'
import { localLogs } from '../../src/schedules/logs.ts'
import { step } from '../../src/schedules/run.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'
import { leaderOf, untilStored } from '../cluster/support.ts'
import { collect, schedulesOf, startWithSchedules } from './simulation/scenario.ts'

const NAME = 'job' as TopicName
/** Too long for one record, so that the mark is stored before the message is. */
const BODY = `{"key":{{due_ms}},"padding":"${'x'.repeat(6_000)}","end":"after {{due_ms}}"}`
const GIVEN = { topic: 'ticks', body: BODY, every: '1s', missed: 'all' }

for (const stored of ['claim', 'mark', 'message']) {
  test(`a run is published once if its owner dies when the ${stored} is stored`, async () => {
    const cluster = await startWithSchedules(SEED)
    const { timeline, nats } = cluster
    const ids = collect(cluster, 'ticks')
    await timeline.wait(schedulesOf(cluster.nodes[0]!).set({ name: NAME }, GIVEN))
    assert.ok(await timeline.until(() => ids.size > 0, 15_000))
    const claim = () => JSON.parse(nats.schedules.values.get(NAME)!.value.toString()).run
    assert.ok(await timeline.until(() => claim() === undefined, 5_000, 1))
    assert.ok(await timeline.until(() => claim() !== undefined, 2_000, 0.5))
    const { id, dueMs } = claim()
    if (stored === 'mark') await untilStored(cluster, id)
    if (stored === 'message') await untilStored(cluster, `after ${dueMs}`)
    leaderOf(cluster)!.kill()
    await timeline.pass(12_000)
    assert.deepEqual([ids.get(dueMs)?.size, ids.get(dueMs + 1_000)?.size], [1, 1])
  })
}

/** A node that believes it leads the shard in this term. Its own log stands in for its copy of the shard. */
function ownerOn({ broker }: SimulatedNode, term: number, stored: MemoryCatalog) {
  const { clock, random, logger } = broker
  const faults = { writesLeft: Infinity }
  const store = {
    firstFrom: async (revision: number) => stored.firstFrom(revision),
    async put(key: string, value: Buffer, revision: number) {
      if (faults.writesLeft-- <= 0) throw new Error('no response')
      return stored.put(key, value, revision)
    },
  }
  const catalog = new Catalog(store, clock, logger, SCHEDULES)
  const local = localLogs(broker, () => '')
  const logs = { ...local, access: () => ({ ...local.access(0)!, key: 'stream', term }) }
  return {
    catalog,
    faults,
    step: () => step({ catalog, logs, clock, random, logger }, NAME),
    published: () => broker.find('ticks')?.stats().messageCount ?? 0,
  }
}

for (const hasSeenClaim of [true, false]) {
  test(`a deposed leader leaves its successor's run alone (has seen the claim: ${hasSeenClaim})`, async () => {
    const { timeline, nodes } = await SimulatedCluster.justUpgraded(SEED, 2)
    const stored = new MemoryCatalog()
    const deposed = ownerOn(nodes[0]!, 1, stored)
    const successor = ownerOn(nodes[1]!, 2, stored)
    const nowMs = nodes[0]!.clock.wallMs()
    const definition = parseDefinition({ topic: 'ticks', body: '{}', every: '1h' }, 100, nowMs)
    await deposed.catalog.update(NAME, (entry) =>
      changed(Object.assign(entry, { definition, afterMs: nowMs, activeMs: nowMs }), nowMs),
    )
    await successor.catalog.refresh()
    for (const { clock } of nodes) clock.shiftWall(3_600_000)
    await timeline.until(
      () => nodes.every(({ broker }) => broker.clock.wallMs() >= nowMs + 3_600_000),
      20_000,
    )
    // It claims and publishes, and cannot settle yet.
    successor.faults.writesLeft = 1
    await assert.rejects(timeline.wait(successor.step()), /no response/)

    if (hasSeenClaim) await deposed.catalog.refresh()
    await timeline.wait(deposed.step())
    successor.faults.writesLeft = Infinity
    await timeline.wait(successor.step())
    await timeline.wait(successor.step())
    assert.deepEqual([deposed.published(), successor.published()], [0, 1])
    assert.equal(successor.catalog.get(NAME)!.runCount, 1)
  })
}
