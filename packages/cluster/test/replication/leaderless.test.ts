// Streams without a NATS leader, temporarily or permanently.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodies, pass, twoNodes } from './nodes.ts'

test('a node that starts during a NATS election waits for it, and resumes its stream', async () => {
  const { replicaStreams, first } = await twoNodes()
  const streamName = first.replication.streamName!
  replicaStreams.leaderless.add(streamName)
  const back = first.afterKill()
  await pass([back], 5_000)
  assert.match(back.notes.join('\n'), /stay closed for now - stream TSQ_1_\w+ has no leader/)
  replicaStreams.leaderless.clear()
  await pass([back], 5_000)
  assert.equal(back.replication.streamName, streamName)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
})

test('the leaderless stream of another node does not keep a node from resuming its own', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  replicaStreams.leaderless.add(second.replication.streamName!)
  const back = first.afterKill()
  await pass([back], 5_000)
  assert.equal(back.replication.streamName, first.replication.streamName, back.notes.join('\n'))
})
