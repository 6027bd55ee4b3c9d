import type { Steps } from '@tsq/broker'

import type { Kept, KeptTopic } from './kept.ts'
import { type Ledger, type Messages, Stretch } from './ledger.ts'

export interface Limits {
  /** A purge frees more than this. */
  readonly purgeBytes: number
  /** The same where it leaves nothing else to purge. */
  readonly lastPurgeBytes: number
  /** What is not needed may take this much, or as much as what is. */
  readonly unneededBytes: number
  /** Smaller stretches are joined up to this size. */
  readonly stretchBytes: number
  /** Copies on their way at a time. New messages of their topic wait behind them. */
  readonly copiedBytes: number
  /** Messages that are not pending are copied along where reading around them would take longer. */
  readonly gapBytes: number
  /** A stretch with more pending bytes is not copied forward. Unlimited by default. */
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

/** How finely the needed part of a range is estimated. */
const SAMPLES = 16

export type Due =
  /** Nothing up to this record is needed, but for what can be written again. */
  | { readonly what: 'purge'; readonly last: number }
  /** These keep too much else in the stream. */
  | { readonly what: 'copy'; readonly stretches: readonly Stretch[] }

interface Share {
  readonly stretch: Stretch
  /** Messages that are pending. */
  readonly needed: number
  /** What only counts until it is written again, and was last written here. */
  stated: number
}

/**
 * Finds what is to be done so that the stream does not grow. What is not pending now never will be again, so the ledger forgets it.
 *
 * @param last only records up to this one may go.
 */
export function* findDue(
  ledger: Ledger,
  last: number,
  kept: Kept,
  limits = LIMITS,
): Steps<Due | undefined> {
  // Some entries may not be whole yet, and the last record of all says where the stream stands.
  const end = Math.min(last, ledger.endStretch(), ledger.last - 1)
  ledger.stretches = joinSmall(ledger.stretches, end, limits.stretchBytes)
  const shares: Share[] = []
  for (const stretch of ledger.stretches) {
    if (stretch.last > end) break
    const needed = yield* neededBytes(stretch, kept)
    // It stays, and so does all behind it.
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
  // Or an idle stream with large checkpoints would be written anew for ever.
  if (free <= Math.max(least, stated)) return undefined
  return { what: 'purge', last: head.at(-1)!.stretch.last }
}

/** The stretches that have to go forward until what lies between needed messages is little enough. */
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

/** Joins neighbours up to `last`. Otherwise a stream with little traffic would have one for every few seconds. */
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

/** The old ones stay as they are: they may be about to be written to a file. */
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
