import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import { CHANNEL, clusterWith, leaderOf, publishTo, subscribe } from './support.ts'

const ONE_PARTITION = { kind: 'set', values: { partitions: 1 } } as const

/** Creates them all at once, through one node. */
async function addTopics({ listening, timeline }: SimulatedCluster, count: number) {
  const names = Array.from({ length: count }, (_, i) => `t${i}` as TopicName)
  const { operations } = listening[0]!.coordinator
  await timeline.wait(Promise.all(names.map((name) => operations.change(name, ONE_PARTITION))))
  return names
}

test('a burst of new topics is spread over the nodes, in one shard for each', async () => {
  const cluster = await clusterWith({ partitions: 1 }, {}, false)
  await addTopics(cluster, 11)
  const led = cluster.listening.map(({ coordinator }) =>
    Array.from(coordinator.shards.led.values(), ({ servedParts }) => servedParts.length),
  )
  assert.deepEqual(led, [[4], [4], [4]])
  assert.equal(cluster.nats.shards.byName.size, 3)
})

test('leaders report only the topics with a backlog, and the others are known to have none', async () => {
  const cluster = await clusterWith({ partitions: 1 }, {}, false)
  const { timeline } = cluster
  const names = await addTopics(cluster, 5)
  const leader = leaderOf(cluster)!
  const other = cluster.listening.find((node) => node !== leader)!
  const { backlogs, catalog } = other.coordinator
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 1 }))
  await timeline.pass(2_000)
  const reported = new Set<string>()
  const publish = leader.link.publish.bind(leader.link)
  leader.link.publish = (subject, body) => {
    if (subject === 'backlog')
      for (const { topic } of JSON.parse(String(body)).backlogs) reported.add(topic)
    publish(subject, body)
  }
  await timeline.pass(2_000)
  assert.deepEqual([...reported], [TOPIC])
  assert.deepEqual(backlogs.get(TOPIC, 0)?.channels, [[CHANNEL, 1]])
  for (const name of names) {
    const known = backlogs.get(name, catalog.get(name)!.layout!.partitions[0]!.shard)!
    assert.equal(known.depth, 0)
    assert.ok(backlogs.ageOf(known) < 2_000)
  }
  assert.equal(backlogs.get('unknown', 0), undefined)
  subscribe(cluster, ({ respond }) => respond('FIN'))
  await timeline.pass(3_000)
  assert.deepEqual(backlogs.get(TOPIC, 0)?.channels, [])
})

test('a new node creates the topics in slices, between which it does other work', async () => {
  const cluster = await clusterWith({ partitions: 1 }, {}, false)
  const names = await addTopics(cluster, 5)
  const { broker, clock } = cluster.add()
  // Each topic takes 150 ms, as on a slow disk.
  const now = clock.now.bind(clock)
  clock.now = () => now() + 150 * broker.size
  const sizes: number[] = []
  const create = broker.internalTopic.bind(broker)
  broker.internalTopic = (name) => {
    clock.soon(() => sizes.push(broker.size))
    return create(name)
  }
  await cluster.timeline.pass(3_000)
  assert.deepEqual([...new Set(sizes)], [2, 4, names.length + 1])
})
