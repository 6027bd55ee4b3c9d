import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { EntryJoiner } from '../../../src/replication/record/entries.ts'
import { ENTRY, readRecord } from '../../../src/replication/record/record.ts'
import { pass, TestNode } from '../nodes.ts'
import { MemoryStreams } from './memory-streams.ts'

const MIB = 1024 * 1024
const NO_EVENTS = { onAcked: () => undefined, onFailed: () => undefined }
const LARGE = [Buffer.alloc(3 * MIB)]

/** How large the checkpoints in a stream are, in MiB. */
function checkpointsIn(replicaStreams: MemoryStreams): number[] {
  const joiner = new EntryJoiner()
  const sizes: number[] = []
  for (const [number, record] of [...replicaStreams.byName.values()][0]!.records) {
    for (const { kind, bytes } of joiner.take(number, readRecord(record)!)) {
      if (kind === ENTRY.channel) sizes.push(Math.round(bytes / MIB))
    }
  }
  return sizes
}

test('large checkpoints are spaced out, and the last one is written later', async () => {
  const replicaStreams = new MemoryStreams()
  const node = new TestNode(1, replicaStreams)
  await pass([node], 1_000)
  node.broker.channel('t', 'c')
  await pass([node], 2_000)
  const before = checkpointsIn(replicaStreams).length
  const written = (): number[] => checkpointsIn(replicaStreams).slice(before)
  const { epoch } = node.broker.topic('t').own
  const replica = node.replication.replicator.replicaOf('t' as TopicName, epoch, NO_EVENTS)
  replica.takeChannel('c', LARGE, true)
  await pass([node], 1_000)
  replica.takeChannel('c', LARGE, true)
  await pass([node], 1_000)
  assert.deepEqual(written(), [3])
  // The late checkpoint is built from the real channel, which has no unfinished messages.
  await pass([node], 2_500)
  assert.deepEqual(written(), [3, 0])
  replica.takeChannel('c', LARGE, true)
  // A checkpoint caused by an operator is not routine.
  replica.takeChannel('c', LARGE, false)
  await pass([node], 1_000)
  assert.deepEqual(written(), [3, 0, 3, 3])
})
