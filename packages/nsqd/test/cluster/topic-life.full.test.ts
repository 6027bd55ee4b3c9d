import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { backUp, restore } from '../cluster-backup/support.ts'
import { findingsOf } from '../support/status.ts'
import { send } from './operator.ts'
import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import { CHANNEL, clusterWith, publishTo } from './support.ts'

const recreated = ({ listening }: SimulatedCluster) =>
  findingsOf(listening).filter(({ code }) => code === 'TOPIC_RECREATED')

test('a topic that got its partition by itself can be protected', async () => {
  const cluster = await clusterWith({ protected: 'yes' })
  const node = cluster.listening[0]!
  const ask = (target: string) => cluster.timeline.wait(send(node, target))
  for (const target of [
    '/topic/delete?cluster=true',
    `/channel/delete?cluster=true&channel=${CHANNEL}`,
  ])
    assert.equal(await ask(target), '409 TOPIC_PROTECTED')
  await cluster.change({ kind: 'set', values: { protected: null } })
  assert.equal(await ask('/topic/delete?cluster=true'), 'OK')
})

test('a protected partitioned topic survives every change and a restore, and a node can still leave it', async () => {
  const cluster = await clusterWith({ partitions: 2, protected: 'yes' })
  const node = cluster.listening[0]!
  const { file } = await backUp(cluster)
  for (const change of [
    { kind: 'delete' },
    { kind: 'empty' },
    { kind: 'delete', channel: CHANNEL },
    { kind: 'empty', channel: CHANNEL },
    { kind: 'seek', channel: CHANNEL, place: { kind: 'end' }, keepsUnread: false },
  ] as const) {
    await assert.rejects(cluster.change(change), /is protected/)
  }
  await assert.rejects(restore(cluster, file, { replaces: true }), /is protected.*protected=no/)
  await cluster.change({
    kind: 'seek',
    channel: CHANNEL,
    place: { kind: 'end' },
    keepsUnread: true,
  })
  assert.equal(await cluster.timeline.wait(send(node, '/topic/delete?tombstone=true')), 'OK')
  assert.ok(node.coordinator.departure.isStandingDown)

  await cluster.change({ kind: 'set', values: { protected: 'no' } })
  await restore(cluster, file, { replaces: true })
  await assert.rejects(cluster.change({ kind: 'delete' }), /is protected/)
})

test('a node that may not create topics takes those of the catalog, and none that was deleted', async () => {
  const cluster = await clusterWith({})
  const node = cluster.listening[0]!
  Object.assign(node.broker, { autoCreatesTopics: false })
  node.broker.delete(TOPIC)
  assert.equal(
    node.broker.topicForClient(TOPIC as TopicName).settings.forTopic().dedupeBy,
    'json:/id',
  )
  await cluster.change({ kind: 'delete' })
  assert.throws(() => node.broker.topicForClient(TOPIC as TopicName), { reason: 'no_topic' })
})

for (const values of [2, 0].map((partitions) => ({ partitions, order_by: 'json:/key' }))) {
  test(`no producer finds a new topic before its settings apply: ${values.partitions} partitions`, async () => {
    const cluster = await clusterWith({})
    const { timeline, listening } = cluster
    for (const { broker } of listening) Object.assign(broker, { autoCreatesTopics: false })
    const target = '/topic/settings?topic=new&cluster=true&request_id=1'
    const topics = () => listening.flatMap(({ broker }) => broker.find('new') ?? [])
    const answers = Promise.all(listening.map((node) => send(node, target, { settings: values })))
    const isComplete = (): boolean => {
      for (const { settings } of topics()) assert.deepEqual(settings.view().own, values)
      return topics().length === listening.length
    }
    assert.ok(await timeline.until(isComplete, 10_000, 1))
    assert.deepEqual(await timeline.wait(answers), ['OK', 'OK', 'OK'])
  })
}

test('a partitioned topic that a producer brings back is reported, until a restore or a new creation', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const { timeline } = cluster
  const { file } = await backUp(cluster)
  const deleteTopic = async () => {
    await cluster.change({ kind: 'delete' })
    await timeline.pass(2_000)
  }
  await deleteTopic()
  assert.deepEqual(recreated(cluster), [])
  assert.ok(await publishTo(cluster, cluster.listening[1]!, { id: 1, key: 0 }))
  assert.match(recreated(cluster)[0]!.next, /tsq topic set invoices .*partitions=2/)
  await restore(cluster, file, { replaces: true })
  await timeline.pass(2_000)
  assert.deepEqual(recreated(cluster), [])

  await deleteTopic()
  await cluster.timeline.wait(send(cluster.listening[0]!, '/topic/create?cluster=true'))
  await timeline.pass(2_000)
  assert.ok(cluster.listening.every(({ broker }) => broker.find(TOPIC)))
  assert.deepEqual(recreated(cluster), [])
})

test('a topic that had nothing but its one partition is not reported when it comes back', async () => {
  const cluster = await clusterWith({ order_by: null, dedupe_by: null, dedupe_count: null })
  await cluster.change({ kind: 'delete' })
  assert.ok(cluster.listening.every(({ broker }) => broker.formerSettings.of(TOPIC) === undefined))
})
