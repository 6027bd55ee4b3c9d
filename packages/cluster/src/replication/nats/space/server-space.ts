// How much a NATS server can still store. NATS reports its own limit, but not the free space of its disk.

import type { Volume } from '../../transport.ts'
import type { Monitored } from '../health/monitor.ts'

const MIB = 1024 * 1024
/** Besides checkpoints and dead letters, it must hold Raft logs, which grow to 8 MiB for each stream, and a rewritten block. */
const DISK_RESERVE = { share: 1 / 8, minBytes: 32 * MIB, maxBytes: 512 * MIB, maxShare: 1 / 4 }
const LIMIT_RESERVE = { share: 1 / 16, maxBytes: 128 * MIB }
const MIN_SPARE_SHARE = 1 / 16

/** The space under one limit of one server. */
export interface ServerSpace {
  readonly server: string
  /** Whether the limit is its disk. Otherwise it is `max_file_store`. */
  readonly isDisk: boolean
  readonly freeBytes: number
  /** The part of it that publishes must not use. */
  readonly reserveBytes: number
  /** By the server's streams. */
  readonly usedBytes: number
}

export type ServerUsage = Pick<Monitored, 'name' | 'limitBytes' | 'usedBytes' | 'storeFolder'>

/** The reserve follows what NATS could use, since other data may take most of a large disk. */
export function spaceOnDisk({ name, usedBytes = 0 }: ServerUsage, volume: Volume): ServerSpace {
  const { share, minBytes, maxBytes, maxShare } = DISK_RESERVE
  const { freeBytes, totalBytes } = volume
  const wantedBytes = Math.max((freeBytes + usedBytes) * share, minBytes)
  const reserveBytes = Math.floor(Math.min(wantedBytes, maxBytes, totalBytes * maxShare))
  return { server: name, isDisk: true, freeBytes, reserveBytes, usedBytes }
}

export function spaceUnderLimit(usage: ServerUsage): ServerSpace | undefined {
  const { name, limitBytes = 0, usedBytes } = usage
  if (limitBytes <= 0 || usedBytes === undefined) return undefined
  const reserveBytes = Math.min(limitBytes * LIMIT_RESERVE.share, LIMIT_RESERVE.maxBytes)
  return { server: name, isDisk: false, freeBytes: limitBytes - usedBytes, reserveBytes, usedBytes }
}

/** What publishes may still use. Negative within the reserve. */
export function roomOf({ freeBytes, reserveBytes }: ServerSpace): number {
  return freeBytes - reserveBytes
}

/**
 * The space that backlogs and the garbage between them share. It never reaches 0, so that a small topic
 * is not blamed for a full NATS.
 *
 * @param keptBytes the free space below which compaction no longer copies backlogs.
 */
export function spareOf(freeBytes: number, keptBytes: number): number {
  return Math.max(freeBytes - keptBytes, keptBytes * MIN_SPARE_SHARE)
}

/**
 * Leaves out a server that refusing publishes would not help: it has failed already, or other data has filled it. A quorum needs
 * only two servers, so one such machine must not stop the cluster. If there are more, all count.
 */
export function spacesToProtect(
  spaces: readonly ServerSpace[],
  unavailable: ReadonlySet<string>,
): readonly ServerSpace[] {
  const lost = new Set(unavailable)
  for (const space of spaces) {
    // Consumers cannot free all that NATS stores: padding and metadata stay.
    if (space.isDisk && (space.freeBytes < MIB || roomOf(space) + space.usedBytes / 2 < 0))
      lost.add(space.server)
  }
  return lost.size > 1 ? spaces : spaces.filter(({ server }) => !lost.has(server))
}
