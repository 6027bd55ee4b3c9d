import type { Steps } from '@tsq/broker'

import { pendingBytes } from './pending-bytes.ts'
import type { ReplicationSource, SourceTopic } from '../stream/source.ts'
import { type StreamIndex, type Messages, PurgeRange } from '../stream/stream-index.ts'

export interface Limits {
  /** A purge must free more than this. */
  readonly purgeBytes: number
  /** A purge that leaves nothing else to purge need only free more than this many bytes. */
  readonly lastPurgeBytes: number
  /** Garbage is tolerated up to this size, or up to the size of the live data if that is larger. */
  readonly unneededBytes: number
  /** Lowers that tolerance, because NATS is short of room. Unlimited by default. */
  readonly maxGarbageBytes?: number
  /** How much is copied forward before a purge. By default {@link purgeBytes}. */
  readonly stepBytes?: number
  /** Smaller purge ranges are merged up to this size. */
  readonly purgeRangeBytes: number
  /** The limit on unacknowledged copies. New messages of the same topic queue behind them. */
  readonly copiedBytes: number
  /** Finished messages between pending ones are read too, up to this size, because skipping them would be slower. */
  readonly gapBytes: number
  /** A purge range with more pending bytes is not copied forward. Unlimited by default. */
  readonly maxCopyBytes?: number
  /** The size of the segments that a stream is restored to. Only tests set it. */
  readonly segmentBytes?: number
}

const MIB = 1024 * 1024

export const LIMITS: Limits = {
  purgeBytes: 16 * MIB,
  lastPurgeBytes: MIB,
  unneededBytes: 64 * MIB,
  purgeRangeBytes: 4 * MIB,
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

/** However short of room NATS is, a backlog is not copied forward for less garbage than this share of it. */
const MIN_GARBAGE_SHARE = 1 / 32

/**
 * The limits under which garbage and copies fit into the space that is left. Otherwise one large backlog
 * would let the finished messages of the stream's other topics fill NATS.
 */
export function limitsWithin(limits: Limits, spareBytes: number, streamBytes: number): Limits {
  if (spareBytes === Infinity) return limits
  return {
    ...limits,
    purgeBytes: Math.min(limits.purgeBytes, spareBytes / 4),
    unneededBytes: Math.min(limits.unneededBytes, spareBytes / 2),
    maxGarbageBytes: spareBytes / 2,
    // Each purge of a shard rewrites all its metadata, so many small steps would add to the garbage.
    stepBytes: Math.min(Math.max(limits.purgeBytes, streamBytes / 16), spareBytes / 4),
  }
}

/** How many message ranges are examined in one step. */
const RANGES_PER_STEP = 256

export type CompactionStep =
  /** The records up to `last` hold nothing live except metadata, which can be rewritten. */
  | { readonly what: 'purge'; readonly last: number }
  /** The pending messages in these ranges keep too much garbage from being purged. */
  | { readonly what: 'copy'; readonly purgeRanges: readonly PurgeRange[] }

interface RangeUsage {
  readonly purgeRange: PurgeRange
  /** Bytes of pending messages. */
  readonly needed: number
  /** Bytes of metadata whose latest version is in this range. */
  metadataBytes: number
}

/**
 * Chooses the next compaction step. Also drops finished message ranges from the index, since they never become pending again,
 * and counts what each topic holds.
 *
 * @param last the highest record that may be purged.
 */
export function* findNextStep(
  streamIndex: StreamIndex,
  last: number,
  source: ReplicationSource,
  limits = LIMITS,
): Steps<CompactionStep | undefined> {
  // Keep incomplete entries, and the last record, which marks the end of the stream.
  const end = Math.min(last, streamIndex.endPurgeRange(), streamIndex.last - 1)
  streamIndex.purgeRanges = joinSmall(streamIndex.purgeRanges, end, limits.purgeRangeBytes)
  // A smaller stream is never copied forward, so it only matters where its pending messages begin.
  const measures = streamIndex.bytes > limits.unneededBytes
  const usages: RangeUsage[] = []
  const byTopic = new Map<number, number>()
  let counted = 0
  for (const purgeRange of streamIndex.purgeRanges) {
    if (purgeRange.last > end) break
    const needed = yield* neededBytes(purgeRange, source, measures, byTopic)
    counted = purgeRange.last
    // Neither this range nor any later one can be purged.
    if (purgeRange.isOnlyCopy && needed > 0) break
    usages.push({ purgeRange, needed, metadataBytes: 0 })
  }
  streamIndex.recount(byTopic, counted)
  addMetadataBytes(usages, streamIndex)
  return findPurge(usages, limits) ?? findCopyForward(usages, limits)
}

function findPurge(usages: readonly RangeUsage[], limits: Limits): CompactionStep | undefined {
  const firstNeeded = usages.findIndex(({ needed }) => needed > 0)
  const head = firstNeeded === -1 ? usages : usages.slice(0, firstNeeded)
  let free = 0
  let metadataBytes = 0
  for (const usage of head) {
    free += freeBytes(usage)
    metadataBytes += usage.metadataBytes
  }
  const minBytes = firstNeeded === -1 ? limits.lastPurgeBytes : limits.purgeBytes
  // Otherwise an idle stream with large checkpoints would be rewritten forever.
  if (free <= Math.max(minBytes, metadataBytes)) return undefined
  return { what: 'purge', last: head.at(-1)!.purgeRange.last }
}

/** The ranges to copy forward so that the garbage between pending messages falls below the limit. */
function findCopyForward(
  usages: readonly RangeUsage[],
  limits: Limits,
): CompactionStep | undefined {
  let needed = 0
  let free = 0
  for (const usage of usages) {
    needed += usage.needed
    if (needed > 0) free += freeBytes(usage)
  }
  const { unneededBytes, maxGarbageBytes = Infinity } = limits
  const maxGarbage = Math.min(
    Math.max(needed, unneededBytes),
    Math.max(needed * MIN_GARBAGE_SHARE, maxGarbageBytes),
  )
  const purgeRanges: PurgeRange[] = []
  for (const usage of usages) {
    if (free <= maxGarbage || usage.needed > (limits.maxCopyBytes ?? Infinity)) break
    if (usage.needed > 0) purgeRanges.push(usage.purgeRange)
    if (purgeRanges.length > 0) free -= freeBytes(usage)
  }
  return purgeRanges.length === 0 ? undefined : { what: 'copy', purgeRanges }
}

function freeBytes({ purgeRange, needed, metadataBytes }: RangeUsage): number {
  return purgeRange.bytes - needed - metadataBytes
}

/**
 * @param measures whether to count the pending bytes. Otherwise a message range counts in full while any of it is pending.
 * @param byTopic gets each topic's part of the result added, by its epoch.
 */
function* neededBytes(
  purgeRange: PurgeRange,
  source: ReplicationSource,
  measures: boolean,
  byTopic: Map<number, number>,
): Steps<number> {
  let needed = 0
  for (const [epoch, ranges] of purgeRange.messages) {
    const topic = source.find(epoch)
    const pending = topic === undefined ? [] : yield* pendingRanges(ranges.values(), topic)
    // Replaced instead of modified, because it may be in the middle of being saved to `.home`.
    if (pending.length < ranges.size && purgeRange.messages.has(epoch)) {
      purgeRange.messages.set(epoch, new Map(pending.map((range) => [range.to, range])))
    }
    for (const [i, range] of pending.entries()) {
      const bytes = measures ? yield* pendingBytes(range, topic!) : range.bytes
      needed += bytes
      byTopic.set(epoch, (byTopic.get(epoch) ?? 0) + bytes)
      if ((i + 1) % RANGES_PER_STEP === 0) yield
    }
    yield
  }
  return needed
}

/**
 * Drops the finished ranges, and joins those between which the local log has no messages any more. Scattered messages that were copied
 * forward would otherwise keep a range each.
 */
function* pendingRanges(ranges: Iterable<Messages>, topic: SourceTopic): Steps<Messages[]> {
  const pending: Messages[] = []
  let count = 0
  for (const range of ranges) {
    if (++count % RANGES_PER_STEP === 0) yield
    const { from, to, bytes } = range
    if (!topic.hasPending(from, to)) continue
    const last = pending.at(-1)
    if (last === undefined || last.to > from || topic.count(last.to, from) > 0) pending.push(range)
    else pending[pending.length - 1] = { from: last.from, to, bytes: last.bytes + bytes }
  }
  return pending
}

function addMetadataBytes(usages: readonly RangeUsage[], streamIndex: StreamIndex): void {
  let at = 0
  for (const { record, bytes } of streamIndex.locations().toSorted((a, b) => a.record - b.record)) {
    while (at < usages.length && usages[at]!.purgeRange.last < record) at += 1
    if (at === usages.length) return
    usages[at]!.metadataBytes += bytes
  }
}

/** Merges adjacent ranges up to `last`. Otherwise a stream with little traffic would gain one every few seconds. */
function joinSmall(
  purgeRanges: readonly PurgeRange[],
  last: number,
  maxBytes: number,
): PurgeRange[] {
  const groups: PurgeRange[][] = []
  let bytes = 0
  for (const purgeRange of purgeRanges) {
    const size = purgeRange.isOnlyCopy ? Infinity : purgeRange.bytes
    bytes += size
    if (purgeRange.last <= last && bytes <= maxBytes && groups.length > 0) {
      groups.at(-1)!.push(purgeRange)
    } else {
      groups.push([purgeRange])
      bytes = size
    }
  }
  return groups.map((group) => (group.length === 1 ? group[0]! : joined(group)))
}

/** Does not modify the originals, which may be in the middle of being saved to `.home`. */
function joined(group: readonly PurgeRange[]): PurgeRange {
  const merged = new PurgeRange(group.at(-1)!.last, 0)
  for (const { bytes, messages } of group) {
    merged.bytes += bytes
    for (const [epoch, ranges] of messages) {
      for (const range of ranges.values()) merged.add(epoch, range)
    }
  }
  return merged
}
