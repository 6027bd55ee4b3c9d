// What a restore does besides the partitions of a topic, on the simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeRestored, RESTORED_FILE } from '@tsq/broker'
import { settingsOf } from '@tsq/cluster'
import { BackupTool } from '@tsq/cluster/testing'
import { type ChannelName, type TopicName } from '@tsq/protocol'

import { TOPIC } from '../cluster/simulation/clients.ts'
import type { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { CHANNEL, clusterWith, idsOf, leaderOf, publishTo, subscribe } from '../cluster/support.ts'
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

const OTHER = 'other' as TopicName
const DEAD = `${TOPIC}.${CHANNEL}.dead`
const deadIn = async (one: SimulatedCluster) => (await consume(one, 10_000, DEAD, 'kept')).ids

/** `TOPIC` has messages 0 to 9, and shares shard 0 with `OTHER`, which is deleted after the backup. */
async function sharedShard() {
  const cluster = await clusterWith({ partitions: 1 })
  await cluster.change({ kind: 'set', values: { partitions: 12 } }, OTHER)
  await publish(cluster, range(0, 10))
  const { file } = await backUp(cluster)
  await cluster.change({ kind: 'delete' }, OTHER)
  return { cluster, file }
}

test('restoring one topic repeats and fails nothing of another in its shard', async () => {
  const { cluster, file } = await sharedShard()
  const { nats, timeline } = cluster
  const deliveries = subscribe(cluster, ({ respond }) => timeline.after(300, () => respond('FIN')))
  const state = { isDone: false }
  const restoring = new BackupTool(nats).restore(file, { topics: [OTHER] })
  void restoring.finally(() => (state.isDone = true))
  let next = 10
  for (; !state.isDone; next++) await publish(cluster, [next])
  assert.deepEqual((await restoring).partitionedTopics, [OTHER])
  await timeline.pass(5_000)
  assertDelivered({ ids: idsOf(deliveries) }, range(0, next))
})

test('a leader that does not release its shard is fenced, and its lease is waited out', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { nats, timeline } = cluster
  const { file } = await backUp(cluster)
  const tool = new BackupTool(nats)
  const leader = leaderOf(cluster)!
  tool.link.request = () => Promise.reject(new Error('lost'))
  const times: number[] = []
  const { shards } = tool.context.transport
  const stream = shards.stream.bind(shards)
  shards.stream = (name) => ({
    ...stream(name),
    append: (record, last) => {
      times.push(timeline.now)
      return stream(name).append(record, last)
    },
  })
  await timeline.wait(tool.restore(file, { replaces: true }))
  assert.ok(leader.hasFailed)
  assert.ok(times.at(-1)! - times[0]! >= 4_000)
})

test('dead letters come with their topic, and newer ones are kept', async () => {
  const cluster = await clusterWith({ partitions: 1, max_attempts: 1 })
  const reject = async (ids: number[]) => {
    await publish(cluster, ids)
    await cluster.timeline.pass(3_000)
  }
  subscribe(cluster, ({ respond }) => respond('REQ'))
  await reject([1, 2])
  const { file } = await backUp(cluster)
  await reject([3])
  await cluster.change({ kind: 'delete' })
  const { notes } = await restore(cluster, file, { topics: [TOPIC] })
  assert.match(notes.join(), /kept the cluster's newer state of topic .*\.dead/)
  assert.deepEqual(await deadIn(cluster), [1, 2, 3])

  const target = emptyCluster()
  await restore(target, file, { topics: [TOPIC] })
  await startNodes(target)
  assert.deepEqual(await deadIn(target), [1, 2])
})

async function startReleased(cluster: SimulatedCluster): Promise<void> {
  for (let i = 0; i < 3; i++) cluster.add(undefined, undefined, { isReleased: true })
  await cluster.timeline.pass(5_000)
}

test("on nodes of 0.9.0, an unpartitioned topic gets its settings and channels, and none of the backup's deletions", async () => {
  const cluster = emptyCluster(2)
  await startReleased(cluster)
  await cluster.change({ kind: 'delete' })
  await cluster.change({ kind: 'set', values: { max_attempts: 5, ttl: '1h' } })
  await cluster.change({ kind: 'create', channel: 'audit' as ChannelName })
  const { file } = await backUp(cluster)

  const target = emptyCluster()
  await startReleased(target)
  await target.change({ kind: 'set', values: { max_attempts: 9 } })
  await publish(target, range(0, 4))
  assert.deepEqual((await restore(target, file)).otherTopics, [TOPIC])
  const entry = target.listening[0]!.coordinator.catalog.get(TOPIC)!
  assert.deepEqual(settingsOf(entry), { max_attempts: 9, ttl: '1h' })
  assertDelivered(await consume(target, 1_000, TOPIC, 'audit'), range(0, 4))

  // A later mistake is undone by the same backup.
  await target.change({ kind: 'delete', channel: 'audit' as ChannelName })
  await restore(target, file, { replaces: true })
  await publish(target, [4])
  const { catalog } = target.listening[0]!.coordinator
  assert.deepEqual(settingsOf(catalog.get(TOPIC)!), { max_attempts: 5, ttl: '1h' })
  assert.ok(
    target.listening.every(({ broker }) =>
      broker.find(TOPIC)!.channels.has('audit' as ChannelName),
    ),
  )
})

test("a topic that has got its home since a backup of 0.9.0 gets that backup's settings, channels and pauses", async () => {
  const cluster = emptyCluster(2)
  await startReleased(cluster)
  const audit = 'audit' as ChannelName
  await cluster.change({ kind: 'set', values: { max_attempts: 5, ttl: '1h' } })
  await cluster.change({ kind: 'pause', channel: audit, paused: true })
  await cluster.change({ kind: 'pause', paused: true })
  const { file } = await backUp(cluster)

  const target = emptyCluster()
  await startNodes(target)
  await target.change({ kind: 'set', values: { max_attempts: 9 } })
  await publish(target, range(0, 4))
  const { otherTopics, notes, problems } = await restore(target, file)
  assert.deepEqual([otherTopics, notes, problems], [[TOPIC], [], []])
  const entry = target.listening[0]!.coordinator.catalog.get(TOPIC)!
  assert.deepEqual(settingsOf(entry), { partitions: 1, max_attempts: 9, ttl: '1h' })
  assert.deepEqual([entry.paused?.value, entry.channels[0]!.paused?.value], [true, true])
  await target.change({ kind: 'pause', paused: false })
  await target.change({ kind: 'pause', channel: audit, paused: false })
  assertDelivered(await consume(target, 2_000, TOPIC, audit), range(0, 4))
})

for (const first of ['cluster', 'node']) {
  test(`0.9.0's backups of a cluster and a node lose nothing unreported if the ${first} is restored first`, async () => {
    const cluster = emptyCluster(2)
    cluster.hasSchedules = true
    await startReleased(cluster)
    const original = cluster.listening[0]!
    await cluster.change({ kind: 'create', channel: CHANNEL })
    for (const id of range(0, 4)) assert.ok(await publishTo(cluster, original, { id, key: id }))
    await cluster.timeline.pass(2_000)
    const files = original.files.afterKill()
    files.remove('/data/topics/.home')
    files.replace(`/data/${RESTORED_FILE}`, encodeRestored(new Map([[TOPIC, null]])), true)
    await cluster.change({ kind: 'set', values: { max_attempts: 5 } })
    await cluster.change({ kind: 'create', channel: 'audit' as ChannelName })
    // One scheduled message is pending, which only the cluster's backup has.
    for (const every of ['20s', '24h']) {
      const definition = { topic: TOPIC, every, body: '{"id":9}' }
      await cluster.timeline.wait(original.schedules!.schedules.set({ name: 'tick' }, definition))
      await cluster.timeline.pass(20_000)
    }
    const { file } = await backUp(cluster)

    const target = emptyCluster()
    target.hasSchedules = true
    await startNodes(target)
    const problems: string[] = []
    const steps = [
      async () => void problems.push(...(await restore(target, file)).problems),
      async () => void target.add(7, files),
    ]
    for (const step of first === 'cluster' ? steps : steps.toReversed()) {
      await step()
      await target.timeline.pass(15_000)
    }
    const entry = target.listening[0]!.coordinator.catalog.get(TOPIC)!
    assert.deepEqual(settingsOf(entry), { partitions: 1, max_attempts: 5 })
    assert.deepEqual(entry.channels.map(({ name }) => name).toSorted(), ['audit', CHANNEL])
    assert.equal((await backUp(target)).report.schedules, 1)
    assertDelivered(await consume(target), [...range(0, 4), ...(first === 'cluster' ? [9] : [])])
    assert.match(problems.join(), first === 'cluster' ? /^$/ : /messages .* were not restored/)
  })
}

test('a schedule is restored with its progress and its pending messages', async () => {
  const cluster = emptyCluster(2)
  cluster.hasSchedules = true
  await startNodes(cluster)
  const definition = {
    topic: TOPIC as TopicName,
    body: '{"id":7}',
    everyMs: 20_000,
    missed: 'skip',
  } as const
  await cluster.timeline.pass(1_000)
  await cluster.timeline.wait(
    cluster.listening[0]!.schedules!.schedules.named.define({ name: 'tick' }, definition, false),
  )
  await cluster.timeline.pass(45_000)
  const { file, report } = await backUp(cluster)
  assert.equal(report.schedules, 1)

  const target = emptyCluster()
  target.hasSchedules = true
  await restore(target, file)
  await startNodes(target)
  // This cluster's clock starts over, so the runs at 20 s and 40 s would be due again.
  assert.deepEqual((await consume(target, 45_000)).ids, [7, 7])
  assert.deepEqual((await consume(target, 15_000)).ids, [7])
})

test('a topic that has been partitioned since the backup gets its schedules, and is not counted', async () => {
  const [cluster, target] = [emptyCluster(2), emptyCluster()]
  cluster.hasSchedules = target.hasSchedules = true
  await startReleased(cluster)
  await startNodes(target)
  await target.timeline.pass(1_000)
  const definition = { topic: TOPIC, every: '10s', body: '{"id":7}' }
  const { schedules } = cluster.listening[0]!.schedules!
  await cluster.timeline.wait(schedules.set({ name: 'tick' }, definition))
  await cluster.change({ kind: 'set', values: { max_attempts: 5 } })
  const { file } = await backUp(cluster)
  await target.change({ kind: 'set', values: { partitions: 2 } })
  const { otherTopics, notes } = await restore(target, file)
  assert.deepEqual(otherTopics, [])
  assert.match(notes.join(), /the settings and channels of topic invoices were not restored/)
  assert.ok((await consume(target, 25_000)).ids.includes(7))
})

test('a restore delivers the messages that were dead-lettered after the backup', async () => {
  const cluster = await clusterWith({ partitions: 1, max_attempts: 1 })
  await publish(cluster, range(0, 3))
  const { file } = await backUp(cluster)
  subscribe(cluster, ({ respond }) => respond('REQ'))
  assert.deepEqual(await deadIn(cluster), range(0, 3))
  await cluster.change({ kind: 'delete' })
  await restore(cluster, file, { topics: [TOPIC] })
  assertDelivered(await consume(cluster, 8_000), range(0, 3))
})
