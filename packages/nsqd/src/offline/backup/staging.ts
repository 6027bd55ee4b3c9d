import fs from 'node:fs'
import path from 'node:path'

import type { Logger } from '@tsq/daemon'

/** The folder of a data path that holds a restore's files until they are verified. */
export const STAGING = '.restoring'

/** The folder with the files of a restore that was killed, if there is one. */
export function unfinishedRestoreIn(dataPath: string): string | undefined {
  const staging = path.join(dataPath, STAGING)
  const hasFiles = ['topics', 'adopted'].some((name) => fs.existsSync(path.join(staging, name)))
  return hasFiles ? staging : undefined
}

/** Without this, the data path would pass for an empty one. Returns whether there is such a restore. */
export function reportUnfinishedRestore(dataPath: string, logger: Logger): boolean {
  const staging = unfinishedRestoreIn(dataPath)
  if (staging === undefined) return false
  logger.error(
    `a restore into this data path did not finish, and none of its topics are served. Run "tsq restore" again into an empty directory, or delete ${staging}`,
    { about: 'loss' },
  )
  return true
}
