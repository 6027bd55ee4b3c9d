import { isKeptTopic } from '@tsq/broker'

import type { KnownOwner, ReplicationView } from '../../replication/stats.ts'
import { allPartitions } from '../catalog/entry.ts'
import { ShardUse } from '../catalog/shard-use.ts'
import type { Holdings } from '../calls/coverage.ts'
import type { Coordinator } from './coordinator.ts'

interface NodeState {
  readonly coordinator: Coordinator | undefined
  /** This node's data path, and its stream if it has one. */
  readonly own: readonly KnownOwner[]
  /** Whether the replicated topics are open. */
  readonly isOpen: boolean
  /** Their logs answer nothing until they have moved. */
  readonly restored: ReplicationView['adopted']
  /** The streams of the other nodes. Undefined until they have been listed. */
  readonly others: readonly KnownOwner[] | undefined
}

/** Stands for a node's own logs wherever streams are listed, because those logs may be in no stream. */
export function dataPathOf(address: string): KnownOwner {
  return { streamName: `@${address}`, address }
}

/** @param topic undefined for all topics. */
export function holdingsOf(
  topic: string | undefined,
  { coordinator, own, isOpen, restored, others }: NodeState,
): Holdings {
  if (coordinator === undefined)
    return { shards: [], streams: [], neededShards: [], neededStreams: own, isRestoring: false }
  const { catalog, peers, shards } = coordinator
  const { layout, outside } = catalog.get(topic ?? '') ?? {}
  // Whoever gets an incomplete answer will ask again.
  if (topic !== undefined) shards.prioritize(topic, 'request')
  const led = [...shards.led.values()].filter(
    (one) => (topic === undefined ? one.isServing : one.serves(topic)) && one.stall === undefined,
  )
  const allStreams = (): KnownOwner[] | undefined =>
    others?.concat(
      own,
      restored.map(({ streamName, from }) => ({ streamName, address: from })),
      // A node of 0.9.0 has its logs in its stream.
      peers.others.flatMap(({ address, nodeId }) =>
        nodeId === undefined ? [] : dataPathOf(address),
      ),
    )
  // Dead letters and records are in the partition of their message, and have no entry of their own.
  const isInAnyShard = topic === undefined || isKeptTopic(topic)
  return {
    shards: led.map(({ shard, term }) => [shard, term]),
    streams: isOpen ? own.map(({ streamName }) => streamName) : [],
    neededShards: isInAnyShard
      ? [...ShardUse.of(catalog.entries).topics.keys()]
      : allPartitions(layout).map(({ shard }) => shard),
    neededStreams: layout === undefined ? allStreams() : withMessages(allStreams, outside),
    isRestoring: layout?.isRestoring === true,
  }
}

/**
 * The streams that have messages of a partitioned topic, which no conversion has moved yet.
 *
 * @param outside their names according to the catalog.
 */
function withMessages(
  all: () => readonly KnownOwner[] | undefined,
  outside: readonly string[] | undefined,
): KnownOwner[] | undefined {
  if (outside === undefined) return []
  return all()?.filter(({ streamName }) => outside.includes(streamName))
}
