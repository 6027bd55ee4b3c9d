// When a retired partition is drained and removed, and what must still work afterwards.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { backUp, consume, emptyCluster, restore, startNodes } from '../../cluster-backup/support.ts'
import { send } from '../operator.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { CHANNEL, clusterWith, idsOf, leaderOf, subscribe } from '../support.ts'
import { addOldNode, keysOf, layoutOf, loseRetired, publish, resize } from './support.ts'

const [KEY] = keysOf(1, 2) as [number]
/** Long enough for both steps. */
const REMOVAL_MS = 75_000

const start = (values: object = {}) =>
  clusterWith({ partitions: 2, dedupe_for: '2s', track_ids: 'yes', ...values }, {}, false)

/** For each retired partition, its shard and whether it is drained. */
const retiredOf = (cluster: SimulatedCluster): string[] =>
  (layoutOf(cluster).retired ?? []).map((one) => `${one.shard}${one.isDrained ? ' drained' : ''}`)

const logsIn = (cluster: SimulatedCluster, shard: number): string[] =>
  leaderOf(cluster, shard)!
    .coordinator.shards.led.get(shard)!
    .servedParts.map(({ name }) => name)

/** A topic whose retired partition has only a dead letter. */
async function withDeadLetter(): Promise<SimulatedCluster> {
  const cluster = await start({ max_attempts: 1 })
  subscribe(cluster, ({ respond }) => respond('REQ'))
  await publish(cluster, [{ id: 1, key: KEY }])
  await cluster.timeline.pass(2_000)
  for (const one of cluster.listening.flatMap(({ connections }) => [...connections])) one.destroy()
  await resize(cluster, 1)
  await cluster.timeline.pass(REMOVAL_MS)
  assert.deepEqual(retiredOf(cluster), ['1 drained'])
  return cluster
}

test('an empty partition goes once no old node runs, and a later one issues other ids', async (t) => {
  const cluster = await start()
  await publish(cluster, [{ id: 1, key: KEY }])
  await resize(cluster, 1)
  const before = await consume(cluster)
  const upgrade = addOldNode(t, cluster)
  await cluster.timeline.pass(40_000)
  assert.deepEqual(retiredOf(cluster), ['1'])
  upgrade()
  await cluster.timeline.pass(REMOVAL_MS)
  assert.deepEqual([retiredOf(cluster), logsIn(cluster, 1)], [[], []])
  await resize(cluster, 2)
  await publish(cluster, [{ id: 2, key: KEY }])
  const after = await consume(cluster)
  assert.deepEqual([...before.ids, ...after.ids], [1, 2])
  assert.notEqual(after.messageIds[0]!.slice(0, 6), before.messageIds[0]!.slice(0, 6))
  assert.deepEqual(cluster.history.violations, [])
})

test('a remembered id keeps its partition, and the partitions before it keep their numbers', async () => {
  const cluster = await start({ partitions: 3, dedupe_for: '1h' })
  const job = { id: 1, key: keysOf(2, 3)[0]! }
  await publish(cluster, [job])
  await resize(cluster, 1)
  assert.deepEqual((await consume(cluster)).ids, [1])
  await cluster.timeline.pass(REMOVAL_MS)
  assert.deepEqual(retiredOf(cluster), ['1 drained', '2'])
  await publish(cluster, [job])
  assert.deepEqual((await consume(cluster)).ids, [])
})

test('a delayed job keeps its partition', async () => {
  const cluster = await start({ dedupe_by: 'off', track_ids: 'no' })
  await publish(cluster, [{ id: 1, key: KEY }], REMOVAL_MS + 5_000)
  await resize(cluster, 1)
  await cluster.timeline.pass(REMOVAL_MS)
  assert.deepEqual(retiredOf(cluster), ['1'])
  assert.deepEqual((await consume(cluster, 10_000)).ids, [1])
})

test('a partition with only a dead letter stays, and publishes do not need its leader', async (t) => {
  const cluster = await withDeadLetter()
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await publish(cluster, [{ id: 2, key: KEY }])
  await cluster.timeline.pass(1_000)
  loseRetired(t, cluster)
  await publish(cluster, [{ id: 3, key: KEY }])
  await cluster.timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [2, 3])
})

test('a drained partition is asked for ids again once its dead letter has returned', async () => {
  const cluster = await withDeadLetter()
  const returned = send(leaderOf(cluster, 1)!, `/dead/return?channel=${CHANNEL}`)
  assert.equal(await cluster.timeline.wait(returned), 'OK')
  await cluster.timeline.pass(2_000)
  await publish(cluster, [{ id: 1, key: KEY }])
  assert.deepEqual((await consume(cluster)).ids, [1])
  await cluster.timeline.pass(REMOVAL_MS)
  assert.deepEqual([retiredOf(cluster), logsIn(cluster, 1)], [[], []])
})

test('the next leader deletes a log that has just left the layout, and reports no loss', async () => {
  const cluster = await start()
  await resize(cluster, 1)
  const node = leaderOf(cluster, 1)!
  node.coordinator.shards.led.get(1)!.removeLogs = () => node.kill()
  assert.ok(await cluster.timeline.until(() => node.hasFailed, REMOVAL_MS, 1_000))
  await cluster.timeline.pass(15_000)
  assert.deepEqual([retiredOf(cluster), logsIn(cluster, 1)], [[], [TOPIC]])
  await cluster.timeline.pass(REMOVAL_MS + 15_000)
  assert.deepEqual([logsIn(cluster, 1), cluster.history.violations], [[], []])
})

/** A topic whose job is in a log that the layout does not list, as in a backup that a removal has overtaken. */
async function withUnlistedLog(): Promise<SimulatedCluster> {
  const cluster = await start()
  await publish(cluster, [{ id: 1, key: KEY }])
  await resize(cluster, 1)
  const unlisted = cluster.listening[0]!.coordinator.catalog.update(TOPIC as never, (entry) => {
    entry.version += 1
    entry.layout = { ...entry.layout!, retired: undefined, formerCounts: undefined }
    return true
  })
  await cluster.timeline.wait(unlisted)
  return cluster
}

test('a log with a message returns to the layout, and is not deleted', async () => {
  const cluster = await withUnlistedLog()
  await cluster.timeline.pass(35_000)
  assert.deepEqual(retiredOf(cluster), ['1'])
  assert.deepEqual((await consume(cluster)).ids, [1])
})

test('a restore lists every log of the backup', async () => {
  const { file } = await backUp(await withUnlistedLog())
  const cluster = emptyCluster()
  assert.deepEqual((await restore(cluster, file)).problems, [])
  await startNodes(cluster)
  assert.deepEqual(retiredOf(cluster), ['1'])
  assert.deepEqual((await consume(cluster, 15_000)).ids, [1])
})
