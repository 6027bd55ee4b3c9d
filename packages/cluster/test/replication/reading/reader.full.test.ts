import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'

import { MemoryBroker } from '@tsq/broker/testing'
import { SEED } from '@tsq/testing'

import type { StoredRecord } from '../../../src/replication/stream/replica-streams.ts'
import { StreamReader } from '../../../src/replication/reading/reader.ts'
import { ENTRY } from '../../../src/replication/record/record.ts'
import { emptyDisk } from '../disks.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'
import { impatientClock } from '../random-use.ts'
import { channelOf, checkpointOf, type MadeEntry, recordBytes, stateOf } from './entry-builders.ts'
import { NO_WATCHER, run } from './reader.schedules.ts'

const STREAM_NAME = '7_aaaaaaaa'

/** With the second one a segment was deleted between others. */
for (const seed of [1, 1_798_103_438_068, SEED + 3]) {
  test(`a restored stream has the same pending messages as its node after a restart (seed ${seed})`, () =>
    run(60, seed))
}

/** Loses its first two records as soon as the first one was read. */
class PurgedStreams extends MemoryStreams {
  override async read(streamName: string, from: number): Promise<StoredRecord[]> {
    const [first] = await super.read(streamName, from)
    await this.purge(streamName, 3)
    return first === undefined ? [] : [first]
  }
}

test('a channel whose deletion is purged during a restore stays deleted', async () => {
  const replicaStreams = new PurgedStreams()
  await replicaStreams.create(STREAM_NAME, 7, 'key')
  const made: MadeEntry = { kind: ENTRY.topic, topic: 1, body: stateOf('t', 1) }
  const channel: MadeEntry = {
    kind: ENTRY.channel,
    topic: 1,
    body: channelOf('c', checkpointOf(1)),
  }
  const gone: MadeEntry = { kind: ENTRY.channelGone, topic: 1, body: Buffer.from('c') }
  for (const [at, entries] of [[made, channel], [gone], [made]].entries()) {
    await replicaStreams.stream(STREAM_NAME).append(recordBytes(entries), at)
  }
  const clock = impatientClock()
  const files = emptyDisk(clock)
  const { signal } = new AbortController()
  await new StreamReader(
    STREAM_NAME,
    { replicaStreams, files, clock },
    NO_WATCHER,
    signal,
  ).readInto('/data/read', 4)
  // The signal may live as long as the process.
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  const broker = new MemoryBroker({ dataPath: '/data/read' }, files)
  assert.deepEqual([...broker.topic('t').channels.keys()], [])
})
