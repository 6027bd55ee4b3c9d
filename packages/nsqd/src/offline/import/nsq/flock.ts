import fs from 'node:fs'

import { DataPathError } from '@tsq/daemon'

const LOCK = /^\d+: FLOCK +\S+ +\S+ +(-?\d+) +([0-9a-f]+):([0-9a-f]+):(\d+) /

/** @throws {DataPathError} if NSQ's nsqd is known to be running on the data path. */
export function refuseWhileNsqRuns(dataPath: string): void {
  const holder = flockHolder(dataPath)
  if (holder === undefined) return
  throw new DataPathError(dataPath, `is in use by another nsqd (process ${holder})`)
}

/**
 * Finds the process that holds a file lock on a folder, as NSQ's nsqd does on its data path. Undefined if there is none, or if the
 * system has no `/proc/locks`.
 */
export function flockHolder(folder: string): number | undefined {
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
