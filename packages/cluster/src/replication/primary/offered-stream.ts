// While NATS creates no stream, a node takes back the one that its adopter has emptied.
// See docs/dev/failover.md#a-stream-for-a-returning-node.

import type { OwnerRecord } from '../record/owner-record.ts'
import type { ReplicaStreams } from '../stream/replica-streams.ts'
import type { ClaimRequest } from '../term/claim.ts'
import { lastOwnerOf } from '../term/owners.ts'

/** A stream without topics, which a node may claim as its own. */
export interface EmptyStream extends ClaimRequest {
  /** The adopter's record. Undefined for a stream that was just created. */
  readonly offer?: OwnerRecord
}

/**
 * Finds a stream of this node id that is on offer, and purges what precedes the offer.
 *
 * @param settled the streams that are recorded as delivered, and so may be deleted at any time.
 */
export async function prepareOfferedStream(
  replicaStreams: ReplicaStreams,
  nodeId: number,
  settled: readonly string[],
): Promise<EmptyStream | undefined> {
  for (const view of await replicaStreams.list()) {
    const { streamName, last } = view
    if (view.nodeId !== nodeId || !view.hasLeader || settled.includes(streamName)) continue
    // The owner is read after `last`, so the claim fails if the offer has been withdrawn since.
    const owner = await lastOwnerOf(replicaStreams, streamName)
    if (owner === 'none' || owner === 'damaged' || owner.ownerRecord.isOffered !== true) continue
    // No purge of the adopter goes further. One that arrived late would otherwise look like damage.
    await replicaStreams.purge(streamName, owner.number)
    return { streamName, last, term: owner.term + 1, offer: owner.ownerRecord }
  }
  return undefined
}
