import { isKeptTopic } from '@tsq/broker'

import type { KnownOwner, ReplicationView } from '../../replication/stats.ts'
import { allPartitions } from '../catalog/entry.ts'
import { ShardUse } from '../catalog/shard-use.ts'
import type { Holdings } from '../calls/coverage.ts'
import type { Coordinator } from './coordinator.ts'

interface NodeState {
  readonly coordinator: Coordinator | undefined
  readonly own: KnownOwner
  /** Whether it serves the topics of its own replica stream. */
  readonly isOpen: boolean
  readonly adopted: ReplicationView['adopted']
  /** The replica streams of the other nodes. Undefined until they have been listed. */
  readonly others: readonly KnownOwner[] | undefined
}

/** @param topic undefined for all topics. */
export function holdingsOf(
  topic: string | undefined,
  { coordinator, own, isOpen, adopted, others }: NodeState,
): Holdings {
  if (coordinator === undefined)
    return { shards: [], streams: [], neededShards: [], neededStreams: [own], isRestoring: false }
  const { catalog, shards } = coordinator
  const { layout, outside } = catalog.get(topic ?? '') ?? {}
  // Whoever gets an incomplete answer will ask again.
  if (topic !== undefined) shards.prioritize(topic, 'request')
  const led = [...shards.led.values()].filter(
    (one) => (topic === undefined ? one.isServing : one.serves(topic)) && one.stall === undefined,
  )
  const served = [...(isOpen ? [own] : []), ...adopted.filter(({ state }) => state !== 'reading')]
  const streams = others?.concat(
    own,
    adopted.map(({ streamName, from }) => ({ streamName, address: from })),
  )
  // Dead letters and records are in the partition of their message, and have no entry of their own.
  const isInAnyShard = topic === undefined || isKeptTopic(topic)
  return {
    shards: led.map(({ shard, term }) => [shard, term]),
    streams: served.map(({ streamName }) => streamName),
    neededShards: isInAnyShard
      ? [...ShardUse.of(catalog.entries).topics.keys()]
      : allPartitions(layout).map(({ shard }) => shard),
    neededStreams: layout === undefined ? streams : withMessages(streams, outside),
    isRestoring: layout?.isRestoring === true,
  }
}

/**
 * The streams that have messages of a partitioned topic, which no conversion has moved yet.
 *
 * @param outside their names according to the catalog.
 */
function withMessages(
  streams: readonly KnownOwner[] | undefined,
  outside: readonly string[] | undefined,
): KnownOwner[] | undefined {
  if (streams === undefined) return outside === undefined ? [] : undefined
  return streams.filter(({ streamName }) => outside?.includes(streamName) === true)
}
