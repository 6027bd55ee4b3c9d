import { execFileSync } from 'node:child_process'
import type { StatsFs } from 'node:fs'

export interface VolumeSpace {
  /** What a process without privileges may still write. */
  readonly freeBytes: number
  readonly totalBytes: number
  /** Set if this process may also use the blocks that are reserved for root. */
  readonly writableBytes?: number
}

/** Node reports `frsize` only in its newest versions. */
type Statfs = Pick<StatsFs, 'type' | 'bsize' | 'blocks' | 'bavail'> & {
  readonly frsize?: number
  readonly bfree?: number
}

/** Linux's type for FUSE file systems, virtiofs among them. */
const FUSE = 0x65735546
/** The types of ext4, and of overlayfs, which reports the numbers of the file system below. */
const WITH_ROOT_BLOCKS = new Set([0xef53, 0x794c7630])
/** Free blocks that ext4 withholds even from root: 2 % of the device, whose size is a little more than is reported. */
const WITHHELD = { share: 0.025, maxBlocks: 4_096 }
const STAT_TIMEOUT_MS = 2_000

/** By folder, for the file systems that `stat` had to be asked about. */
const fuseUnits = new Map<string, number | undefined>()

/**
 * Converts the result of `statfs` to bytes. Blocks are counted in units of `frsize`. That equals `bsize` except on FUSE,
 * where Docker Desktop's bind mounts have a `bsize` that is 256 times as large.
 *
 * @returns undefined if the file system reports zeros, as some network and FUSE ones do.
 */
export function volumeSpace(
  folder: string,
  stats: Statfs,
  isRoot = process.geteuid?.() === 0,
): VolumeSpace | undefined {
  if (stats.blocks === 0) return undefined
  const unit = stats.frsize || (stats.type === FUSE && fuseUnit(folder)) || stats.bsize
  const space = { freeBytes: stats.bavail * unit, totalBytes: stats.blocks * unit }
  if (!isRoot || !WITH_ROOT_BLOCKS.has(stats.type)) return space
  const withheld = Math.min(Math.ceil(stats.blocks * WITHHELD.share), WITHHELD.maxBlocks)
  const blocks = (stats.bfree ?? 0) - withheld
  return blocks > stats.bavail ? { ...space, writableBytes: blocks * unit } : space
}

function fuseUnit(folder: string): number | undefined {
  if (!fuseUnits.has(folder)) fuseUnits.set(folder, readFrsize(folder))
  return fuseUnits.get(folder)
}

function readFrsize(folder: string): number | undefined {
  try {
    const options = { encoding: 'utf8', stdio: 'pipe', timeout: STAT_TIMEOUT_MS } as const
    return Number(execFileSync('stat', ['-f', '-c', '%S', '--', folder], options))
  } catch {
    // An image without `stat`.
    return undefined
  }
}
