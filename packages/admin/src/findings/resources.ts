// Findings about what runs out: disk space, log output and certificates. The alert rules have the same limits.

import {
  countText,
  DAY_MS,
  finding,
  type Finding,
  HOUR_MS,
  listed,
  notChecked,
  waitText,
} from './finding.ts'
import type { NodeReport } from './report.ts'
import { diskSpaceAdvice } from './space.ts'

const MIN_FREE_SHARE = 0.1
/** A large disk with this much room is not almost full, whatever the share. */
const AMPLE_FREE_BYTES = 10 * 1024 ** 3
const EXPIRING_MS = 14 * DAY_MS
const FILLING = { withinMs: 4 * HOUR_MS, maxFreeShare: 0.5 }
/** nsqd reads the free space every few seconds, unless its file system hangs. */
const OUTDATED_MS = 60_000
/** Less than this is no room, however small the reserve is. */
const MIN_ROOM_BYTES = 1024 ** 2

export function resourceFindings(nodes: readonly NodeReport[]): Finding[] {
  const certificates = nodes.flatMap(({ address, node }) =>
    (node?.certificates ?? []).map(({ flag, expires_in_ms: leftMs }) => ({
      owner: address,
      flag,
      leftMs,
    })),
  )
  return [
    ...fillingFindings(nodes),
    ...unknownSpaceFindings(nodes),
    ...nodes.flatMap(logFindings),
    ...[...Map.groupBy(certificates, ({ flag }) => flag)].flatMap(([flag, all]) =>
      certificateFindings(`The certificate in --${flag}`, all, 'nsqd'),
    ),
  ]
}

function fillingFindings(nodes: readonly NodeReport[]): Finding[] {
  const filling = nodes
    .map((report) => ({
      report,
      ms: report.node?.disk_full_in_ms ?? Infinity,
      roomBytes: FILLING.maxFreeShare * (report.node?.disk_size_bytes ?? 0),
    }))
    .filter(
      ({ report: { health, node }, ms, roomBytes }) =>
        health === 'OK' && (node?.disk_free_bytes ?? Infinity) < roomBytes && ms < FILLING.withinMs,
    )
    .toSorted((a, b) => a.ms - b.ms)
  const [first] = filling
  if (first === undefined) return []
  const times = filling.map(({ report, ms }) => `on ${report.address} in ${waitText(ms)}`)
  return [
    finding('DISK_FILLING', {
      cause: `At the current rate, the disk is full ${listed(times)}.`,
      ...diskSpaceAdvice(first.report, first.roomBytes),
      link: '/nodes',
    }),
  ]
}

function unknownSpaceFindings(nodes: readonly NodeReport[]): Finding[] {
  const unknown = nodes.filter(
    ({ node }) => node?.disk_free_bytes === null || (node?.disk_age_ms ?? 0) > OUTDATED_MS,
  )
  if (unknown.length === 0) return []
  const what = `the free disk space of ${listed(unknown.map(({ address }) => address))}`
  return [
    notChecked(what, 'The file system has not reported it within the last minute.', 'free_space'),
  ]
}

function logFindings({ address, node }: NodeReport): Finding[] {
  const count = node?.log_lost_line_count ?? 0
  const lost = `has lost ${countText(count)} log ${count === 1 ? 'line' : 'lines'} since its start`
  if (node?.log_error !== undefined) {
    const cause = `${address} cannot write its log (${node.log_error})${count > 0 ? `, and ${lost}` : ''}.`
    return [finding('LOG_FAILING', { cause, advice: 'output' })]
  }
  if (count === 0) return []
  const cause = `${address} ${lost}. Its log works again.`
  return [finding('LOG_LINES_LOST', { cause, advice: 'none' })]
}

export function isAlmostFull(freeBytes = Infinity, sizeBytes = 0): boolean {
  return freeBytes < ampleBytes(sizeBytes)
}

/** The free space from which a disk is not almost full. */
export function ampleBytes(sizeBytes: number): number {
  return Math.min(MIN_FREE_SHARE * sizeBytes, AMPLE_FREE_BYTES)
}

/**
 * Whether a node's disk has no room. nsqd itself notices only once a write is refused.
 * Retained history may fill a disk up to the reserve, so only half of that is required.
 */
export function isOutOfSpace(node: NodeReport['node']): boolean {
  if (node === undefined) return false
  const free = node.disk_free_bytes ?? Infinity
  const needed = Math.max(node.disk_reserve_bytes / 2, MIN_ROOM_BYTES)
  return node.disk_full || (free < needed && isAlmostFull(free, node.disk_size_bytes ?? 0))
}

interface Certificate {
  readonly owner: string
  readonly leftMs: number
}

/** One finding for those that have expired, and one for those that will soon. */
export function certificateFindings(
  what: string,
  all: readonly Certificate[],
  advice: 'nsqd' | 'nats',
): Finding[] {
  const due = all.filter(({ leftMs }) => leftMs < EXPIRING_MS)
  const expired = due.filter(({ leftMs }) => leftMs <= 0)
  const expiring = due.filter(({ leftMs }) => leftMs > 0).toSorted((a, b) => a.leftMs - b.leftMs)
  const found: Finding[] = []
  if (expired.length > 0) {
    const cause = `${what} has expired on ${listed(expired.map(({ owner }) => owner))}, so new connections that verify it fail.`
    found.push(finding('CERTIFICATE_EXPIRED', { cause, advice }))
  }
  if (expiring.length > 0) {
    const cause = `${what} expires ${listed(expiring.map(({ owner, leftMs }) => `on ${owner} in ${waitText(leftMs)}`))}.`
    found.push(finding('CERTIFICATE_EXPIRING', { cause, advice }))
  }
  return found
}
