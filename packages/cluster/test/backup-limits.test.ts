// The limits of docs/reference/limits.md on the backup of a cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { backUpCluster } from '../src/backup/backup.ts'
import { persistently } from '../src/backup/context.ts'
import { ShardFollower } from '../src/backup/shard-follower.ts'
import * as json from '../src/json-codec.ts'
import { TOPICS } from '../src/partitions/catalog/catalog.ts'
import { RecordFetcher } from '../src/replication/reading/record-fetcher.ts'

const never = () => new Promise<never>(() => {})

function followerOn(clock: ManualClock): ShardFollower {
  const shards = { list: () => Promise.resolve([{ streamName: '0', key: 'k', last: 9 }]) }
  return new ShardFollower({ clock, transport: { shards } } as never, 0, 'k')
}

test('a request or a read may go 60 s without progress', async (t) => {
  t.mock.method(RecordFetcher.prototype, 'read', () => ({ next: never }))
  const clock = new ManualClock()
  const errors: string[] = []
  for (const work of [persistently({ clock } as never, 'ask', never), followerOn(clock).catchUp()])
    work.catch((error: Error) => errors.push(error.message))
  await settled()
  clock.advance(59_999)
  await settled()
  assert.equal(errors.length, 0)
  clock.advance(1)
  await settled()
  assert.deepEqual(errors.toSorted(), [
    'cannot ask: no response in time',
    'cannot read shard 0: no response in time',
  ])
})

test('compaction may overtake the reader of a shard 30 times', async (t) => {
  const overtaken = { next: () => Promise.resolve({ value: 'restart' }) }
  t.mock.method(RecordFetcher.prototype, 'read', () => overtaken)
  const records = followerOn(new ManualClock()).read()
  // The reader reports each restart before it decides whether to go on.
  for (let count = 1; count <= 31; count++) assert.equal((await records.next()).value, 'restart')
  await assert.rejects(records.next(), /written faster than it can be read/)
})

async function drain(chunks: AsyncIterable<Buffer>): Promise<void> {
  for await (const chunk of chunks) assert.ok(chunk.length > 0)
}

/** Backs up a cluster whose partition count changes during this many attempts. */
function backUpWith(changes: number) {
  let reads = 0
  const firstFrom = (revision: number) => {
    if (revision > 1) return Promise.resolve(undefined)
    const version = 1 + Math.min(reads++, changes)
    const layout = { generation: version, partitions: [], formerCounts: { 1: version } }
    const entry = { ...TOPICS.empty('t' as TopicName), version, layout }
    return Promise.resolve({ revision, value: json.toBytes(TOPICS.codec, entry) })
  }
  const transport = {
    catalog: { firstFrom },
    schedules: { firstFrom: () => Promise.resolve(undefined) },
    shards: { list: () => Promise.resolve([]) },
  }
  const replicaStreams = { list: () => Promise.resolve([]) }
  const context = { clock: new ManualClock(), random: () => 0.5, replicaStreams, transport }
  return backUpCluster(context as never, drain)
}

test('a backup makes 3 attempts while partition counts change', async () => {
  await backUpWith(2)
  await assert.rejects(backUpWith(3), /partitions changed during each of 3 attempts/)
})
