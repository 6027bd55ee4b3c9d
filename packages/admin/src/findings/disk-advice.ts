// What to do about a failed write, by its cause.

import { formatSize } from '@tsq/protocol'

import type { Choice } from './finding.ts'
import type { NodeReport } from './report.ts'
import { diskSpaceAdvice } from './space.ts'
import type { DISK_ADVICE } from './table.ts'

export const NO_SPACE = 'ENOSPC'
/** Errors that each file may have for a cause of its own, so that one report does not cover others. */
export const PER_FILE_CODES: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'ENOENT', 'EIO'])
/** Temporary files come and go, so a volume without inodes may report a few. */
const MIN_FREE_INODES = 16
/** A file system may refuse writes with this much free space. */
const UNUSABLE_BYTES = 1024 * 1024

const BY_CODE = {
  EACCES: 'owner',
  EPERM: 'policy',
  EMFILE: 'descriptors',
  ENFILE: 'system_descriptors',
  EDQUOT: 'quota',
  ENOENT: 'missing',
  EIO: 'device',
  ESTALE: 'moved',
  EROFS: 'read_only',
} as const

/** @param code the system's error code; empty if the node reports none. */
export function diskAdvice(code: string, report: NodeReport): Choice<typeof DISK_ADVICE> {
  if (code === NO_SPACE) return noSpaceAdvice(report)
  return { advice: Object.hasOwn(BY_CODE, code) ? BY_CODE[code as keyof typeof BY_CODE] : 'none' }
}

function noSpaceAdvice(report: NodeReport): Choice<typeof DISK_ADVICE> {
  const { node } = report
  const free = node?.disk_free_bytes ?? 0
  const roomBytes = 2 * (node?.disk_reserve_bytes ?? 0) + UNUSABLE_BYTES
  if (free <= roomBytes) return diskSpaceAdvice(report, roomBytes)
  if (lacksInodes(node)) return { advice: 'inodes' }
  // Without a present failure, the space has been freed since the refusal.
  if (node?.disk_error_code !== NO_SPACE && node?.disk_full !== true) return { advice: 'none' }
  return { advice: 'thin_pool', free: formatSize(free) }
}

export function lacksInodes(node: NodeReport['node']): boolean {
  return (node?.disk_free_inodes ?? Infinity) < MIN_FREE_INODES
}
