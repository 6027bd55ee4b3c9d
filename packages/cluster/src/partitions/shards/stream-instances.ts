// A shard that was restored with `nats stream restore` looks like one whose leader has died at the time of the backup. Its logs would
// issue the ids again that the original has issued since. Only NATS can tell the two apart: the restored stream is another instance.
//
// So a node that takes over an instance which it has never seen served gives each log an id prefix that is derived from the instance and
// the log's current prefix, which tells it from earlier logs of the same name. That needs no stored state: a log's last two prefixes
// show whether this has happened before. It also happens once without a restore, when all nodes have been down for the first time.

import { createHash } from 'node:crypto'

import { restoredIdPrefix } from '@tsq/broker'
import { NODE_ID_LIMIT, type TopicName } from '@tsq/protocol'

import type { StreamView } from '../../replication/stream/replica-streams.ts'

/** The low part of the prefix's node id is the shard, so that the partitions of a topic differ. */
const SHARD_SLOTS = 16

export interface StreamInstance {
  readonly id: string
  readonly wasServed: boolean
}

/** Call with every view of a shard. */
export function observeInstance(
  known: StreamInstance | undefined,
  { instance: id, last }: StreamView,
  isServed: boolean,
): StreamInstance | undefined {
  if (id === undefined) return known
  return { id, wasServed: (known?.id === id && known.wasServed) || isServed || last === 0 }
}

/** Undefined if the shard's logs keep their prefixes. */
export function renewedPrefixes(
  shard: number,
  known: StreamInstance | undefined,
): ((name: TopicName, current: number) => number) | undefined {
  if (known === undefined || known.wasServed) return undefined
  return (name, current) => {
    const hash = createHash('sha256').update(`${known.id} ${name} ${current}`).digest()
    const node = (hash.readUInt16BE(0) * SHARD_SLOTS + shard) % NODE_ID_LIMIT
    return restoredIdPrefix(node / NODE_ID_LIMIT, hash.readUInt32BE(2) / 2 ** 32)
  }
}
