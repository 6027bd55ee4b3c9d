// NSQ's nsqd holds flock(2) on its data path. Only taking that lock proves that it is free:
// /proc/locks omits the processes of other containers, and names another device on btrfs.

import fs from 'node:fs'

import { DataPathError, holdsFolderLock, lockFile } from '@tsq/daemon'

const LOCK = /^\d+: FLOCK +\S+ +\S+ +(-?\d+) +([0-9a-f]+):([0-9a-f]+):(\d+) /

/** @throws {DataPathError} if NSQ's nsqd is known to be running on the data path. */
export function refuseWhileNsqRuns(dataPath: string): void {
  const holder = flockHolder(dataPath)
  if (holder !== undefined) throw inUse(dataPath, holder)
}

/**
 * Runs `work` under NSQ's lock, so that NSQ is not running and cannot start.
 *
 * @throws {DataPathError} if the lock is held, or cannot be taken on this system.
 */
export function excludingNsq<T>(dataPath: string, work: () => T): T {
  const lock = lockFolder(dataPath)
  if (lock === 'busy') throw inUse(dataPath, listedHolder(dataPath) ?? 'unknown')
  if (lock === 'unsupported') {
    throw new DataPathError(
      dataPath,
      'may be in use by NSQ: the "flock" command is missing or does not work there. Install util-linux, or run this on the host',
    )
  }
  try {
    return work()
  } finally {
    fs.closeSync(lock)
  }
}

/** The id of the other process that has locked a folder. Undefined if none is known to. */
export function flockHolder(folder: string): number | 'unknown' | undefined {
  if (holdsFolderLock(folder)) return undefined
  const lock = lockFolder(folder)
  if (lock === 'busy') return listedHolder(folder) ?? 'unknown'
  if (lock === 'unsupported') return listedHolder(folder)
  fs.closeSync(lock)
  return undefined
}

function lockFolder(folder: string): ReturnType<typeof lockFile> {
  try {
    // The dot follows a symbolic link.
    return lockFile(`${folder}/.`)
  } catch (error) {
    // macOS takes the lock while it opens the folder.
    if ((error as NodeJS.ErrnoException).code === 'ENOTSUP') return 'unsupported'
    throw new DataPathError(folder, `cannot be opened: ${(error as Error).message}`, error)
  }
}

function inUse(dataPath: string, holder: number | string): DataPathError {
  return new DataPathError(dataPath, `is in use by another nsqd (process ${holder})`)
}

function listedHolder(folder: string): number | undefined {
  let locks: string
  try {
    locks = fs.readFileSync('/proc/locks', 'latin1')
  } catch {
    return undefined
  }
  const { dev, ino } = fs.statSync(folder)
  // Linux packs major and minor number into one.
  const major = Math.floor(dev / 0x100) & 0xfff
  const minor = (dev & 0xff) | (Math.floor(dev / 0x1000) & 0xfff00)
  for (const line of locks.split('\n')) {
    const match = LOCK.exec(line)
    if (match === null || Number(match[4]) !== ino) continue
    const isSameDevice =
      Number.parseInt(match[2]!, 16) === major && Number.parseInt(match[3]!, 16) === minor
    if (isSameDevice) return Number(match[1])
  }
  return undefined
}
