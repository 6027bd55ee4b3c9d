// An operator often runs a command as root in a folder that belongs to a service's user. What the
// command creates there is private to root, so the service could not start until it owns that.

import fs from 'node:fs'
import path from 'node:path'

export interface Owner {
  readonly uid: number
  readonly gid: number
}

/** The owner of a file or folder. Undefined if it is missing, or belongs to root or to this process's user. */
export function otherOwnerOf(entry: string): Owner | undefined {
  const stat = fs.statSync(entry, { throwIfNoEntry: false })
  if (stat === undefined || stat.uid === 0 || stat.uid === process.geteuid?.()) return undefined
  return { uid: stat.uid, gid: stat.gid }
}

/**
 * Gives `owner` whatever belongs to root at or below `entry`, which need not exist. Follows no
 * symbolic links. Does nothing unless this process runs as root.
 *
 * @throws file system errors.
 */
export function giveTo(owner: Owner | undefined, entry: string): void {
  if (owner === undefined || process.geteuid?.() !== 0) return
  try {
    const stat = fs.lstatSync(entry)
    if (stat.uid === 0) fs.lchownSync(entry, owner.uid, owner.gid)
    if (!stat.isDirectory()) return
    for (const name of fs.readdirSync(entry)) giveTo(owner, path.join(entry, name))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

/** Like {@link giveTo} for some entries of a folder, for a shutdown that must go on. A failure becomes a warning. */
export function giveEntriesTo(owner: Owner | undefined, folder: string, names: RegExp): void {
  if (owner === undefined) return
  try {
    for (const name of fs.readdirSync(folder)) {
      if (names.test(name)) giveTo(owner, path.join(folder, name))
    }
  } catch (error) {
    const advice = `before user ${owner.uid} uses it, run ${chownCommand(owner, folder)}`
    const reason = (error as Error).message
    process.emitWarning(`root still owns files in ${folder} (${reason}): ${advice}`, 'TsqWarning')
  }
}

export function chownCommand({ uid, gid }: Owner, folder: string): string {
  return `chown -R ${uid}:${gid} ${folder}`
}
