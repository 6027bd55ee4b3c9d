// Hot while `max_depth` is a size.

import { frameBytesAt } from '@tsq/protocol'

import type { SizeObserver } from '../messages.ts'
import { FrameFinder } from '../order/frame-finder.ts'
import type { ChannelState } from '../state.ts'
import { NumberQueue } from '../queues.ts'
import { FOR_SIZES } from '../wakeups.ts'
import { DEFERRED, IN_FLIGHT, SETTLED } from '../../window/cells.ts'
import { PAGE_SPAN, pageStartOf } from '../../window/sequence-set.ts'
import { KeyTable } from './key-table.ts'

/** How many messages are measured in one turn. */
const MAX_AT_ONCE = 4_096
/** What a message with cells counts as until it is measured. */
const UNMEASURED = 1

/** The messages of `Window.held` in {@link PAGE_SPAN} sequence numbers. */
interface HeldPage {
  readonly first: number
  /** The size of those below `measuredEnd`. */
  bytes: number
  measuredEnd: number
}

/**
 * The size of a channel's waiting messages, except the unread ones. Exists only while `max_depth` is a size.
 *
 * It never counts too much: a message whose size is unknown counts as next to nothing until it has been read from disk.
 * Messages with cells are recorded one by one. There may be many millions of the others, so only a sum per page is kept.
 * If one of them leaves and its size is not at hand, its page is measured again.
 */
export class WaitingBytes implements SizeObserver {
  total = 0
  /** The part of `total` that is deferred. */
  deferred = 0
  readonly #state: ChannelState
  readonly #frames: FrameFinder
  /** Negative for deferred messages. */
  readonly #sizes = new KeyTable()
  readonly #unmeasured = new NumberQueue()
  readonly #pages = new Map<number, HeldPage>()
  readonly #unmeasuredPages = new Set<HeldPage>()

  constructor(state: ChannelState) {
    this.#state = state
    this.#frames = new FrameFinder(state, FOR_SIZES)
  }

  /** Whether {@link total} is exact. */
  get isMeasured(): boolean {
    return this.#unmeasured.length + this.#unmeasuredPages.size === 0
  }

  changed(sequence: number, state: number): void {
    if (state === SETTLED || state === IN_FLIGHT) {
      this.#set(sequence, 0)
      return
    }
    let size = Math.abs(this.#sizes.get(keyOf(sequence))) || this.#sizeAtHand(sequence)
    if (size === undefined) {
      size = UNMEASURED
      this.#unmeasured.push(sequence)
      this.#state.wakeups.requestTurn()
    }
    this.#set(sequence, state === DEFERRED ? -size : size)
  }

  held(from: number, to: number): void {
    for (let at = from; at < to; at++) {
      const first = pageStartOf(at)
      let page = this.#pages.get(first)
      if (page === undefined)
        this.#pages.set(first, (page = { first, bytes: 0, measuredEnd: Infinity }))
      const size = at < page.measuredEnd ? this.#sizeAtHand(at) : undefined
      if (size !== undefined) {
        this.#add(page, size)
        continue
      }
      // Messages are held in ascending order, so nothing from here on is in the sum yet.
      this.#measureFrom(page, Math.min(at, page.measuredEnd))
      at = first + PAGE_SPAN - 1
    }
  }

  released(sequence: number): void {
    const page = this.#pages.get(pageStartOf(sequence))
    if (page === undefined || sequence >= page.measuredEnd) return
    const size = this.#sizeAtHand(sequence)
    this.#add(page, -(size ?? page.bytes))
    if (size === undefined) this.#measureFrom(page, page.first)
    else if (page.bytes === 0 && page.measuredEnd === Infinity) this.#pages.delete(page.first)
  }

  /** Whether removing a message will subtract its size at once. Otherwise this starts to read it. */
  prepareRemoval(sequence: number): boolean {
    const { window, log } = this.#state
    if (!window.held.has(sequence) || this.#sizeAtHand(sequence) !== undefined) return true
    return (
      !log.exists(sequence) ||
      (!this.#frames.isWaitingForDisk && this.#read(sequence) !== undefined)
    )
  }

  /** Does a turn's share of reading the sizes that are unknown. */
  measure(): void {
    for (let i = 0; i < MAX_AT_ONCE; i++) {
      if (this.#frames.isWaitingForDisk) return
      if (this.#unmeasured.length > 0) this.#measureCells()
      else if (this.#unmeasuredPages.size > 0)
        this.#measureHeld(this.#unmeasuredPages.values().next().value!)
      else return
    }
    this.#state.wakeups.requestTurn()
  }

  #measureCells(): void {
    const sequence = this.#unmeasured.peek()
    const sign = Math.sign(this.#sizes.get(keyOf(sequence)))
    const size = sign === 0 ? 0 : this.#read(sequence, true)
    if (size !== undefined) this.#set(this.#unmeasured.shift(), sign * size)
  }

  #measureHeld(page: HeldPage): void {
    const sequence = this.#state.window.held.next(page.measuredEnd)
    if (sequence >= page.first + PAGE_SPAN) {
      page.measuredEnd = Infinity
      this.#unmeasuredPages.delete(page)
      if (page.bytes === 0) this.#pages.delete(page.first)
      return
    }
    const size = this.#read(sequence)
    if (size === undefined) return
    this.#add(page, size)
    page.measuredEnd = sequence + 1
  }

  clear(): void {
    this.total = 0
    this.deferred = 0
    this.#sizes.clear()
    this.#unmeasured.clear()
    this.#pages.clear()
    this.#unmeasuredPages.clear()
  }

  #measureFrom(page: HeldPage, sequence: number): void {
    page.measuredEnd = sequence
    this.#unmeasuredPages.add(page)
    this.#state.wakeups.requestTurn()
  }

  #add(page: HeldPage, bytes: number): void {
    page.bytes += bytes
    this.total += bytes
  }

  #set(sequence: number, size: number): void {
    const key = keyOf(sequence)
    const before = this.#sizes.get(key)
    this.total += Math.abs(size) - Math.abs(before)
    this.deferred += Math.min(before, 0) - Math.min(size, 0)
    if (size === 0) this.#sizes.delete(key)
    else this.#sizes.set(key, size)
  }

  /** Undefined if it would take a disk read. */
  #sizeAtHand(sequence: number): number | undefined {
    const { messages, log } = this.#state
    // The index has 0 for a lost message.
    const indexed = messages.order?.sizeOf(sequence) ?? 0
    if (indexed > 0) return indexed
    const isInMemory = this.#frames.isInLastChunk(sequence) || log.chunkAt(sequence) !== undefined
    return isInMemory ? this.#read(sequence) : undefined
  }

  /** 0 for a lost message, and undefined while it is being read. */
  #read(sequence: number, isRandom = false): number | undefined {
    const chunk = this.#frames.find(sequence, isRandom)
    if (chunk !== undefined) return frameBytesAt(chunk.bytes, this.#frames.offset)
    return this.#state.log.exists(sequence) ? undefined : 0
  }
}

/** Mixes the bits without collisions, except between messages that are 2^32 apart. */
function keyOf(sequence: number): number {
  const mixed = Math.imul(sequence, 0x9e3779b1)
  return (mixed ^ (mixed >>> 16)) >>> 0 || 1
}
