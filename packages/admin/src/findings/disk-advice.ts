// What to do about a failed write, by its cause.

import { formatSize } from '@tsq/protocol'

import type { NodeReport } from './report.ts'
import { fullDiskSteps } from './resources.ts'

export const NO_SPACE = 'ENOSPC'
/** Errors that each file may have for a cause of its own, so that one report does not cover others. */
export const PER_FILE_CODES: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'ENOENT', 'EIO'])
/** Temporary files come and go, so a volume without inodes may report a few. */
const MIN_FREE_INODES = 16
/** A file system may refuse writes with this much free space. */
const UNUSABLE_BYTES = 1024 * 1024

const OWNER =
  "Correct the owner and permissions of the data path's files and folders, for nsqd's user"
const MOVED =
  'Do not restart nsqd yet: it would not find its messages. If its volume was detached, mount it again. If a volume was mounted over its data, unmount that one. nsqd then recovers by itself. Drain it before you change volumes; that moves no schedules, settings or history.'
const READ_ONLY =
  'The volume is read-only. Check the kernel log for the reason. After a file system error, stop nsqd, unmount the volume, repair it (fsck) and mount it again. Otherwise mount it for writing; nsqd then recovers by itself.'
const BY_CODE: Readonly<Record<string, string>> = {
  EACCES: OWNER,
  EPERM: `${OWNER}, and check for an immutable flag or a security policy`,
  EMFILE: 'nsqd has no free file descriptors. Close connections, or raise its limit (ulimit -n)',
  ENFILE: 'The machine has no free file descriptors. Raise fs.file-max, or stop what uses them',
  EDQUOT: "Raise the disk quota of nsqd's user, for blocks or inodes, or let consumers catch up",
  ENOENT: 'Check that the volume is mounted, and that nothing has removed its folders',
  EIO: 'Check the kernel log, and repair the disk',
}

/** @param code the system's error code; empty if the node reports none. */
export function diskAdvice(code: string, node: NodeReport['node']): string {
  if (code === NO_SPACE) return noSpaceAdvice(node)
  if (code === 'ESTALE') return MOVED
  if (code === 'EROFS') return READ_ONLY
  const steps = Object.hasOwn(BY_CODE, code) ? BY_CODE[code] : 'Free disk space or repair the disk'
  return `${steps}; nsqd then recovers by itself.`
}

function noSpaceAdvice(node: NodeReport['node']): string {
  const free = node?.disk_free_bytes ?? 0
  const hasBlocks = free > 2 * (node?.disk_reserve_bytes ?? 0) + UNUSABLE_BYTES
  if (!hasBlocks) return fullDiskSteps(node)
  if ((node?.disk_free_inodes ?? Infinity) < MIN_FREE_INODES) {
    return 'The volume has no free inodes ("df -i"). Remove files of other programs or unused topics, or enlarge it; nsqd then recovers by itself.'
  }
  // The measurement may be older than the failure, so the usual steps still apply.
  const isUnexplained = node?.disk_error_code === NO_SPACE
  return isUnexplained
    ? `${fullDiskSteps(node)} If the volume still has ${formatSize(free)} free, check the thin pool or the storage below it.`
    : fullDiskSteps(node)
}
