// Findings about what runs out: disk space and certificates. The alert rules have the same limits.

import { type Finding, listed, waitText } from './finding.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const MIN_FREE_SHARE = 0.1
/** A large disk with this much room is not almost full, whatever the share. */
const AMPLE_FREE_BYTES = 10 * 1024 ** 3
const EXPIRING_MS = 14 * DAY_MS

export function isAlmostFull(freeBytes = Infinity, sizeBytes = 0): boolean {
  return freeBytes < Math.min(MIN_FREE_SHARE * sizeBytes, AMPLE_FREE_BYTES)
}

interface Certificate {
  readonly owner: string
  readonly leftMs: number
}

/** One finding for those that have expired, and one for those that will soon. */
export function certificateFindings(
  what: string,
  all: readonly Certificate[],
  next: string,
): Finding[] {
  const due = all.filter(({ leftMs }) => leftMs < EXPIRING_MS)
  const expired = due.filter(({ leftMs }) => leftMs <= 0)
  const expiring = due.filter(({ leftMs }) => leftMs > 0).toSorted((a, b) => a.leftMs - b.leftMs)
  const found: Finding[] = []
  if (expired.length > 0) {
    const cause = `${what} has expired on ${listed(expired.map(({ owner }) => owner))}, so new connections that verify it fail.`
    found.push({ code: 'CERTIFICATE_EXPIRED', level: 'warning', cause, next })
  }
  if (expiring.length > 0) {
    const cause = `${what} expires ${listed(expiring.map(({ owner, leftMs }) => `on ${owner} in ${longWaitText(leftMs)}`))}.`
    found.push({ code: 'CERTIFICATE_EXPIRING', level: 'notice', cause, next })
  }
  return found
}

function longWaitText(ms: number): string {
  if (ms >= 2 * DAY_MS) return `${Math.floor(ms / DAY_MS)} days`
  return ms >= 2 * HOUR_MS ? `${Math.floor(ms / HOUR_MS)} hours` : waitText(ms)
}
