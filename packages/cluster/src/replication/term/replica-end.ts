// A NATS server whose disk hangs keeps leading its streams, since Raft's heartbeats are not stored. It answers no reads, and only a
// write blocks its heartbeats and so starts an election. If the stream's owner has failed too, that write can only be the claim. So
// what a claim needs to know must be available without the stream's leader.

import { readRecord } from '../record/record.ts'
import type { ReplicaStreams } from '../stream/replica-streams.ts'
import { type LastOwner, ownerOf } from './owners.ts'

export interface ReplicaEnd {
  /** A replica may lag. A claim that follows an earlier record fails. */
  readonly last: number
  /** The owner that wrote that record. */
  readonly owner: LastOwner
}

/** Asks any replica. Returns undefined if there is no response, or the responses contradict each other. */
export async function readReplicaEnd(
  replicaStreams: ReplicaStreams,
  streamName: string,
): Promise<ReplicaEnd | undefined> {
  const found = await replicaStreams.peek(streamName).catch(() => undefined)
  const owner = ownerOf(found?.lastOwner)
  if (found?.last === undefined || owner === undefined) return undefined
  const record = readRecord(found.last.record)
  // The two may come from different replicas, and a claim must not repeat the number of a later term.
  if (record?.term !== owner.term || record.writer.toString('hex') !== owner.writer)
    return undefined
  return { last: found.last.number, owner }
}
