import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import type { NodeInfo } from '@tsq/admin'
import { recordTopicName } from '@tsq/broker'

import { ClusterState } from '../../src/sampler/cluster-state.ts'
import { NodeTopics } from '../../src/sampler/node-topics.ts'
import { queueSummaries } from '../../src/sampler/queues.ts'

const EMPTY = { depth: 0, backend_depth: 0, message_count: 0, paused: false }
const IDLE = {
  in_flight_count: 0,
  deferred_count: 0,
  requeue_count: 0,
  timeout_count: 0,
  client_count: 0,
}

function topic(name: string, channel: object): object {
  return { ...EMPTY, topic_name: name, channels: [{ ...EMPTY, ...IDLE, ...channel }] }
}

const MAIL = topic('mail', { channel_name: 'workers', declared: true, depth: 2 })

/** @param topicsByNode what each node reports. */
function sampleOf(...topicsByNode: readonly object[][]): Parameters<typeof queueSummaries>[0] {
  const state = new ClusterState()
  state.beginRound(false)
  const nodes = topicsByNode.map((reported, i) => {
    const address = `n${i}:4151`
    const topics = new NodeTopics(state, address)
    topics.take({ start_time: 1, topics: reported }, 0)
    return { address, topics, info: {} as NodeInfo, foundAt: 0 }
  })
  state.endRound(1, nodes.length)
  return { state, nodes, problems: [], sampledAt: 1 }
}

/** When a queue's jobs can start, if two nodes have used up their shares of its rate. */
function untilOf(...topics: object[]) {
  const sample = sampleOf(topics, topics)
  for (const [i, { topics: ofNode }] of sample.nodes.entries()) {
    const rate_waits = [{ channel: 'workers', until: new Date(9_000 - i * 1_000).toISOString() }]
    ofNode.take({ start_time: 1, topics, flow: [{ topic_name: 'mail', rate_waits }] }, 0)
  }
  return queueSummaries(sample, []).queues[0]!.rate_limited_until
}

void suite('the summary of queues', () => {
  void test('counts the jobs that wait in a paused topic', () => {
    const [queue] = queueSummaries(
      sampleOf([MAIL], [{ ...MAIL, paused: true, depth: 3 }]),
      [],
    ).queues
    assert.deepEqual([queue?.waiting, queue?.topic_paused, queue?.complete], [7, true, true])
  })

  void test('says until when jobs wait for the rate, if any are waiting', () => {
    assert.equal(untilOf(MAIL), 8_000)
    assert.equal(untilOf(topic('mail', { channel_name: 'workers', declared: true })), null)
  })

  void test('counts records as finished jobs, and not as backlog', () => {
    const records = topic(recordTopicName('mail', 'workers')!, { channel_name: 'kept', depth: 50 })
    const sample = sampleOf([MAIL, records], [records])
    assert.deepEqual(
      queueSummaries(sample, []).queues.map(({ finished }) => finished),
      [100],
    )
    assert.equal(sample.state.totals.depth, 2)
  })

  void test('is incomplete after the sampler has forgotten a stopped node', () => {
    const { queues, message } = queueSummaries(sampleOf([MAIL]), ['not reached: n1:4151'])
    assert.equal(queues[0]?.complete, false)
    assert.match(message, /n1:4151/)
  })

  void test('of a partitioned queue is complete exactly if every leader has responded', () => {
    const completeness = [
      { leader: 'n0:4151', depth: 2 },
      { leader: 'n1:4151' },
      { leader: null },
    ].map((one) => {
      const sample = sampleOf([{ ...MAIL, partitions: [{ partition: 0, shard: 0, ...one }] }])
      const problems = [{ node: 'n1:4151', kind: 'nsqd', error: 'no answer', since: 0 }] as const
      return queueSummaries({ ...sample, problems: [...problems] }, []).queues[0]?.complete
    })
    assert.deepEqual(completeness, [true, false, false])
  })
})
