import type { LogFiles } from '@tsq/broker'
import { formatSize } from '@tsq/protocol'

import { type DiskQueue, unreadBytes } from './nsq/queue-files.ts'

/** Left for indexes, checkpoints and the first publishes. */
const HEADROOM_BYTES = 1024 * 1024

/** The imported copy does not fit next to the files of NSQ. */
export class ImportSpaceError extends Error {
  override readonly name = 'ImportSpaceError'
  readonly code = 'ENOSPC'

  constructor(detail: string, cause?: unknown) {
    super(
      `not enough disk space to import the NSQ queues: ${detail}. Nothing was imported and the NSQ files are unchanged. ` +
        'Free some space, enlarge the volume, or drain the queues with NSQ first',
      { cause },
    )
  }
}

/** @throws {ImportSpaceError} unless the volume has room for `bytes`, or does not report its size. */
export function checkSpace(files: LogFiles, folder: string, what: string, bytes: number): void {
  const freeBytes = files.space?.(folder)?.freeBytes ?? Infinity
  const neededBytes = bytes + HEADROOM_BYTES
  if (bytes === 0 || neededBytes <= freeBytes) return
  throw new ImportSpaceError(
    `${what} needs at least ${formatSize(neededBytes)}, but only ${formatSize(freeBytes)} is free`,
  )
}

/** A lower bound for the log of one topic, from file sizes alone. A message that several channels hold is stored once. */
export function minBytesOf(queues: readonly DiskQueue[]): number {
  let topicBytes = 0
  let channelBytes = 0
  for (const { channel, files } of queues) {
    const unread = unreadBytes(files.filter(({ file }) => !file.endsWith('.bad')))
    if (channel === undefined) topicBytes = unread
    else channelBytes = Math.max(channelBytes, unread)
  }
  return topicBytes + channelBytes
}
