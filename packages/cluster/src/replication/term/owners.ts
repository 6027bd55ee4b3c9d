import { type ReplicaStreams, type StoredRecord, StreamGone } from '../stream/replica-streams.ts'
import { type OwnerRecord, decodeOwnerRecord } from '../record/owner-record.ts'
import { readRecord } from '../record/record.ts'

const MAX_POLLS = 10

export interface LastOwner {
  /** The number of the owner record. */
  readonly number: number
  readonly term: number
  /** The random id of the term, in hexadecimal. */
  readonly writer: string
  readonly ownerRecord: OwnerRecord
}

export interface StreamOwner extends LastOwner {
  readonly streamName: string
}

/**
 * The last owner of a stream. The result is `none` if the stream never had an owner or has been
 * deleted. The result is `damaged` if the owner record cannot be read: the stream then has an
 * owner, which may be any node.
 */
export async function lastOwnerOf(
  replicaStreams: ReplicaStreams,
  streamName: string,
): Promise<LastOwner | 'none' | 'damaged'> {
  const stored = await replicaStreams.lastOwner(streamName).catch((error: unknown) => {
    if (error instanceof StreamGone) return undefined
    throw error
  })
  return stored === undefined ? 'none' : (ownerOf(stored) ?? 'damaged')
}

/** Undefined unless this is an intact owner record. */
export function ownerOf(stored: StoredRecord | undefined): LastOwner | undefined {
  const record = stored && readRecord(stored.record)
  const ownerRecord = record?.entries[0] && decodeOwnerRecord(record.entries[0].body)
  if (ownerRecord === undefined) return undefined
  const { term, writer } = record!
  return { number: stored!.number, term, writer: writer.toString('hex'), ownerRecord }
}

/**
 * The last owner of every stream. The scan restarts if a stream disappears meanwhile, because that
 * stream's inherited state has moved to another stream, which may have been read already.
 *
 * A stream whose owner record is damaged is left out. Otherwise one damaged record would keep every
 * node from starting.
 */
export async function allOwners(replicaStreams: ReplicaStreams): Promise<StreamOwner[]> {
  let names = await ledStreams(replicaStreams)
  for (let polls = 0; polls < MAX_POLLS; polls++) {
    const owners: StreamOwner[] = []
    for (const streamName of names) {
      const owner = await lastOwnerOf(replicaStreams, streamName)
      if (owner !== 'none' && owner !== 'damaged') owners.push({ ...owner, streamName })
    }
    const now = await ledStreams(replicaStreams)
    if (names.every((streamName) => now.includes(streamName))) return owners
    names = now
  }
  throw new Error('the list of replica streams keeps changing')
}

/**
 * The names of all streams.
 *
 * @throws if a stream has no NATS leader, because that stream's owner cannot be read.
 */
async function ledStreams(replicaStreams: ReplicaStreams): Promise<string[]> {
  const views = await replicaStreams.list()
  const silent = views.find(({ hasLeader }) => !hasLeader)
  if (silent === undefined) return views.map(({ streamName }) => streamName)
  throw new Error(
    `stream TSQ_${silent.streamName} has no leader: two of the three NATS servers that have it must be up`,
  )
}
