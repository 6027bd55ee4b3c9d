// Restoring a deleted topic that clients have created again, on the simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import { settingsOf } from '@tsq/cluster'
import { BackupTool } from '@tsq/cluster/testing'
import type { ChannelName } from '@tsq/protocol'

import { layoutOf } from '../cluster/retired/support.ts'
import { QUEUE } from '../cluster/simulation/changes/world.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import type { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { Client } from '../cluster/simulation/results/client.ts'
import { CHANNEL, clusterWith, homeOf, publishTo, subscribe } from '../cluster/support.ts'
import { SimulatedApi } from '../support/simulated-api.ts'
import {
  assertDelivered,
  backUp,
  consume,
  emptyCluster,
  publish,
  range,
  restore,
  startNodes,
} from './support.ts'

const AUDIT = 'audit' as ChannelName
const DEAD = `${TOPIC}.${CHANNEL}.dead`

const entryOf = ({ listening }: SimulatedCluster) => listening[0]!.coordinator.catalog.get(TOPIC)!

/** Messages 100 to 109 are published to a home in shard 0, which the deleted topic has used too. */
async function recreate(cluster: SimulatedCluster): Promise<void> {
  await cluster.change({ kind: 'delete' })
  await cluster.timeline.pass(4_000)
  await publish(cluster, range(100, 110))
  assert.equal(layoutOf(cluster).partitions[0]!.shard, 0)
}

/** The backup has messages 0 to 9, in two channels. */
async function recreated(values: object) {
  const cluster = await clusterWith(values)
  await cluster.change({ kind: 'create', channel: AUDIT })
  await publish(cluster, range(0, 10))
  const settings = settingsOf(entryOf(cluster))
  const { file } = await backUp(cluster)
  await recreate(cluster)
  return { cluster, file, settings }
}

const ALL = [...range(0, 10), ...range(100, 115)]

for (const partitions of [1, 2]) {
  test(`a topic with ${partitions} partitions keeps the messages since its deletion, in order and once`, async () => {
    const { cluster, file, settings } = await recreated({ partitions, dedupe_for: '1m' })
    const { notes, problems } = await restore(cluster, file)
    assert.match(notes.join(), /^topic invoices was created again .* keeps its new messages$/)
    assert.deepEqual(problems, [])
    assert.deepEqual(settingsOf(entryOf(cluster)), settings)
    await publish(cluster, [9, ...range(109, 115)])
    homeOf(cluster)!.kill()
    await cluster.timeline.pass(10_000)
    for (const channel of [CHANNEL, AUDIT]) {
      const delivered = await consume(cluster, 5_000, TOPIC, channel)
      assertDelivered(delivered, ALL)
      assert.equal(new Set(delivered.messageIds).size, ALL.length)
    }
    const isRemoved = () => (layoutOf(cluster).retired ?? []).length === 0
    assert.ok(await cluster.timeline.until(isRemoved, 200_000, 1_000))
    assert.match((await restore(cluster, file)).notes.join(), /already restored/)
    assertDelivered(await consume(cluster), [])
    assert.deepEqual((await backUp(cluster)).report.problems, [])
    assert.deepEqual(cluster.history.violations, [])
  })
}

test('a channel that comes back gets the new messages, which another channel does not get again', async () => {
  const { cluster, file } = await recreated({ partitions: 1 })
  assertDelivered(await consume(cluster), range(100, 110))
  await restore(cluster, file)
  await publish(cluster, range(110, 115))
  assertDelivered(await consume(cluster, 4_000), [...range(0, 10), ...range(110, 115)])
  assertDelivered(await consume(cluster, 4_000, TOPIC, AUDIT), ALL)
})

test('an interrupted restore continues in the shards that it has chosen', async () => {
  const { cluster, file } = await recreated({ partitions: 2 })
  const { nats, timeline } = cluster
  const tool = new BackupTool(nats)
  const onProgress = ({ topic }: { topic: string }) => topic === 'shard 2' && tool.kill()
  void tool.restore(file, { onProgress })
  assert.ok(await timeline.until(() => tool.clock.isDead, 60_000))
  await timeline.pass(15_000)
  assert.equal(await publishTo(cluster, cluster.listening[0]!, { id: 110, key: 0 }), false)
  await restore(cluster, file)
  await publish(cluster, range(110, 115))
  assertDelivered(await consume(cluster, 4_000), ALL)
})

test('a second backup of the deleted topic is refused, since it would repeat messages', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  await publish(cluster, range(0, 10))
  const files = [(await backUp(cluster)).file, (await backUp(cluster)).file]
  await recreate(cluster)
  await restore(cluster, files[0]!)
  await assert.rejects(restore(cluster, files[1]!), /already has invoices: .*To lose none/)
})

for (const isDeleted of [false, true]) {
  test(`dead letters that were ${isDeleted ? 'deleted' : 'left'} are there once`, async () => {
    const cluster = await clusterWith({ partitions: 1, max_attempts: 1 })
    subscribe(cluster, ({ respond }) => respond('REQ'))
    await publish(cluster, [1, 2])
    await cluster.timeline.pass(3_000)
    const { file } = await backUp(cluster)
    if (isDeleted) await cluster.change({ kind: 'delete' }, DEAD)
    await recreate(cluster)
    if (isDeleted) {
      await cluster.change({ kind: 'set', values: { max_attempts: 1 } })
      subscribe(cluster, ({ respond }) => respond('REQ'))
      await cluster.timeline.pass(3_000)
    }
    await restore(cluster, file, { topics: [TOPIC] })
    await restore(cluster, file, { topics: [TOPIC] })
    const { ids } = await consume(cluster, 10_000, DEAD, 'kept')
    assert.deepEqual(
      ids.toSorted((a, b) => a - b),
      [1, 2, ...(isDeleted ? range(100, 110) : [])],
    )
  })
}

test('the restore is refused without a free shard, and while a node of 0.9.0 runs', async () => {
  const { cluster, file } = await recreated({ partitions: 12 })
  await assert.rejects(restore(cluster, file), /too many partitions.*Nothing was changed/)
  cluster.add(undefined, undefined, { isReleased: true })
  await cluster.timeline.pass(5_000)
  await assert.rejects(restore(cluster, file), /runs tsq 0\.9\.0.*Nothing was changed/)
})

test('the restore is refused if both queues have schedules', async () => {
  const cluster = emptyCluster()
  cluster.hasSchedules = true
  await startNodes(cluster)
  const api = new SimulatedApi(cluster.listening[0]!)
  const client = new Client(cluster.timeline, async (line, body) => {
    const [method, target] = line.split(' ') as [string, string]
    const { status, text } = await api.request(method, target, body && JSON.stringify(body))
    return { status, body: text.startsWith('{') ? JSON.parse(text) : {} }
  })
  const schedule = async () => {
    const declaration = { settings: {}, defaults: SERVER_DEFAULTS }
    await client.must(`PUT /channel/declare?${QUEUE}&queue=true`, declaration)
    await client.call({ op: 'schedule', id: 's', definition: { every: '24h', body: 'x' } })
    await cluster.timeline.pass(1_000)
  }
  await schedule()
  const { file } = await backUp(cluster)
  await cluster.change({ kind: 'delete' }, 'q')
  await schedule()
  await assert.rejects(restore(cluster, file), /both have had schedules.*Nothing was changed/)
})
