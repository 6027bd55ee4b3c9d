import type { Steps } from '@tsq/broker'

import type { Kept, KeptTopic } from './kept.ts'
import { type Ledger, type Messages, Stretch } from './ledger.ts'

export interface Limits {
  /** A purge must free more than this. */
  readonly purgeBytes: number
  /** The same threshold for a purge that leaves nothing else to purge. */
  readonly lastPurgeBytes: number
  /** Garbage is tolerated up to this size, or up to the size of the live data if that is larger. */
  readonly unneededBytes: number
  /** Smaller purge ranges are merged up to this size. */
  readonly stretchBytes: number
  /** The limit on unacknowledged copies. New messages of the same topic queue behind them. */
  readonly copiedBytes: number
  /** Finished messages between pending ones are copied too, up to this size, because skipping them would be slower. */
  readonly gapBytes: number
  /** A purge range with more pending bytes is not copied forward. Unlimited by default. */
  readonly maxCopyBytes?: number
}

const MIB = 1024 * 1024

export const LIMITS: Limits = {
  purgeBytes: 16 * MIB,
  lastPurgeBytes: MIB,
  unneededBytes: 64 * MIB,
  stretchBytes: 4 * MIB,
  copiedBytes: MIB,
  gapBytes: 4 * 1024,
}

/** While NATS is full, small gains count, and copies must fit into the reserve. */
export const LIMITS_WHEN_FULL: Limits = {
  ...LIMITS,
  purgeBytes: MIB / 4,
  lastPurgeBytes: MIB / 4,
  unneededBytes: MIB,
  maxCopyBytes: MIB,
}

/** Samples per message range when estimating its pending share. */
const SAMPLES = 16

export type Due =
  /** The records up to `last` hold nothing live except metadata, which can be rewritten. */
  | { readonly what: 'purge'; readonly last: number }
  /** The pending messages in these ranges keep too much garbage from being purged. */
  | { readonly what: 'copy'; readonly stretches: readonly Stretch[] }

interface Share {
  readonly stretch: Stretch
  /** Bytes of pending messages. */
  readonly needed: number
  /** Bytes of metadata whose latest version is in this range. */
  stated: number
}

/**
 * Chooses the next compaction step. Also drops finished message ranges from the index, since they never become pending again.
 *
 * @param last the highest record that may be purged.
 */
export function* findDue(
  ledger: Ledger,
  last: number,
  kept: Kept,
  limits = LIMITS,
): Steps<Due | undefined> {
  // Keep incomplete entries, and the last record, which marks the end of the stream.
  const end = Math.min(last, ledger.endStretch(), ledger.last - 1)
  ledger.stretches = joinSmall(ledger.stretches, end, limits.stretchBytes)
  const shares: Share[] = []
  for (const stretch of ledger.stretches) {
    if (stretch.last > end) break
    const needed = yield* neededBytes(stretch, kept)
    // Neither this range nor any later one can be purged.
    if (stretch.isOnlyCopy && needed > 0) break
    shares.push({ stretch, needed, stated: 0 })
  }
  addStated(shares, ledger)
  return findPurge(shares, limits) ?? findCopies(shares, limits)
}

function findPurge(shares: readonly Share[], limits: Limits): Due | undefined {
  const firstNeeded = shares.findIndex(({ needed }) => needed > 0)
  const head = firstNeeded === -1 ? shares : shares.slice(0, firstNeeded)
  let free = 0
  let stated = 0
  for (const share of head) {
    free += freeBytes(share)
    stated += share.stated
  }
  const least = firstNeeded === -1 ? limits.lastPurgeBytes : limits.purgeBytes
  // Otherwise an idle stream with large checkpoints would be rewritten forever.
  if (free <= Math.max(least, stated)) return undefined
  return { what: 'purge', last: head.at(-1)!.stretch.last }
}

/** The ranges to copy forward so that the garbage between pending messages falls below the limit. */
function findCopies(shares: readonly Share[], limits: Limits): Due | undefined {
  let needed = 0
  let free = 0
  for (const share of shares) {
    needed += share.needed
    if (needed > 0) free += freeBytes(share)
  }
  const most = Math.max(needed, limits.unneededBytes)
  const stretches: Stretch[] = []
  for (const share of shares) {
    if (free <= most || share.needed > (limits.maxCopyBytes ?? Infinity)) break
    if (share.needed > 0) stretches.push(share.stretch)
    if (stretches.length > 0) free -= freeBytes(share)
  }
  return stretches.length === 0 ? undefined : { what: 'copy', stretches }
}

function freeBytes({ stretch, needed, stated }: Share): number {
  return stretch.bytes - needed - stated
}

function* neededBytes(stretch: Stretch, kept: Kept): Steps<number> {
  let needed = 0
  for (const [epoch, ranges] of stretch.messages) {
    const topic = kept.find(epoch)
    for (const [end, range] of ranges) {
      const bytes = topic === undefined ? 0 : pendingBytes(range, topic)
      if (bytes === 0) ranges.delete(end)
      needed += bytes
    }
    yield
  }
  return needed
}

/** An estimate; 0 only if nothing is pending. */
function pendingBytes({ from, to, bytes }: Messages, topic: KeptTopic): number {
  const step = Math.ceil((to - from) / SAMPLES)
  let pending = 0
  for (let at = from; at < to; at += step) {
    const end = Math.min(at + step, to)
    if (topic.hasPending(at, end)) pending += end - at
  }
  return (bytes * pending) / (to - from)
}

function addStated(shares: readonly Share[], ledger: Ledger): void {
  let at = 0
  for (const { record, bytes } of ledger.places().toSorted((a, b) => a.record - b.record)) {
    while (at < shares.length && shares[at]!.stretch.last < record) at += 1
    if (at === shares.length) return
    shares[at]!.stated += bytes
  }
}

/** Merges adjacent ranges up to `last`. Otherwise a stream with little traffic would gain one every few seconds. */
function joinSmall(stretches: readonly Stretch[], last: number, mostBytes: number): Stretch[] {
  const groups: Stretch[][] = []
  let bytes = 0
  for (const stretch of stretches) {
    const size = stretch.isOnlyCopy ? Infinity : stretch.bytes
    bytes += size
    if (stretch.last <= last && bytes <= mostBytes && groups.length > 0) {
      groups.at(-1)!.push(stretch)
    } else {
      groups.push([stretch])
      bytes = size
    }
  }
  return groups.map((group) => (group.length === 1 ? group[0]! : joined(group)))
}

/** Does not modify the originals, which may be in the middle of being saved to `.home`. */
function joined(group: readonly Stretch[]): Stretch {
  const whole = new Stretch(group.at(-1)!.last, 0)
  for (const { bytes, messages } of group) {
    whole.bytes += bytes
    for (const [epoch, ranges] of messages) {
      for (const range of ranges.values()) whole.add(epoch, range)
    }
  }
  return whole
}
