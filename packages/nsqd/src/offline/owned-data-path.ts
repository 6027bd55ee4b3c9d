import fs from 'node:fs'
import path from 'node:path'

import {
  chownCommand,
  type DataPathLock,
  giveEntriesTo,
  ignoreInGit,
  lockDataPath,
  otherOwnerOf,
  type Owner,
} from '@tsq/daemon'

/** What tsq creates in a data path. The folder may hold anything else, since it defaults to the current one. */
const OWN_ENTRIES =
  /^(?:topics|adopted|shards|replaced-import-.+|\.restoring|\.tsq-.+|\.gossip-id|tombstones\.json|embedded\.cfg|diagnosis\.tmp)(?:\.tmp)?$/
const STICKY = 0o1000

/** A locked data path. Releasing it gives the files that root has written to its owner. */
export interface OwnedDataPath extends DataPathLock {
  /** The user who runs nsqd here, unless that is root or this process's user. */
  readonly owner: Owner | undefined
  /** Keeps the messages out of git. Call it once the folder `topics` exists. */
  ignoreInGit(): void
}

/** Locks a data path for a command that writes to it. @throws {DataPathError} */
export async function lockForWriting(dataPath: string): Promise<OwnedDataPath> {
  const lock = await lockDataPath(dataPath)
  let owner: Owner | undefined
  try {
    owner = ownerOf(lock.path)
  } catch (error) {
    await lock.release()
    throw error
  }
  if (owner !== undefined && process.geteuid?.() !== 0) {
    process.emitWarning(
      `${lock.path} belongs to user ${owner.uid}, who cannot read what this process writes: before that user starts nsqd, run ${chownCommand(owner, lock.path)}`,
      'TsqWarning',
    )
  }
  let hasOwnGitignore = false
  const ignore = (): void => {
    hasOwnGitignore = ignoreInGit(lock.path, OWN_ENTRIES)
    // The user's files in the data path must stay visible to git.
    if (!hasOwnGitignore) ignoreInGit(path.join(lock.path, 'topics'))
  }
  const release = (): Promise<void> => {
    giveEntriesTo(owner, lock.path, OWN_ENTRIES)
    if (hasOwnGitignore) giveEntriesTo(owner, lock.path, /^\.gitignore$/)
    return lock.release()
  }
  return { path: lock.path, owner, ignoreInGit: ignore, release, [Symbol.asyncDispose]: release }
}

/** A volume often belongs to root and is writable by a group. Its files then show who uses it, unless it is shared like /tmp. */
function ownerOf(dataPath: string): Owner | undefined {
  const { uid, mode } = fs.statSync(dataPath)
  if (uid !== 0 || (mode & STICKY) !== 0) return otherOwnerOf(dataPath)
  return (
    otherOwnerOf(path.join(dataPath, 'topics')) ?? otherOwnerOf(path.join(dataPath, 'nsqd.dat'))
  )
}

/** Advice to add to an error that has prevented a start, if another user's files can be the cause. Otherwise empty. */
export function ownershipAdvice(error: unknown, dataPath: string): string {
  const [uid = 0, gid = 0] = [process.geteuid?.(), process.getegid?.()]
  if ((error as NodeJS.ErrnoException).code !== 'EACCES' || uid === 0) return ''
  return `. If another user has written to the data path, run ${chownCommand({ uid, gid }, dataPath)}`
}
