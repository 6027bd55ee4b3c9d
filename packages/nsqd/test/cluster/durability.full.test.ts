// Topics that `--replicated-topics` does not select, and that are replicated for their level of durability.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import type { NsqdOptions } from '../../src/options/options.ts'
import { SimulatedApi } from '../support/simulated-api.ts'
import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import type { Flags, SimulatedNode } from './simulation/node.ts'
import { CHANNEL, type Delivery, homeOf, idsOf, publishTo, subscribe } from './support.ts'

const OTHERS: Flags = { replicatedTopics: 'other' }
const SETTINGS = `/topic/settings?topic=${TOPIC}`
const finish = ({ respond }: Delivery) => respond('FIN')
const range = (count: number) => Array.from({ length: count }, (_, i) => i + 1)
const sorted = (deliveries: Delivery[]) => idsOf(deliveries).toSorted((a, b) => a - b)
const levelOn = ({ broker }: SimulatedNode) => broker.find(TOPIC)?.own.level.kept

async function threeNodes(flags: Partial<NsqdOptions> = OTHERS) {
  const cluster = new SimulatedCluster(SEED)
  const { timeline } = cluster
  for (let i = 0; i < 3; i++) cluster.add(undefined, undefined, flags)
  await timeline.until(() => cluster.listening.length === 3, 10_000)
  await timeline.pass(5_000)
  const node = cluster.listening[0]!
  let lastId = 0
  return {
    cluster,
    timeline,
    node,
    put: async (target: string, body: object) => {
      const request = new SimulatedApi(node).request('PUT', target, JSON.stringify(body))
      const { status, text } = await timeline.wait(request)
      assert.equal(status, 200, text)
      return JSON.parse(text)
    },
    publish: async (count: number, to = node, padding = '') => {
      for (let i = 0; i < count; i++)
        assert.ok(await publishTo(cluster, to, { id: ++lastId, key: 0, padding }))
    },
  }
}

/** A local topic with a backlog on the first node. */
async function withBacklog(count: number, padding = '') {
  const staged = await threeNodes()
  staged.node.broker.topic(TOPIC as TopicName).channel(CHANNEL)
  await staged.publish(count, staged.node, padding)
  assert.equal(levelOn(staged.node), 'written')
  return staged
}

test('with the default level, a local topic syncs and a replicated one leaves that to NATS', async () => {
  const { cluster, node, put, publish } = await threeNodes({ ...OTHERS, ackAfter: 'fsync' })
  await publish(3)
  const { level } = node.broker.find(TOPIC)!.own
  assert.deepEqual([level.kept, level.ackAfter], ['synced', 'fsync'])
  await put(SETTINGS, { durability: 'replicated' })
  await put(SETTINGS, { durability: null })
  await publish(3)
  const home = homeOf(cluster)!.broker.find(TOPIC)!.parts.at(-1)!
  assert.deepEqual([level.kept, home.level.ackAfter], ['replicated', 'write'])
})

test('raising a topic replicates its backlog and its later messages, on every node', async () => {
  const { cluster, timeline, node, put, publish } = await withBacklog(20)
  await put(SETTINGS, { durability: 'replicated' })
  await publish(5)
  await timeline.pass(10_000)
  assert.deepEqual(cluster.listening.map(levelOn), ['replicated', 'replicated', 'replicated'])
  assert.equal(node.replication.unreplicatedBytes, 0)
  node.kill()
  await timeline.pass(40_000)
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(20_000)
  assert.deepEqual(sorted(deliveries), range(25))

  // The next leader has delivered the backlog, so the returning node must not.
  const returned = cluster.restart(node, OTHERS)
  await timeline.until(() => returned.isListening, 30_000)
  const again = subscribe({ listening: [returned] }, finish)
  await timeline.pass(5_000)
  assert.deepEqual([levelOn(returned), again], ['replicated', []])
  assert.deepEqual(cluster.history.violations, [])
})

for (const afterMs of [0, 3, 10, 40, 150]) {
  test(`a node that dies ${afterMs} ms into the copy of its backlog loses nothing`, async () => {
    const { cluster, timeline, node, publish } = await withBacklog(60, 'x'.repeat(2_000))
    node.broker.topic(TOPIC as TopicName).changeSettings({ durability: 'replicated' })
    await publish(1)
    await timeline.pass(afterMs)
    node.kill()
    await timeline.pass(40_000)
    const confirmed = subscribe(cluster, finish)
    await timeline.pass(20_000)
    assert.ok(idsOf(confirmed).includes(61), 'what was confirmed as replicated needs no disk')
    const returned = cluster.restart(node, OTHERS)
    await timeline.until(() => returned.isListening, 30_000)
    const kept = subscribe({ listening: [returned] }, finish)
    await timeline.pass(5_000)
    assert.deepEqual([...new Set(sorted([...confirmed, ...kept]))], range(61))
    assert.deepEqual(cluster.history.violations, [])
  })
}

test('a consumer keeps its connection and its messages while the topic is raised', async () => {
  const { timeline, node, put, publish } = await withBacklog(3)
  const deliveries = subscribe({ listening: [node] })
  await timeline.pass(100)
  await put(SETTINGS, { durability: 'replicated' })
  deliveries.forEach(finish)
  await publish(1)
  await timeline.pass(100)
  assert.deepEqual(idsOf(deliveries), range(4))
})

test('without a quorum, a raised topic confirms nothing, and catches up afterwards', async () => {
  const { cluster, timeline, node, publish } = await withBacklog(5)
  cluster.nats.noQuorumUntilMs = timeline.now + 40_000
  await timeline.pass(25_000)
  node.broker.topic(TOPIC as TopicName).changeSettings({ durability: 'replicated' })
  assert.equal(await publishTo(cluster, node, { id: 99, key: 0 }), false)
  await timeline.pass(40_000)
  await publish(1)
  node.kill()
  await timeline.pass(40_000)
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(10_000)
  assert.deepEqual(sorted(deliveries), range(6))
})

test('a lower level does not end the replication, not even at a restart', async () => {
  const { cluster, timeline, node, put } = await withBacklog(1)
  await put(SETTINGS, { durability: 'replicated' })
  const { warnings } = await put(`${SETTINGS}&cluster=true`, { durability: 'written' })
  assert.match(warnings.join(), /stays replicated/)
  await timeline.wait(node.stop())
  const returned = cluster.restart(node, OTHERS)
  await timeline.until(() => returned.isListening, 30_000)
  assert.equal(levelOn(returned), 'replicated')
})

for (const [cause, flags] of [
  ['its level', OTHERS],
  ['the flag', { replicatedTopics: '*' }],
] as const) {
  for (const end of ['stop', 'kill'] as const) {
    test(`a topic that ${cause} makes replicated at the start after a ${end} keeps its ids`, async () => {
      const { cluster, timeline, node } = await threeNodes()
      const topic = node.broker.topic(TOPIC as TopicName)
      topic.channel(CHANNEL)
      topic.changeSettings({ dedupe_by: 'id', track_ids: true, durability: 'synced' })
      const add = (to: SimulatedNode, query: string) =>
        timeline.wait(new SimulatedApi(to).request('POST', `/pub?topic=${TOPIC}&${query}`, '1'))
      await add(node, 'id=a&defer=600000')
      await add(node, 'id=b')
      subscribe({ listening: [node] }, finish)
      await timeline.pass(5_000)
      // As an earlier release would have left it.
      if (flags === OTHERS) topic.settings.change({ durability: null })
      topic.own.saver.saveSettings()
      await timeline.pass(2_000)
      if (end === 'stop') await timeline.wait(node.stop())
      else node.kill()
      const returned = cluster.restart(node, flags)
      await timeline.until(() => returned.isListening, 30_000)
      await timeline.pass(5_000)
      assert.equal(levelOn(returned), 'replicated')
      for (const id of ['a', 'b']) await add(returned, `id=${id}`)
      assert.equal(returned.broker.find(TOPIC)!.stats().duplicateCount, 2)
    })
  }
}

test('a declared queue is replicated and partitioned, unless it states a lower level', async () => {
  const target = `/channel/declare?topic=${TOPIC}&channel=c&queue=true`
  const usual = await (await threeNodes()).put(target, {})
  assert.deepEqual([usual.durability, usual.settings.partitions], ['replicated', 1])
  const local = await (await threeNodes()).put(target, { settings: { durability: 'synced' } })
  assert.deepEqual([local.durability, local.settings.partitions], ['synced', 0])
})

test('a queue whose connection has several nodes must be replicated', async () => {
  const { timeline, node, put } = await threeNodes()
  const target = `/channel/declare?topic=${TOPIC}&channel=c&queue=true&several_nodes=true`
  const body = '{"settings":{"durability":"synced"}}'
  const { status, text } = await timeline.wait(new SimulatedApi(node).request('PUT', target, body))
  assert.deepEqual([status, node.broker.find(TOPIC)], [409, undefined])
  assert.match(text, /SEVERAL_NODES.*name one node, or replicate/)
  assert.equal((await put(target, {})).durability, 'replicated')
})

test('the first event raises its topic', async () => {
  const { timeline, node } = await withBacklog(1)
  await timeline.wait(
    new SimulatedApi(node).request('POST', `/pub?topic=${TOPIC}&durable=true`, '1'),
  )
  assert.equal(levelOn(node), 'replicated')
})

test('a change that creates a topic gives it one partition, whatever it sets', async () => {
  const { put } = await threeNodes({})
  const changes = [
    ['/topic/settings?topic=ordered', { order_by: 'json:/key' }],
    ['/topic/settings?topic=declined', { order_by: 'json:/key', partitions: 0 }],
    ['/topic/settings?topic=plain', { max_attempts: 3 }],
    ['/topic/settings?topic=plain', { order_by: 'json:/key' }],
    [
      '/channel/declare?topic=events&channel=c&events=true',
      { settings: { order_by: 'json:/key' } },
    ],
  ] as const
  for (const [target, body] of changes) {
    const { settings, warnings = [] } = await put(target, body)
    assert.deepEqual([settings.partitions, warnings], [1, []], target)
  }
})
