import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, TimeSlicer } from '@tsq/broker'

import type {
  ReplicationSource,
  SourceTopic,
  EntrySink,
} from '../../../src/replication/stream/source.ts'
import { StreamIndex } from '../../../src/replication/stream/stream-index.ts'
import { InitialSync } from '../../../src/replication/compaction/initial-sync.ts'
import { batchOf } from '../reading/entry-builders.ts'

/** Messages 1 to 3 are pending, and all later sequence numbers were skipped. */
const TOPIC: SourceTopic = {
  name: 't',
  epoch: 1,
  channels: [],
  end: 4_000_000,
  holes: [[4, 4_000_000]],
  unsyncedSinceMs: Infinity,
  hasPending: () => true,
  pendingFrom: 1,
  count: (from, to) => to - from,
  state: () => Buffer.alloc(0),
  settings: () => undefined,
  *checkpoint() {
    yield
    return undefined
  },
  bytes: () => 300,
  batches: () => [batchOf(1, Array<Buffer>(3).fill(Buffer.alloc(10)))],
}

function stateTo(streamIndex: StreamIndex, topic: SourceTopic): Promise<boolean> {
  const source: ReplicationSource = { topics: () => [topic], find: () => topic }
  const outgoing = { add: () => {}, writeOwnerRecord: () => {}, settled: async () => {} }
  return new InitialSync(source, streamIndex, outgoing, new TimeSlicer(new ManualClock())).run()
}

test('sequence numbers skipped by an unclean shutdown are not scanned one by one', async () => {
  let polls = 0
  const read: [number, number][] = []
  await stateTo(new StreamIndex(), {
    ...TOPIC,
    hasPending: () => {
      polls++
      return true
    },
    batches: (from, to) => {
      read.push([from, to])
      return TOPIC.batches(from, to)
    },
  })
  assert.deepEqual(read, [[1, 4]])
  assert.ok(polls < 100, `${polls} polls`)
})

// Otherwise the next owner would be assumed to have them, or another replica would be deleted.
test('the initial sync is incomplete if some messages are unreadable on disk', async () => {
  const streamIndex = new StreamIndex()
  assert.equal(await stateTo(streamIndex, { ...TOPIC, batches: () => [] }), false)
  assert.equal(streamIndex.hasAll, false)
  assert.equal(await stateTo(streamIndex, TOPIC), true)
  assert.equal(streamIndex.hasAll, true)
})

// It may have received the topic's backlog, which would be lost if the stream had only a later channel.
test('a channel created just before a crash is written before another can be created', () => {
  const streamIndex = new StreamIndex()
  streamIndex.topics.set(1, { end: 1, state: undefined, settings: undefined, channels: new Map() })
  const topic: SourceTopic = {
    ...TOPIC,
    channels: ['made'],
    *checkpoint(name) {
      yield
      return [Buffer.from(` of ${name}`)]
    },
  }
  const written: string[] = []
  const outgoing: EntrySink = {
    add: (kind, _, parts) => void written.push(`${kind}: ${Buffer.concat(parts).toString()}`),
    writeOwnerRecord: () => {},
    settled: async () => {},
  }
  const source: ReplicationSource = { topics: () => [topic], find: () => topic }
  new InitialSync(
    source,
    streamIndex,
    outgoing,
    new TimeSlicer(new ManualClock()),
  ).writeNewChannels()
  assert.equal(written.length, 1)
  assert.match(written[0]!, /made of made$/)
})
