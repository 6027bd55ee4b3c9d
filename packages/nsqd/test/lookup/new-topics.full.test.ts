// New topics whose channels are not known at once.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Topic } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { NewTopics, type NewTopicsOptions } from '../../src/lookup/new-topics.ts'
import { consume, publish } from '../cluster-backup/support.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'

async function withoutLookupd(options: Partial<NewTopicsOptions> = {}) {
  const cluster = new SimulatedCluster(1)
  // The channels of a replicated topic come from the catalog, once it has its partition.
  cluster.add(undefined, undefined, { replicatedTopics: TOPIC })
  await cluster.timeline.until(() => cluster.listening.length === 1, 10_000)
  const { broker, clock } = cluster.listening[0]!
  const { signal } = new AbortController()
  const newTopics = new NewTopics({
    clock,
    signal,
    requestTimeoutMs: 5_000,
    query: async () => false,
    ...options,
  })
  return { cluster, broker, ask: (topic: Topic) => void newTopics.createChannels(topic) }
}

test('a new channel of a topic that was opened again gets none of its earlier messages', async () => {
  const { cluster, broker, ask } = await withoutLookupd()
  await publish(cluster, [1, 2])
  assert.deepEqual((await consume(cluster)).ids, [1, 2])
  const topic = broker.find(TOPIC)!
  ask(topic)
  await cluster.timeline.pass(1_000)
  assert.equal(topic.channel('new' as ChannelName).stats().depth, 0)
})

test('the limit holds for all topics together, and the largest give up first', async (t) => {
  const { cluster, broker, ask } = await withoutLookupd()
  const topics = [1, 600, 500].map((mib) => {
    const topic = broker.topic(`t${mib}` as TopicName)
    const stats = { ...topic.stats(), messageBytes: mib * 1024 ** 2 }
    t.mock.method(topic, 'stats', () => stats)
    ask(topic)
    return topic
  })
  const keeping = () => topics.map(({ own }) => own.cleaner.keptFrom < Infinity)
  await cluster.timeline.pass(5_000)
  assert.deepEqual(keeping(), [true, true, false])
  await cluster.timeline.pass(620_000)
  assert.deepEqual(keeping(), [false, false, false])
})

test('a new topic gets a channel that gossip reports within 50 ms of its first message', async () => {
  const reported = ['archive']
  const gossip = { joined: Promise.resolve(), directory: { durableChannels: () => reported } }
  const { cluster, broker, ask } = await withoutLookupd({
    gossip: gossip as never,
    query: async () => true,
  })
  const topic = broker.topic('fresh' as TopicName)
  ask(topic)
  topic.intake.publish(Buffer.from('first'), 0, 5, 0)
  await cluster.timeline.pass(49)
  reported.push('billing')
  await cluster.timeline.pass(2)
  reported.push('late')
  await cluster.timeline.pass(1_000)
  const depthOf = (name: string) => topic.channels.get(name as ChannelName)?.stats().depth
  assert.deepEqual(reported.map(depthOf), [1, 1, undefined])
})
