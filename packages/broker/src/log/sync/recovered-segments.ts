import path from 'node:path'

import { isMissing } from '@tsq/protocol/system-errors'

import { isAbsent } from '../disk/absence.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import type { Segment } from '../disk/segment.ts'

type Done = (error: Error | null) => void

/**
 * Syncs the segments that a crashed process has left, and then their names. Otherwise its last writes would wait for the kernel,
 * far beyond `--sync-timeout`. Nothing records which segments they are in, so all are synced, newest first and one at a time.
 */
export function syncRecovered(
  open: OpenFiles,
  segments: readonly Segment[],
  onFailure: (error: Error) => void,
): void {
  if (segments.length === 0) return
  const folder = path.dirname(segments[0]!.file)
  const left = [...segments]
  const { files, backgroundSyncs } = open
  const isDeleted = (file: string): boolean => {
    try {
      return isAbsent(files, file)
    } catch (error) {
      // The handle of a deleted topic refuses every name.
      return isMissing(error)
    }
  }
  const syncNext = (): void => {
    const segment = left.pop()
    let done: Done = (error) => {
      if (segment !== undefined) backgroundSyncs.run(syncNext)
      backgroundSyncs.release()
      if (error !== null && !(isMissing(error) && isDeleted(segment?.file ?? folder)))
        onFailure(error)
    }
    try {
      if (segment === undefined) {
        if (files.syncFolderLater !== undefined) return files.syncFolderLater(folder, done)
        files.syncFolder(folder)
      } else if (!segment.isRemoved && !segment.hasUnreadable) {
        const file = open.use(segment.file, 'read')
        done = open.pinUntil(file, done)
        return files.syncLater(file.descriptor, done)
      }
    } catch (error) {
      return done(error as Error)
    }
    return done(null)
  }
  backgroundSyncs.run(syncNext)
}
