import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { BatchHeader } from '@tsq/broker'

import { type BatchSink, Contents } from '../../../src/replication/reading/contents.ts'
import { ENTRY } from '../../../src/replication/record/record.ts'
import {
  batchOf,
  channelOf,
  checkpointOf,
  cut,
  type MadeEntry,
  recordOf,
  stateOf,
} from './entry-builders.ts'

class Taken implements BatchSink {
  /** Topic, first sequence number and count of each batch. */
  batches: [number, number, number][] = []

  take(topic: number, _: Buffer, { firstSequence, count }: BatchHeader): void {
    this.batches.push([topic, firstSequence, count])
  }

  drop(topic: number): void {
    this.batches = this.batches.filter(([of]) => of !== topic)
  }

  clear(): void {
    this.batches = []
  }
}

function read(...records: readonly (readonly MadeEntry[])[]): { contents: Contents; taken: Taken } {
  const taken = new Taken()
  const contents = new Contents(taken)
  records.forEach((entries, i) => contents.take(i + 1, recordOf(entries)))
  return { contents, taken }
}

const made: MadeEntry = { kind: ENTRY.topic, topic: 7, body: stateOf('orders', 7) }
const batch: MadeEntry = { kind: ENTRY.batch, topic: 7, body: batchOf(1, ['a', 'b']) }

function channel(name: string, cursor: number): MadeEntry {
  return { kind: ENTRY.channel, topic: 7, body: channelOf(name, checkpointOf(cursor)) }
}

test('the latest state and checkpoints win, and batches are passed on in order', () => {
  const paused = { ...made, body: stateOf('orders', 7, { isPaused: true }) }
  const later = { ...batch, body: batchOf(3, ['c']) }
  const { contents, taken } = read(
    [batch, made, channel('a', 1)],
    [channel('b', 1), later, channel('a', 3), paused],
  )
  const topic = contents.topics.get(7)!
  assert.equal(topic.state!.name, 'orders')
  assert.equal(topic.state!.isPaused, true)
  assert.deepEqual(
    [...topic.channels],
    [
      ['a', checkpointOf(3)],
      ['b', checkpointOf(1)],
    ],
  )
  assert.deepEqual(taken.batches, [
    [7, 1, 2],
    [7, 3, 1],
  ])
})

test('a deleted channel is removed from the state, and can be recreated', () => {
  const named = { ...made, body: stateOf('orders', 7, { channels: ['a', 'b'] }) }
  const gone: MadeEntry = { kind: ENTRY.channelGone, topic: 7, body: Buffer.from('a') }
  const { contents } = read([channel('a', 1), channel('b', 1), named, gone])
  const topic = contents.topics.get(7)!
  assert.deepEqual([...topic.channels.keys()], ['b'])
  assert.deepEqual(topic.state!.channels, ['b'])
  contents.take(9, recordOf([channel('a', 5)]))
  assert.deepEqual(topic.channels.get('a'), checkpointOf(5))
})

test('a deleted topic leaves nothing behind', () => {
  const other = { ...batch, topic: 8 }
  const gone: MadeEntry = { kind: ENTRY.topicGone, topic: 7, body: Buffer.alloc(0) }
  const { contents, taken } = read([made, batch, other, channel('a', 1)], [gone])
  assert.equal(contents.topics.size, 0)
  assert.deepEqual(taken.batches, [[8, 1, 2]])
})

test('fragmented entries are reassembled', () => {
  const [first, second, ...rest] = cut(batch, 30)
  const { contents, taken } = read([first!, made], [second!, channel('a', 1)], rest)
  assert.equal(contents.topics.size, 1)
  assert.deepEqual(taken.batches, [[7, 1, 2]])
})

test('an entry whose first fragment was purged is skipped', () => {
  for (const entry of [made, batch, channel('a', 1)]) {
    for (let bytes = 1; bytes < entry.body.length; bytes++) {
      const { contents, taken } = read(cut(entry, bytes).slice(1))
      assert.equal(contents.topics.size + taken.batches.length, 0, `kind ${entry.kind}, ${bytes}`)
    }
  }
})

test('reading restarts after a purge', () => {
  const { contents, taken } = read([made, batch, channel('a', 1), cut(batch, 30)[0]!])
  contents.clear()
  assert.equal(contents.topics.size + taken.batches.length, 0)
  contents.take(9, recordOf([made, batch]))
  assert.deepEqual([...contents.topics.get(7)!.channels], [])
  assert.deepEqual(taken.batches, [[7, 1, 2]])
})
