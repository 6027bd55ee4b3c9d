// New topics whose channels no nsqlookupd can tell.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Topic } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { NewTopics } from '../../src/lookup/new-topics.ts'
import { consume, publish } from '../cluster-backup/support.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'

async function withoutLookupd() {
  const cluster = await SimulatedCluster.start(1, 1)
  const { broker, clock } = cluster.listening[0]!
  const { signal } = new AbortController()
  const newTopics = new NewTopics({
    clock,
    signal,
    requestTimeoutMs: 5_000,
    query: async () => false,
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
