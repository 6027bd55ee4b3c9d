// The mark on a local copy that is kept for an operator. It outlasts the evidence in the stream.

import path from 'node:path'

import type { LogFiles, Logger } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import type { ReplicationMetrics } from '../metrics.ts'
import { STRANDED_MARK } from '../stream/replica-streams.ts'

/** Within a data path: the local copies of shards, and all kept copies. */
export const COPIES_FOLDER = 'shards'

/** By topic: the messages below need not be delivered from the copy. */
export type Starts = Readonly<Record<string, number>>

export interface KeptCopy {
  /** False if it could not be established whether the stream has had all its messages. */
  readonly isLost: boolean
  readonly starts: Starts
}

const KEPT_COPY = json.object<KeptCopy>({
  isLost: ['lost', json.boolean],
  starts: ['starts', json.numbersByKey],
})

/** Undefined without a mark. @throws what the file system reports. */
export function readMark(files: LogFiles, folder: string): KeptCopy | undefined {
  const content = files.readWhole(path.join(folder, STRANDED_MARK))
  return content && (json.tryParse(KEPT_COPY, content) ?? { isLost: true, starts: {} })
}

/** @throws what the file system reports. */
export function writeMark(files: LogFiles, folder: string, kept: KeptCopy): void {
  files.replace(path.join(folder, STRANDED_MARK), json.toBytes(KEPT_COPY, kept), true)
}

/** The number of the shard or the name of the replica stream that a kept folder is a copy of. */
export function streamOfCopy(folder: string): string {
  return path
    .basename(folder)
    .replace(/^adopted-/, '')
    .split('-')[0]!
}

/** @param what NATS has lost, as a sentence without its full stop. */
export function reportStranded(
  { metrics, logger }: { metrics: ReplicationMetrics; logger: Logger },
  folder: string,
  what: string,
  logged = what,
): void {
  metrics.addLoss({ what, stream: streamOfCopy(folder) })
  metrics.strandedFolders.add(folder)
  logger.error(
    `${logged}. Its messages remain in ${folder}: to deliver them, run "tsq stranded deliver"`,
    { about: 'loss' },
  )
}
