// Keeps stored messages out of a git repository, since a data folder often lies inside a project.

import { existsSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

const FILE = '.gitignore'
const CONTENT = Buffer.from('# Written by tsq, which keeps its data here.\n*\n')

/**
 * Writes a `.gitignore` that ignores the whole folder, unless the folder is also the user's. It is the user's if it is
 * the current one, or if it has a `.gitignore` or any other entry that tsq has not created.
 *
 * @param ownEntries matches the names that tsq creates there. Without it, all are tsq's.
 * @returns whether the folder has tsq's file now. The file holds no data, so a full or read-only disk only makes this false.
 */
export function ignoreInGit(folder: string, ownEntries?: RegExp): boolean {
  const file = path.join(folder, FILE)
  try {
    const content = existsSync(file) ? readFileSync(file) : undefined
    // The file is not synced, so a power cut can leave it empty.
    if (content !== undefined && content.length > 0) return content.equals(CONTENT)
    const isShared =
      ownEntries !== undefined &&
      readdirSync(folder).some((name) => name !== FILE && !ownEntries.test(name))
    if (isShared || realpathSync(folder) === process.cwd()) return false
    if (content !== undefined) rmSync(file)
    writeFileSync(file, CONTENT, { flag: 'wx', mode: 0o600 })
    return true
  } catch {
    // The next start tries again.
    return false
  }
}
