// While a volume is detached, every name on it gives ENOENT, and its folders list as empty. A
// topic's folder and the folder of all topics are never empty, which tells the two cases apart.

import path from 'node:path'

import type { LogFiles } from '../files.ts'

type Lister = Pick<LogFiles, 'list'>

/** Whether a file is known not to exist, even if its folder was removed. @throws file system errors. */
export function isAbsent(files: Lister, file: string): boolean {
  const folder = path.dirname(file)
  const names = files.list(folder)
  if (names.length > 0) return !names.includes(path.basename(file))
  return files.list(path.dirname(folder)).length > 0
}

/** Lists a folder that is never empty. @throws if its volume is away, and file system errors. */
export function listPresent(files: Lister, folder: string): string[] {
  const names = files.list(folder)
  if (names.length > 0) return names
  const message = `ENOENT: ${folder} is missing or empty; its volume may be detached`
  throw Object.assign(new Error(message), { code: 'ENOENT' })
}

/**
 * Whether a file can be opened, which shows that its volume is there. Unlike a listing, this takes
 * no longer in a folder with thousands of entries. False proves nothing: list the folder then.
 */
export function canOpen(files: Pick<LogFiles, 'open' | 'close'>, file: string): boolean {
  try {
    files.close(files.open(file, 'read'))
    return true
  } catch {
    return false
  }
}
