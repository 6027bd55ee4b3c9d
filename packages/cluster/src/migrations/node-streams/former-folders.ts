// The folders into which this node has restored other nodes' streams earlier.

import path from 'node:path'

import { type OwnerRecord, wasClaimedBefore } from '../../replication/record/owner-record.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { ownerIn, type RestoreContext } from './restored-stream.ts'

export interface FormerFolder {
  readonly path: string
  readonly streamName: string
}

const termOf = (name: string): number => Number(name.split('-')[1])

/** By ascending term. @throws what the file system reports. */
export function formerFoldersIn({ streams }: RestoreContext, parent: string): FormerFolder[] {
  return streams.files
    .list(parent)
    .toSorted((a, b) => termOf(a) - termOf(b))
    .map((name) => ({ path: path.join(parent, name), streamName: name.split('-')[0]! }))
}

/**
 * The previous owner of a folder's stream, if the folder has messages that NATS has lost. Undefined
 * if the folder can be deleted.
 *
 * @throws what NATS or the file system reports.
 */
export async function ownerIfOnlyCopy(
  { streams, deleted }: RestoreContext,
  { path: folder, streamName }: FormerFolder,
  views: readonly StreamView[],
): Promise<OwnerRecord | undefined> {
  const owner = ownerIn(streams.files, folder)
  if (owner === undefined) return undefined
  const view = views.find((one) => one.streamName === streamName)
  const states = await deleted.read()
  if (view === undefined && !states.some(({ settled }) => settled.includes(streamName)))
    return owner
  const last = owner.adoptedUpTo[streamName] ?? 0
  if (states.some((state) => wasClaimedBefore(state, streamName, last))) return owner
  // The listing may be older than the restore.
  if (view === undefined || view.last >= last) return undefined
  return (await streams.replicaStreams.describe(streamName)).last < last ? owner : undefined
}
