// Plays the node that takes over a stream. It delivers all that the stream holds, as a node of 0.9.0
// does. What a node of this release does instead is tested in packages/nsqd/test/migrations.

import assert from 'node:assert/strict'

import { ManualClock } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import { silentLogger } from '@tsq/daemon'

import { ReplicationMetrics } from '../../src/replication/metrics.ts'
import { StreamReader } from '../../src/replication/reading/reader.ts'
import {
  mergeInheritedStates,
  type OwnerRecord,
  withClaim,
} from '../../src/replication/record/owner-record.ts'
import { claimStream } from '../../src/replication/term/claim.ts'
import { lastOwnerOf } from '../../src/replication/term/owners.ts'
import { emptyDisk } from './disks.ts'
import { pass, type TestNode } from './nodes.ts'
import type { MemoryStreams } from './stream/memory-streams.ts'

const DATA_PATH = '/data/restored'
const IDENTITY = { key: 'successor', nodeId: 9, node: 'b9:4150', http: 'b9:4151' }
const MAX_READ_MS = 60_000
const NEVER = new AbortController().signal

export interface Successor {
  readonly clock: ManualClock
  readonly broker: MemoryBroker
  readonly lostRecords: number
  /** Deletes the stream, and records in another one that its messages were delivered. */
  settle(): Promise<void>
}

/** Claims the stream of a node, which may still be running, and opens its topics. */
export function takeOver({ replicaStreams, replication, clock }: TestNode): Promise<Successor> {
  return takeOverStream(replicaStreams, replication.streamName!, clock.wallMs())
}

export async function takeOverStream(
  replicaStreams: MemoryStreams,
  streamName: string,
  wallMs?: number,
): Promise<Successor> {
  const clock = new ManualClock(wallMs)
  const claim = (name: string, last: number, term: number, record: OwnerRecord) =>
    claimStream({ replicaStreams, clock }, { streamName: name, last, term }, record, NEVER)
  const { last, isContiguous } = await replicaStreams.describe(streamName)
  const owner = await lastOwnerOf(replicaStreams, streamName)
  assert.ok(typeof owner === 'object', `${streamName} has no owner`)
  const previous = withClaim(owner.ownerRecord, streamName, isContiguous ? last : 0)
  const record = { ...previous, ...IDENTITY, process: undefined, waitMs: undefined }
  const { number } = (await claim(streamName, last, owner.term + 1, record))!

  const files = emptyDisk()
  files.clock = clock
  const metrics = new ReplicationMetrics(() => clock.now())
  const context = { replicaStreams, clock, files, logger: silentLogger(), metrics }
  const watcher = { read() {}, clear() {}, end() {} }
  const reader = new StreamReader(streamName, context, watcher, NEVER)
  const reading = reader.readInto(DATA_PATH, number).then(() => true)
  for (let ms = 0; !(await Promise.race([reading, pass([{ clock }], 250)])); ms += 250)
    assert.ok(ms < MAX_READ_MS, `${streamName} cannot be read`)

  return {
    clock,
    broker: new MemoryBroker({ nodeId: IDENTITY.nodeId, dataPath: DATA_PATH }, files, clock),
    lostRecords: reader.lost.length,
    async settle() {
      const inherited = mergeInheritedStates({ ...record, settled: [streamName] })
      await replicaStreams.create('9_successor', IDENTITY.nodeId, IDENTITY.key)
      await claim('9_successor', 0, 1, { ...record, ...inherited })
      await replicaStreams.delete(streamName)
    },
  }
}
