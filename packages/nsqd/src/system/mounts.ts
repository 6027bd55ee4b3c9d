// Linux's table of mounts, which says what a file's device number cannot.

import fs from 'node:fs'

import { isShortage } from '@tsq/protocol/system-errors'

export interface Mount {
  /** Unique for as long as a file is open on it. */
  readonly id: string
  readonly point: string
  /**
   * Equal for mounts that share their free space. The subvolumes of one btrfs and the datasets of
   * one ZFS pool do, although their files have different device numbers.
   */
  readonly pool: string
}

/** Empty on a system without such a table. @throws for a lack of descriptors or memory. */
export function readMounts(): Mount[] {
  try {
    return parseMounts(fs.readFileSync('/proc/self/mountinfo', 'utf8'))
  } catch (error) {
    if (isShortage(error)) throw error
    return []
  }
}

// line => id parent major:minor root mount-point options tag* "-" type source options
export function parseMounts(table: string): Mount[] {
  const lines = table.matchAll(/^(\d+) \d+ (\S+) \S+ (\S+) .*? - (\S+) ([^/ ]*)/gm)
  return Array.from(lines, ([, id, device, point, type, zfsPool]) => ({
    id: id!,
    point: point!.replaceAll(/\\(\d{3})/g, (_, octal: string) =>
      String.fromCodePoint(Number.parseInt(octal, 8)),
    ),
    pool: type === 'zfs' ? `zfs ${zfsPool}` : device!,
  }))
}

/** The mount that holds a folder: the deepest, and of those the latest. @throws file system errors. */
export function mountOf(folder: string, mounts: readonly Mount[]): Mount | undefined {
  const real = `${fs.realpathSync.native(folder)}/`
  return mounts
    .filter(({ point }) => point === '/' || real.startsWith(`${point}/`))
    .toSorted((a, b) => a.point.length - b.point.length)
    .at(-1)
}

/** Whether writing to one folder takes free space from the other. @throws file system errors. */
export function shareSpace(one: string, other: string, read = readMounts): boolean {
  if (fs.statSync(one).dev === fs.statSync(other).dev) return true
  const mounts = read()
  const pool = mountOf(one, mounts)?.pool
  return pool !== undefined && pool === mountOf(other, mounts)?.pool
}
