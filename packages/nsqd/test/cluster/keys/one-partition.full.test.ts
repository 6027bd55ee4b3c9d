// A topic with one partition changes its keys as a topic on one node does.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import {
  beginPublish,
  CHANNEL,
  clusterWith,
  idsOf,
  leaderOf,
  publishTo,
  subscribe,
} from '../support.ts'

const OTHER = 'other' as ChannelName

const set = (cluster: SimulatedCluster, values: object, channel?: ChannelName): Promise<void> =>
  cluster.change({ kind: 'set', channel, values: { ...values } })

/** Publishes the ids through all nodes in turn. */
async function publish(cluster: SimulatedCluster, ids: number[], keyOf = (id: number) => id % 2) {
  for (const id of ids) {
    const node = cluster.listening[id % cluster.listening.length]!
    assert.ok(await publishTo(cluster, node, { id, key: keyOf(id) }))
  }
}

/** The ids that a channel delivers while none is finished. */
async function firstOf(cluster: SimulatedCluster, channel = CHANNEL): Promise<number[]> {
  const deliveries = subscribe(cluster, undefined, channel)
  await cluster.timeline.pass(3_000)
  return idsOf(deliveries).toSorted((a, b) => a - b)
}

async function failOver(cluster: SimulatedCluster): Promise<void> {
  leaderOf(cluster)!.kill()
  await cluster.timeline.pass(20_000)
}

test('a corrected order_by orders the backlog, and refuses no publish meanwhile', async () => {
  const cluster = await clusterWith({ partitions: 1, order_by: 'json:/kye' }, {}, false)
  await publish(cluster, [1, 2, 3, 4])
  const change = cluster.listening[0]!.coordinator.operations.change(TOPIC as TopicName, {
    kind: 'set',
    values: { order_by: 'json:/key' },
  })
  const responses: string[][] = []
  for (let id = 10; id < 40; id++) {
    responses.push(beginPublish(cluster.listening[id % 3]!, id))
    await cluster.timeline.pass(2)
  }
  await cluster.timeline.wait(change)
  assert.deepEqual(await firstOf(cluster), [1, 2])
  assert.deepEqual(responses.flat(), Array(30).fill('OK'))
})

for (const replicateStandby of [false, true]) {
  test(`another dedupe_by knows the earlier messages, also after a failover ${replicateStandby ? 'to' : 'without'} a standby`, async () => {
    const cluster = await clusterWith(
      { partitions: 1, order_by: 'off' },
      { replicateStandby },
      false,
    )
    await publish(cluster, [1, 2])
    await cluster.timeline.pass(10_000)
    await set(cluster, { dedupe_by: 'json:/key', dedupe_count: 2_000 })
    await publish(cluster, [3, 4])
    await failOver(cluster)
    await publish(cluster, [5, 6])
    await publish(cluster, [1], () => 7)
    assert.deepEqual(await firstOf(cluster), [1, 1, 2])
  })
}

test('each channel has its own order, also after a failover', async () => {
  const cluster = await clusterWith({ partitions: 1, order_by: 'json:/id' }, {}, false)
  await set(cluster, { order_by: 'json:/key' }, OTHER)
  await publish(cluster, [1, 2, 3, 4])
  await failOver(cluster)
  assert.deepEqual(await firstOf(cluster), [1, 2, 3, 4])
  assert.deepEqual(await firstOf(cluster, OTHER), [1, 2])
})

for (const keys of [{ order_by: 'off' }, { order_by: 'json:/id' }]) {
  test(`back at one partition, ${JSON.stringify(keys)} still finds the ids of the retired ones`, async () => {
    const cluster = await clusterWith({ partitions: 3 }, {}, false)
    const ids = [1, 2, 3, 4, 5, 6, 7, 8, 9]
    const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
    await publish(cluster, ids, (id) => 100 + id)
    await assert.rejects(set(cluster, keys), /is fixed at json:\/key .* set partitions=1 first/)
    await set(cluster, { partitions: 1, ...keys })
    await cluster.timeline.pass(2_000)
    await publish(cluster, ids, (id) => 100 + id)
    await set(cluster, { partitions: 2 })
    await cluster.timeline.pass(2_000)
    await publish(cluster, [...ids, 10], (id) => 100 + id)
    await cluster.timeline.pass(3_000)
    assert.deepEqual(
      idsOf(deliveries).toSorted((a, b) => a - b),
      [...ids, 10],
    )
  })
}

test('a backlog that a mistyped key has spread over partitions gets the corrected order', async () => {
  const cluster = await clusterWith({ partitions: 3, order_by: 'json:/kye' }, {}, false)
  await publish(cluster, [1, 2, 3, 4, 5, 6, 7, 8])
  await set(cluster, { partitions: 1, order_by: 'json:/key' })
  await publish(cluster, [9, 10])
  const keys = (await firstOf(cluster)).map((id) => (id > 8 ? 'new' : id % 2))
  assert.deepEqual(new Set(keys), new Set([0, 1]))
  assert.equal(keys.length, 2)
})

test("an ephemeral channel's own order and filter hold on a node that does not lead", async () => {
  const cluster = await clusterWith({ partitions: 1, order_by: 'off' }, {}, false)
  const other = cluster.listening.find((node) => node !== leaderOf(cluster))!
  const name = 'cache#ephemeral' as ChannelName
  const topic = other.broker.find(TOPIC)!
  topic.channel(name)
  topic.changeSettings({ order_by: 'json:/key', filter: 'json:/id in 2,3,4,5' }, name)
  const deliveries = subscribe({ listening: [other] }, undefined, name)
  await cluster.timeline.pass(100)
  await publish(cluster, [1, 2, 3, 4, 5, 6])
  await cluster.timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [2, 3])
})

test('more partitions wait for the backlog of an ordered channel, but not for an order that they bring', async () => {
  const cluster = await clusterWith({ partitions: 1, order_by: 'off' }, {}, false)
  await set(cluster, { order_by: 'json:/key' }, OTHER)
  await publish(cluster, [1, 2])
  await assert.rejects(set(cluster, { partitions: 3 }), /channel other has 2 unfinished messages/)
  await assert.rejects(
    set(cluster, { partitions: 3, order_by: 'json:/id' }),
    /channel other has order_by=json:\/key/,
  )
  await cluster.change({ kind: 'delete', channel: OTHER })
  await set(cluster, { partitions: 3, order_by: 'json:/key' })
  const { layout, settings } = cluster.listening[0]!.coordinator.catalog.get(TOPIC)!
  assert.deepEqual([layout!.partitions.length, settings['order_by']!.value], [3, 'json:/key'])
  assert.equal(layout!.joinsNumbers, true)
})

test('one partition follows the configuration file, and several take its values into the catalog', async () => {
  const topics = [{ match: '*', max_attempts: 3 }]
  const cluster = await clusterWith({ partitions: 1 }, { topics }, false)
  const attempts = (): number[] =>
    cluster.listening.map(({ broker }) => broker.settingsOf(TOPIC).forChannel(CHANNEL).maxAttempts)
  const stopped = cluster.listening[2]!
  await cluster.timeline.wait(stopped.stop(), 60_000)
  cluster.restart(stopped, { topics: [{ match: '*', max_attempts: 4 }] })
  await cluster.timeline.pass(10_000)
  assert.deepEqual(attempts(), [3, 3, 4])
  await set(cluster, { partitions: 2 })
  await cluster.timeline.pass(2_000)
  assert.deepEqual(attempts(), [3, 3, 3])
})

test('turning one partition off changes nothing', async () => {
  const cluster = await clusterWith({ partitions: 1 }, {}, false)
  for (const partitions of [0, null]) await set(cluster, { partitions })
  assert.equal(leaderOf(cluster)!.broker.settingsOf(TOPIC).forTopic().partitions, 1)
})

test('the keys stay fixed while a node of the previous release runs', async () => {
  const cluster = await clusterWith({ partitions: 1 }, {}, false)
  const old = cluster.listening[2]!
  const announce = old.link.publish.bind(old.link)
  old.link.publish = (subject, body) => {
    const text = Buffer.from(body).toString().replace(',"homes"', '')
    announce(subject, subject === 'status' ? Buffer.from(text) : body)
  }
  await cluster.timeline.pass(4_000)
  const refusal = new RegExp(`until these nodes are upgraded: ${old.name}`)
  await assert.rejects(set(cluster, { dedupe_by: 'id' }), refusal)
  await assert.rejects(set(cluster, { order_by: 'key' }, CHANNEL), refusal)
  old.link.publish = announce
  await cluster.timeline.pass(4_000)
  await set(cluster, { dedupe_by: 'id' })
})
