// Cluster membership according to the nodes' owner records. Unlike announcements, these include nodes that are cut off.

import { NODE_ID_LIMIT, type TopicName } from '@tsq/protocol'

import type { OwnerRecord } from '../replication/record/owner-record.ts'
import { allOwners } from '../replication/term/owners.ts'
import type { ReplicaStreams } from '../replication/stream/replica-streams.ts'
import type { Catalog } from './catalog/catalog.ts'
import type { Placement } from './catalog/changes.ts'
import { usedShards } from './catalog/entry.ts'

interface OwnersContext {
  readonly random: () => number
  readonly catalog: Catalog
  readonly replicaStreams: ReplicaStreams
  readonly shards: { homeFor(topic: TopicName): number }
}

/** The nodes that may be running: they have neither stopped nor been fenced by an adopter. */
export async function liveOwners({ replicaStreams }: OwnersContext): Promise<OwnerRecord[]> {
  return (await allOwners(replicaStreams))
    .map(({ ownerRecord }) => ownerRecord)
    .filter(({ from, waitMs }) => from === undefined && waitMs === undefined)
}

/**
 * @param newTopic gets its first partitions. If another node has placed them meanwhile, they do not
 * count as load. This node would otherwise choose further shards, and create streams that stay empty.
 */
export async function placement(
  { catalog, random, replicaStreams, shards }: OwnersContext,
  newTopic?: TopicName,
): Promise<Placement> {
  const owners = await allOwners(replicaStreams)
  const usedIds = new Set(
    owners.flatMap(({ ownerRecord }) => Object.keys(ownerRecord.epochs).map(Number)),
  )
  const spare = Array.from({ length: NODE_ID_LIMIT }, (_, id) => id).filter(
    (id) => !usedIds.has(id),
  )
  // Random, because the shards may still hold logs of this topic that a restored catalog does not know.
  const spareNodeId = spare[Math.floor(random() * spare.length)] ?? 0
  const others = catalog.entries.filter(({ name }) => name !== newTopic)
  return {
    spareNodeId,
    usedShards: usedShards(others),
    homeShard: newTopic && shards.homeFor(newTopic),
  }
}
