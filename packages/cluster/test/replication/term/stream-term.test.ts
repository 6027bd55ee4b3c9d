import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, MemoryFiles, Turn } from '@tsq/broker'

import { ReplicationMetrics } from '../../../src/replication/metrics.ts'
import { StreamTerm } from '../../../src/replication/term/stream-term.ts'
import { StreamIndex } from '../../../src/replication/stream/stream-index.ts'
import { claimStream } from '../../../src/replication/term/claim.ts'
import { OWNER_RECORD } from '../compaction/owner.ts'
import { ModelTopics } from '../compaction/topics.ts'
import { breathe } from '../stream/fenced-appender.schedules.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'

const NO_EVENTS = { onAcked: () => undefined, onFailed: () => undefined }

test('changes made without a quorum while topics are opening are written once they are open', async () => {
  const clock = new ManualClock()
  const replicaStreams = new MemoryStreams()
  await replicaStreams.create('stream', 1, 'key')
  const { signal } = new AbortController()
  const request = { streamName: 'stream', last: 0, term: 1 }
  const claim = await claimStream({ replicaStreams, clock }, request, OWNER_RECORD, signal)
  const notes: string[] = []
  const record = (text: string) => notes.push(text)
  const context = {
    replicaStreams,
    clock,
    turn: new Turn(clock),
    files: new MemoryFiles(clock),
    recordBytes: 10_000,
    quorumTimeoutMs: 15_000,
    syncTimeoutMs: 2_000,
    metrics: new ReplicationMetrics(),
    logger: { info: record, warn: record, error: record },
  }
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000)
      clock.run()
      await breathe()
    }
  }
  const owned = new StreamTerm(context, claim!, () => OWNER_RECORD)
  owned.onLost = () => assert.fail(notes.join('\n'))
  replicaStreams.isAway = true
  await pass(25)
  owned.replicaOf(1, NO_EVENTS).takeState(Buffer.from('{}'))
  replicaStreams.isAway = false
  await pass(5)
  assert.match(owned.writer.refusal!, /^no quorum/)
  owned.begin(new StreamIndex(), new ModelTopics())
  await pass(1)
  assert.equal(owned.writer.refusal, undefined)
  owned.close()
})
