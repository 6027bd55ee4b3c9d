import { decodeName } from '@tsq/broker'
import type { OnProgress } from '@tsq/cluster'

import type { Finding } from '../check/report.ts'
import type { Manifest } from './format.ts'

/** What a backup holds. */
export interface BackupReport {
  /** When the backup began, in ISO 8601. */
  readonly createdAt: string
  readonly topics: number
  readonly bytes: number
  /** Messages for the operator about what was skipped or needs attention. */
  readonly notes: readonly string[]
  /** The removed or truncated segments whose messages the backup lacks. */
  readonly problems: readonly Finding[]
}

export function reportOf(
  { createdAt, files, problems = [] }: Manifest,
  notes: readonly string[],
): BackupReport {
  return { createdAt, topics: topicsIn(files).length, bytes: totalOf(files), notes, problems }
}

export function topicsIn(files: Manifest['files']): string[] {
  return [...new Set(files.map(({ path }) => topicOf(path)).filter((name) => name !== ''))]
}

/** Returns a function that counts the copied bytes of a file. */
export function progressOf(
  { files }: Manifest,
  onProgress: OnProgress | undefined,
): (file: string, bytes: number) => void {
  const totalBytes = totalOf(files)
  let doneBytes = 0
  return (file, bytes) => {
    doneBytes += bytes
    onProgress?.({ topic: topicOf(file), doneBytes, totalBytes })
  }
}

function totalOf(files: Manifest['files']): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Empty for a file that belongs to no topic. */
function topicOf(file: string): string {
  return decodeName(/^(?:adopted\/[^/]+\/)?topics\/([^./][^/]*)\//.exec(file)?.[1] ?? '')
}
