import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, TimeSlicer } from '@tsq/broker'

import type { Kept, KeptTopic, Outgoing } from '../../../src/replication/compaction/kept.ts'
import { Ledger } from '../../../src/replication/compaction/ledger.ts'
import { InitialSync } from '../../../src/replication/compaction/initial-sync.ts'
import { batchOf } from '../reading/made-entries.ts'

/** It owes the messages 1 to 3, and has skipped all numbers since. */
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

test('numbers that an unclean stop has skipped are not looked at one by one', async () => {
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

// Otherwise whoever takes the stream over would be trusted to have them, or another copy be deleted.
test('a new home does not count as whole without the messages that the disk cannot read', async () => {
  const ledger = new Ledger()
  assert.equal(await stateTo(ledger, { ...TOPIC, batches: () => [] }), false)
  assert.equal(ledger.hasAll, false)
  assert.equal(await stateTo(ledger, TOPIC), true)
  assert.equal(ledger.hasAll, true)
})

// It may have what its topic had held back. Whoever reads a stream with a later channel alone would give that to nobody.
test('a channel that was made just before a kill is stated before anybody can make another', () => {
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
