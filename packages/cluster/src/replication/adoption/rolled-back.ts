import path from 'node:path'

import type { StreamView } from '../stream/replica-streams.ts'
import { COPIES_FOLDER, reportStranded, writeMark } from '../term/kept-copy.ts'
import { wasAdoptedBefore } from '../record/owner-record.ts'
import { allOwners } from '../term/owners.ts'
import type { StreamContext } from '../term/stream-term.ts'
import { ownerIn } from './adopted-stream.ts'

/** Whether a former adoption has restored records to this folder that NATS has lost since. @throws what NATS or the file system reports. */
export async function isAheadOfStream(
  { files, replicaStreams }: StreamContext,
  folder: string,
  streamName: string,
  views: readonly StreamView[],
): Promise<boolean> {
  const last = ownerIn(files, folder)?.adoptedUpTo[streamName] ?? 0
  if (last === 0) return false
  // The listing may be older than the adoption.
  const isShorter = views.some((view) => view.streamName === streamName && view.last < last)
  if (isShorter && (await replicaStreams.describe(streamName)).last < last) return true
  const owners = await allOwners(replicaStreams)
  return owners.some(({ ownerRecord }) => wasAdoptedBefore(ownerRecord, streamName, last))
}

/** Keeps such a folder for `tsq stranded`. It is moved, since the next adoption may repeat its name. @throws what the file system reports. */
export function strand(context: StreamContext, folder: string, streamName: string): void {
  const { files, clock } = context
  const parent = path.join(folder, '..', '..', COPIES_FOLDER)
  const kept = path.join(parent, `adopted-${streamName}-${Math.round(clock.wallMs())}`)
  writeMark(files, folder, { isLost: true, starts: {} })
  files.makeFolder(parent)
  files.rename(folder, kept)
  reportStranded(
    context,
    kept,
    `NATS has lost the latest acknowledged records of replica stream ${streamName}`,
  )
}
