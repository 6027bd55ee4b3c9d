import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, TimeSlicer } from '@tsq/broker'

import type { Kept, KeptTopic, Outgoing } from '../../../src/replication/compaction/kept.ts'
import { Ledger } from '../../../src/replication/compaction/ledger.ts'
import { InitialSync } from '../../../src/replication/compaction/initial-sync.ts'
import { batchOf } from '../reading/made-entries.ts'

/** Messages 1 to 3 are pending, and all later sequence numbers were skipped. */
const TOPIC: KeptTopic = {
  name: 't',
  epoch: 1,
  channels: [],
  end: 4_000_000,
  holes: [[4, 4_000_000]],
  unsyncedSinceMs: Infinity,
  hasPending: () => true,
  state: () => Buffer.alloc(0),
  settings: () => undefined,
  *checkpoint() {
    yield
    return undefined
  },
  bytes: () => 300,
  batches: () => [batchOf(1, Array<Buffer>(3).fill(Buffer.alloc(10)))],
}

function stateTo(ledger: Ledger, topic: KeptTopic): Promise<boolean> {
  const kept: Kept = { topics: () => [topic], find: () => topic }
  const outgoing = { add: () => {}, stateOwner: () => {}, settled: async () => {} }
  return new InitialSync(kept, ledger, outgoing, new TimeSlicer(new ManualClock())).run()
}

test('sequence numbers skipped by an unclean shutdown are not scanned one by one', async () => {
  let polls = 0
  const read: [number, number][] = []
  await stateTo(new Ledger(), {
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

// Otherwise an adopter would be assumed to have them, or another replica would be deleted.
test('the initial sync is incomplete if some messages are unreadable on disk', async () => {
  const ledger = new Ledger()
  assert.equal(await stateTo(ledger, { ...TOPIC, batches: () => [] }), false)
  assert.equal(ledger.hasAll, false)
  assert.equal(await stateTo(ledger, TOPIC), true)
  assert.equal(ledger.hasAll, true)
})

// It may have received the topic's backlog, which would be lost if the stream had only a later channel.
test('a channel created just before a crash is written before another can be created', () => {
  const ledger = new Ledger()
  ledger.topics.set(1, { end: 1, state: undefined, settings: undefined, channels: new Map() })
  const topic: KeptTopic = {
    ...TOPIC,
    channels: ['made'],
    *checkpoint(name) {
      yield
      return [Buffer.from(` of ${name}`)]
    },
  }
  const stated: string[] = []
  const outgoing: Outgoing = {
    add: (kind, _, parts) => void stated.push(`${kind}: ${Buffer.concat(parts).toString()}`),
    stateOwner: () => {},
    settled: async () => {},
  }
  const kept: Kept = { topics: () => [topic], find: () => topic }
  new InitialSync(kept, ledger, outgoing, new TimeSlicer(new ManualClock())).stateNewChannels()
  assert.equal(stated.length, 1)
  assert.match(stated[0]!, /made of made$/)
})
