// Hot: finds every message that the key scheduler delivers.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../log/memory/chunk.ts'
import type { FrameCache } from '../../log/memory/frame-cache.ts'
import type { ChannelState } from '../state.ts'
import { FOR_KEYED_DELIVERY } from '../wakeups.ts'
import { HAS_HEADERS, IS_DELAYED } from './index/entries.ts'
import { BEHIND, QUEUED } from './index/states.ts'
import { FrameFinder } from './frame-finder.ts'
import type { KeyIndex } from './index/key-index.ts'

/** With this few keys, the log's own cache has a block for each. */
const FEW_KEYS = 16
/** The part of its share of the cache that a channel plans to fill, since keys do not advance evenly. */
const CACHE_LOAD = 0.9

/**
 * Finds the frames of the messages that the scheduler chooses. Taking turns, a thousand keys may read from a thousand places
 * in the log. So when a block is read from disk, all its messages that are near the front of their queues are copied to the
 * frame cache, and one read serves many turns.
 */
export class KeyedFrames {
  /** The frame that was found last. */
  bytes: Buffer = Buffer.alloc(0)
  offset = 0
  hasHeaders = false
  /** When it came due, in Unix ms, or the marker of a single channel; 0 if it was not deferred. */
  dueMs = 0
  readonly #index: KeyIndex
  readonly #state: ChannelState
  readonly #finder: FrameFinder
  readonly #cache: FrameCache
  /** The message that was last requested from disk; 0 once its block has been used. */
  #missed = 0

  constructor(index: KeyIndex, state: ChannelState) {
    this.#index = index
    this.#state = state
    this.#finder = new FrameFinder(state, FOR_KEYED_DELIVERY)
    this.#cache = state.log.frameCache
  }

  get isWaitingForDisk(): boolean {
    return this.#finder.isWaitingForDisk
  }

  /** Returns false if the message is being read from disk, or is lost. */
  find(sequence: number): boolean {
    const { entries } = this.#index
    if (this.#missed !== 0) this.#cacheMissedBlock()
    const isDelayed = entries.has(sequence, IS_DELAYED)
    this.hasHeaders = entries.has(sequence, HAS_HEADERS)
    this.dueMs = 0
    // The finder goes first where it can. Otherwise it would never see that the reads have become sequential.
    const triesCache = !this.#finder.isInLastChunk(sequence)
    this.offset = triesCache ? this.#cache.offsetOf(entries.cachedAt(sequence)) : -1
    if (this.offset !== -1) {
      this.bytes = this.#cache.bytes
      if (isDelayed)
        this.dueMs = this.#cache.dueMsAt(this.offset + frameBytesAt(this.bytes, this.offset))
      return true
    }
    const chunk = this.#finder.find(sequence, true)
    if (chunk === undefined) {
      this.#missed = sequence
      return false
    }
    this.bytes = chunk.bytes
    this.offset = this.#finder.offset
    if (isDelayed) this.dueMs = chunk.dueMsOf(sequence)
    return true
  }

  /** Call it after using a frame, which it may evict. */
  prefetch(): void {
    this.#finder.prefetch()
  }

  /** Gives up this channel's share of the cache. */
  release(): void {
    this.#cache.leave(this)
    this.bytes = Buffer.alloc(0)
  }

  #cacheMissedBlock(): void {
    const { log, messages } = this.#state
    const { lanes, keys, orderKey, fairKey } = this.#index
    const missed = this.#missed
    this.#missed = 0
    if (log.chunkAt(missed) === undefined) return
    const chunk = this.#finder.find(missed, true)!
    const laneCount = Math.min(lanes.readyLanes + messages.inFlightCount, lanes.records.count)
    const keyCount = Math.min(lanes.queuedCount + messages.inFlightCount, keys.records.count)
    if (this.#finder.isSequential || laneCount + keyCount <= FEW_KEYS) return
    const stages = orderKey !== undefined && fairKey !== undefined ? 2 : 1
    const frames = (CACHE_LOAD * this.#cache.join(this) * chunk.count) / chunk.length / stages
    if (frames > chunk.count) this.#copy(chunk, frames / laneCount, frames / keyCount)
  }

  /** Caches the messages of a block that are less than a depth from the front of their lane, or of their ordering key. */
  #copy(chunk: Chunk, laneDepth: number, keyDepth: number): void {
    const { bytes } = chunk
    let first = 0
    let start = 0
    let at = 0
    for (let sequence = chunk.firstSequence; sequence < chunk.endSequence; sequence++) {
      const exists = chunk.has(sequence)
      const isWanted = exists && this.#isWanted(sequence, laneDepth, keyDepth)
      const isDelayed = isWanted && this.#index.entries.has(sequence, IS_DELAYED)
      if (isWanted && !isDelayed) {
        if (first === 0) start = at
        first ||= sequence
      } else if (first !== 0) {
        this.#copyRun(bytes, first, start, at)
        first = 0
      }
      if (isDelayed) {
        const position = this.#cache.store(
          bytes,
          at,
          at + frameBytesAt(bytes, at),
          chunk.dueMsOf(sequence),
        )
        this.#index.entries.setCachedAt(sequence, position)
      }
      if (exists) at += frameBytesAt(bytes, at)
      else sequence = chunk.skipGap(sequence) - 1
    }
    if (first !== 0) this.#copyRun(bytes, first, start, at)
  }

  #isWanted(sequence: number, laneDepth: number, keyDepth: number): boolean {
    const index = this.#index
    const { entries } = index
    const state = entries.stateOf(sequence)
    if (state !== QUEUED && state !== BEHIND) return false
    if (this.#cache.offsetOf(entries.cachedAt(sequence)) !== -1) return false
    return state === QUEUED
      ? index.lanes.aheadOf(index.laneOf(sequence), sequence) < laneDepth
      : entries.aheadOf(sequence, index.keys.takenFrom(index.orderKeyOf(sequence))) < keyDepth
  }

  #copyRun(bytes: Buffer, first: number, start: number, end: number): void {
    const position = this.#cache.store(bytes, start, end)
    for (let at = start, sequence = first; at < end; at += frameBytesAt(bytes, at)) {
      this.#index.entries.setCachedAt(sequence++, position + at - start)
    }
  }
}
