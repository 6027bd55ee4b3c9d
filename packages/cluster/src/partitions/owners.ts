// The nodes that still have a stream of their own. Unlike announcements, their owner records include nodes that are cut off.

import { NODE_ID_LIMIT, type TopicName } from '@tsq/protocol'

import type { OwnerRecord } from '../replication/record/owner-record.ts'
import type { StreamOwner } from '../replication/term/owners.ts'
import type { Catalog } from './catalog/catalog.ts'
import type { Placement } from './catalog/changes.ts'
import { usedShards } from './catalog/entry.ts'

interface OwnersContext {
  readonly random: () => number
  readonly catalog: Catalog
  readonly nodeOwners: () => Promise<StreamOwner[]>
  readonly shards: { homeFor(topic: TopicName): number }
}

/** The nodes that may be running: they have neither stopped nor been fenced by another node. */
export async function liveOwners({ nodeOwners }: OwnersContext): Promise<OwnerRecord[]> {
  return (await nodeOwners())
    .map(({ ownerRecord }) => ownerRecord)
    .filter(({ from, waitMs }) => from === undefined && waitMs === undefined)
}

/**
 * @param newTopic gets its first partitions. If another node has placed them meanwhile, they do not
 * count as load. This node would otherwise choose further shards, and create streams that stay empty.
 */
export async function placement(
  { catalog, random, nodeOwners, shards }: OwnersContext,
  newTopic?: TopicName,
): Promise<Placement> {
  const owners = await nodeOwners()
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
