import fs from 'node:fs'
import path from 'node:path'

import type { Logger } from '@tsq/daemon'

/** The folder of a data path that holds a restore's files until they are verified. */
export const STAGING = '.restoring'

/** A restore that was killed leaves its files there, and the data path would pass for an empty one. */
export function reportUnfinishedRestore(dataPath: string, logger: Logger): void {
  const staging = path.join(dataPath, STAGING)
  if (!['topics', 'adopted'].some((name) => fs.existsSync(path.join(staging, name)))) return
  logger.error(
    `a restore into this data path did not finish, and none of its topics are served. Run "tsq restore" again into an empty directory, or delete ${staging}`,
  )
}
