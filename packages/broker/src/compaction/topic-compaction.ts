import path from 'node:path'

import { isFull } from '@tsq/protocol/system-errors'

import { isDefect } from '../base/assert.ts'
import { MAX_SKIPPED } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { Segment } from '../log/disk/segment.ts'
import type { Segments } from '../log/disk/segments.ts'
import { writableBytesOf } from '../log/files.ts'
import type { Steps } from '../base/steps.ts'
import type { Ballast } from './ballast.ts'
import type { CompactedPart } from './compacted-part.ts'
import { LiveMessages } from './live-messages.ts'
import { boundLive, type LiveSize, measureLive } from './live-runs.ts'
import { Rewrite, UNVERIFIED } from './rewrite.ts'
import { Shrink } from './shrink.ts'
import type { Task } from './task.ts'

/** A segment is rewritten once at most this share is live, so no more is copied than is freed. */
const LIVE_SHARE = 1 / 2
const LIVE_SHARE_UNDER_PRESSURE = 3 / 4
/**
 * A segment that is being drained out of log order is rewritten once at most this share of its
 * messages is live. Each rewrite reads the segment and discards its frame directories, so a rewrite
 * at each halving would read several times what is delivered.
 */
const LIVE_SHARE_OUT_OF_ORDER = 1 / 8
/** A segment below this size is merged with its neighbours, and is not sealed for being idle. */
const SMALL_BYTES = 1024 * 1024
/** A segment below this size is not worth a rewrite of its own. */
const TINY_BYTES = 16 * 1024
/** How many small segments in a row are merged even though nothing is freed. */
const MERGE_COUNT = 4
/** Most segments are fully settled this long after the last cursor left, and need no rewrite. */
const GRACE_MS = 1_000
/** A segment that is being written or consumed is compacted only after this long without use. */
const IDLE_MS = 10_000
const RETRY_MS = 60_000

interface SegmentState {
  /** The end of the segment, and the lowest cursor clamped to it, since `sinceMs`. */
  end: number
  cursor: number
  sinceMs: number
  retryAtMs: number
  /** When routine compaction may try again after its draft did not fit. */
  rewriteAtMs: number
  /** The last attempt to shrink it. One that succeeds replaces the segment, and so its state. */
  attempt: { readonly conditions: string; readonly freeBytes: number } | undefined
  /** The last measurement. `count` is how many messages may have been live at `atMs`. */
  measured: (LiveSize & { readonly count: number; readonly atMs: number }) | undefined
}

/** Adjacent segments that become one. */
interface Group {
  readonly sources: Segment[]
  liveBytes: number
  freesSpace: boolean
}

/** Decides which segments of a topic are compacted, and when. */
export class TopicCompaction {
  /** Whether another pass may find work even if the topic does not change. */
  isWaiting = false
  readonly #topic: CompactedPart
  readonly #context: LogContext
  readonly #segments: Segments
  readonly #smallBytes: number
  readonly #tinyBytes: number
  readonly #states = new WeakMap<Segment, SegmentState>()

  constructor(topic: CompactedPart, context: LogContext) {
    this.#topic = topic
    this.#context = context
    this.#segments = topic.log.segments!
    this.#smallBytes = Math.min(SMALL_BYTES, context.options.maxBytesPerFile / 4)
    this.#tinyBytes = Math.min(TINY_BYTES, this.#smallBytes)
  }

  /** False for a log that is too small to gain anything. */
  get isWorthAPass(): boolean {
    const { list, active } = this.#segments
    return list.length > 1 || (list[0]?.bytes ?? 0) >= (active ? this.#smallBytes : this.#tinyBytes)
  }

  closeSealed(): void {
    const { list, active } = this.#segments
    for (const segment of list) if (segment !== active) this.#context.openFiles.forget(segment.file)
  }

  /** Rewrites sparse segments and merges small ones, once they are no longer in use. */
  *pass(): Task<void> {
    this.isWaiting = this.#topic.cleaner.hasPins
    const end = this.#topic.cleaner.compactableEnd
    const ready = this.#candidates(end, this.#smallBytes).filter((segment) =>
      this.#isQuiet(segment),
    )
    if (ready.length === 0) return
    const live = yield* LiveMessages.of(this.#topic, end)
    let group: Group | undefined
    for (const segment of ready) {
      const liveBytes = yield* this.#sizeIfSparse(segment, live, end, false)
      const isSmall = segment.bytes < this.#smallBytes && this.#isUsable(segment)
      if (liveBytes === undefined && !isSmall) continue
      const bytes = liveBytes ?? segment.bytes
      if (group === undefined || !this.#canJoin(group, segment, bytes, live)) {
        if (group !== undefined) yield* this.#compact(group, live)
        group = { sources: [], liveBytes: 0, freesSpace: false }
      }
      group.sources.push(segment)
      group.liveBytes += bytes
      group.freesSpace ||= liveBytes !== undefined
    }
    if (group !== undefined) yield* this.#compact(group, live)
  }

  /**
   * Frees space at once. It shrinks one segment at a time, since that needs the least room. Must run
   * without pauses.
   */
  *reclaim(isEnough: () => boolean, ballast: Ballast | undefined): Task<void> {
    const end = this.#topic.cleaner.compactableEnd
    const candidates = this.#candidates(end, this.#tinyBytes)
    if (candidates.length === 0) return
    // Keeping the log's last message would prevent truncation, so a full disk does without it.
    const live = yield* LiveMessages.of(this.#topic, end, !this.#context.disk.isRoomWanted)
    for (const segment of candidates) {
      if (isEnough()) return
      const liveBytes = yield* this.#sizeIfSparse(segment, live, end, true)
      if (liveBytes === undefined) continue
      const state = this.#stateOf(segment)
      const isSteady = this.#context.clock.now() >= state.measured!.atMs + GRACE_MS
      if (!this.#isNewAttempt(segment, state, isSteady)) continue
      try {
        yield* new Shrink(this.#topic, this.#context, segment, liveBytes, live, ballast).run(
          isSteady,
        )
      } catch (error) {
        this.#failed([segment], error as Error)
      }
    }
  }

  /**
   * Records an attempt to shrink a segment. False if it would fail like the last one, after reading
   * the segment several times. The free space does not show a quota, so a successful write to any
   * log counts as a change too.
   */
  #isNewAttempt(segment: Segment, state: SegmentState, isSteady: boolean): boolean {
    const { disk, metrics } = this.#context
    const conditions = [
      state.measured!.count,
      state.retryAtMs,
      isSteady,
      disk.isRoomWanted,
      metrics.commits,
      metrics.compactions,
      this.#segments.list.length,
    ].join()
    const freeBytes = this.#freeBytes(segment)
    if (state.attempt?.conditions === conditions && freeBytes <= state.attempt.freeBytes)
      return false
    state.attempt = { conditions, freeBytes }
    return true
  }

  #freeBytes({ file }: Segment): number {
    return writableBytesOf(this.#context.openFiles.files.space?.(path.dirname(file)))
  }

  #candidates(end: number, minActiveBytes: number): Segment[] {
    const { list, active } = this.#segments
    return list.filter(
      (segment, i) =>
        segment.endSequence <= end &&
        // Damage can leave a segment that overlaps the next. If it were compacted, recovery would
        // take the next segment for a leftover source, and remove it.
        segment.endSequence <= (list[i + 1]?.firstSequence ?? Infinity) &&
        segment.endSequence - segment.firstSequence <= MAX_SKIPPED &&
        (segment !== active || segment.bytes >= minActiveBytes) &&
        this.#isUsable(segment),
    )
  }

  #isUsable(segment: Segment): boolean {
    if (segment.isRemoved || segment.hasUnreadable || segment.indexEntryCount === 0) return false
    if (UNVERIFIED.has(segment)) return false
    return this.#isDueElseReschedule(this.#stateOf(segment).retryAtMs)
  }

  #isQuiet(segment: Segment): boolean {
    const { firstSequence, endSequence: end } = segment
    const cursor = Math.min(Math.max(this.#topic.cleaner.lowestCursor, firstSequence), end)
    const state = this.#stateOf(segment)
    if (state.cursor !== cursor) {
      state.cursor = cursor
      state.sinceMs = this.#context.clock.now()
    }
    const isInUse = segment === this.#segments.active || (cursor > firstSequence && cursor < end)
    return this.#isDueElseReschedule(state.sinceMs + (isInUse ? IDLE_MS : GRACE_MS))
  }

  /** Whether the time `atMs` has come. If not, requests another pass. */
  #isDueElseReschedule(atMs: number): boolean {
    if (this.#context.clock.now() >= atMs) return true
    this.isWaiting = true
    return false
  }

  #stateOf(segment: Segment): SegmentState {
    let state = this.#states.get(segment)
    if (state?.end !== segment.endSequence) {
      const sinceMs = this.#context.clock.now()
      state = {
        end: segment.endSequence,
        cursor: 0,
        sinceMs,
        retryAtMs: 0,
        rewriteAtMs: 0,
        attempt: undefined,
        measured: undefined,
      }
      this.#states.set(segment, state)
    }
    return state
  }

  /** The live bytes of a segment that is worth a rewrite, else undefined. Seals such a segment. */
  *#sizeIfSparse(
    segment: Segment,
    live: LiveMessages,
    end: number,
    isUrgent: boolean,
  ): Steps<number | undefined> {
    const { firstSequence, endSequence, messageCount, bytes } = segment
    const unsettled = live.unsettledIn(firstSequence, endSequence)
    const unread = live.unreadIn(firstSequence, endSequence)
    const isAllUnread = unread >= messageCount && segment.deferredBatches === 0
    if (isAllUnread || unsettled >= messageCount || bytes < this.#tinyBytes) return undefined
    const maxBytes = bytes * (isUrgent ? LIVE_SHARE_UNDER_PRESSURE : LIVE_SHARE)
    const count = unsettled + unread
    const { directories } = this.#context.pool
    if (!isUrgent && segment !== this.#segments.active && directories.has(segment)) {
      if (count > messageCount * LIVE_SHARE_OUT_OF_ORDER) return undefined
      const bound = yield* boundLive(directories, segment, live)
      if (segment.isRemoved) return undefined
      if (bound <= maxBytes) return bound
    }
    const state = this.#stateOf(segment)
    let { measured } = state
    if (measured !== undefined && measured.count !== count) {
      const minBytes = measured.bytes - (measured.count - count) * measured.largestBytes
      if (minBytes > maxBytes) return undefined
      if (!isUrgent && !this.#isDueElseReschedule(measured.atMs + IDLE_MS)) return undefined
      measured = undefined
    }
    try {
      const { openFiles, clock } = this.#context
      measured ??= { ...(yield* measureLive(openFiles, segment, live)), count, atMs: clock.now() }
    } catch (error) {
      this.#failed([segment], error as Error)
      return undefined
    }
    // The active segment may have grown beyond the snapshot in a pause.
    if (segment.isRemoved || segment.endSequence > end) return undefined
    state.measured = measured
    if (measured.bytes > maxBytes) return undefined
    if (segment === this.#segments.active) this.#segments.seal()
    return measured.bytes
  }

  #canJoin(
    { sources, liveBytes }: Group,
    segment: Segment,
    bytes: number,
    live: LiveMessages,
  ): boolean {
    const { list } = this.#segments
    // Unread segments expire by their newest message, so merging would keep older ones beyond `ttl`.
    const mayExpire =
      segment.endSequence > live.firstUndelivered &&
      this.#topic.channels.values().some(({ usage }) => usage.ttlMs < Infinity)
    return (
      !mayExpire &&
      list[list.indexOf(segment) - 1] === sources.at(-1) &&
      segment.firstSequence >= sources.at(-1)!.endSequence &&
      liveBytes + bytes <= this.#context.options.maxBytesPerFile / 2 &&
      segment.endSequence - sources[0]!.firstSequence <= MAX_SKIPPED
    )
  }

  *#compact({ sources, liveBytes, freesSpace }: Group, live: LiveMessages): Task<void> {
    const isConsumed = sources.at(-1)!.endSequence <= live.cursor
    if (!freesSpace && !(isConsumed && sources.length >= MERGE_COUNT)) return
    // The draft must not take the room that publishes need. `reclaim` handles a nearly full disk.
    if (this.#freeBytes(sources[0]!) < 2 * liveBytes) return
    this.isWaiting = true
    const { clock, disk } = this.#context
    const state = this.#stateOf(sources[0]!)
    // The free space shows neither a quota nor a full thin pool.
    if (isFull(disk.failure) || clock.now() < state.rewriteAtMs) return
    try {
      yield* new Rewrite(this.#topic, this.#context, sources, live, false).run()
    } catch (error) {
      state.rewriteAtMs = clock.now() + RETRY_MS
      this.#failed(sources, error as Error)
    }
  }

  #failed(sources: readonly Segment[], error: Error): void {
    if (isDefect(error)) throw error
    this.isWaiting = true
    // Writers report a full disk, and `reclaim` must be able to try again at once.
    if (isFull(error)) return
    if (this.#stateOf(sources[0]!).retryAtMs === 0) {
      this.#topic.logger.warn(
        `failed to compact ${sources[0]!.file}, will retry - ${error.message}`,
        { about: 'disk' },
      )
    }
    for (const source of sources)
      this.#stateOf(source).retryAtMs = this.#context.clock.now() + RETRY_MS
  }
}
