// No node of this release creates a stream of its own, so tests of the upgrade make one up.

import path from 'node:path'

import type { LogFiles } from '@tsq/broker'

import { FEATURES } from '../../src/partitions/peers/peers.ts'
import {
  encodeOwnerRecord,
  FORMAT,
  NO_INHERITED_STATE,
  PEER_PROTOCOL,
} from '../../src/replication/record/owner-record.ts'
import { ENTRY, RecordBuffer, WRITER_BYTES } from '../../src/replication/record/record.ts'
import { encodeStateFile, STATE_VERSION } from '../../src/replication/stream/state-format.ts'
import type { MemoryStreams } from '../replication/stream/memory-streams.ts'

/** What a node of 0.9.0 announces. A node with these keeps its stream, and moves nothing. */
export const RELEASED_FEATURES = FEATURES.filter((name) => name !== 'homes')

const counts = new WeakMap<MemoryStreams, number>()

/** Leaves a data path and NATS as a node of 0.9.0 does that starts and stops, unless the data path has a stream. */
export function giveNodeStream(
  streams: MemoryStreams,
  files: LogFiles,
  nodeId: number,
  dataPath = '/data',
): void {
  const folder = path.join(dataPath, 'topics')
  if (files.readWhole(path.join(folder, '.home')) !== undefined) return
  const count = (counts.get(streams) ?? 0) + 1
  counts.set(streams, count)
  const streamName = `${nodeId}_stream${count}`
  const key = `key${count}`
  const identity = { node: '', tcp: '', http: '', version: '0.9.0', peerProtocol: PEER_PROTOCOL }
  const owner = { ...NO_INHERITED_STATE, ...identity, key, nodeId, format: FORMAT, waitMs: 300_000 }
  const buffer = new RecordBuffer(4_096)
  buffer.add(ENTRY.owner, 0, [encodeOwnerRecord({ ...owner, catalog: 0 })], false)
  const records = new Map([[1, Buffer.from(buffer.finish(1, Buffer.alloc(WRITER_BYTES, 1)))]])
  streams.byName.set(streamName, { nodeId, key, first: 1, records, last: 1 })
  const head = { version: STATE_VERSION, streamName, key, term: 1, record: 0, last: 0 }
  files.makeFolder(folder)
  files.syncFolder(dataPath)
  // No pattern has selected the topics that the data path has by now.
  const content = encodeStateFile({ ...head, patterns: '', hasAll: true, owner: undefined }, [])
  files.replace(path.join(folder, '.home'), content, true)
}
