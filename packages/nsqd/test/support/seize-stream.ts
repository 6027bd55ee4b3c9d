import { claimStream, lastOwnerOf, type ReplicaStreams } from '@tsq/cluster/testing'
import { seededBytes } from '@tsq/testing'

import { SystemClock } from '../../src/system/system-clock.ts'

/**
 * Claims a replica stream whose owner may be alive, and then sends no heartbeats.
 *
 * @param last the number of its last record. Returns false if another record has been appended since.
 */
export async function seizeStream(
  replicaStreams: ReplicaStreams,
  streamName: string,
  last: number,
): Promise<boolean> {
  const owner = await lastOwnerOf(replicaStreams, streamName)
  if (typeof owner === 'string') throw new Error(`replica stream ${streamName} has no owner`)
  const ownerRecord = { ...owner.ownerRecord, key: seededBytes(8).toString('hex') }
  const clock = new SystemClock()
  const { signal } = new AbortController()
  const request = { streamName, last, term: owner.term + 1 }
  const claim = await claimStream({ replicaStreams, clock }, request, ownerRecord, signal)
  return claim !== undefined
}
