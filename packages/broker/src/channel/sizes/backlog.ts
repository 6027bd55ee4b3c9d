import type { ChannelHost } from '../host.ts'
import type { ChannelValues, MaxDepth } from '../../settings/table.ts'
import type { Deferral } from '../time/deferral.ts'
import type { Redelivery } from '../delivery/redelivery.ts'
import type { Messages } from '../messages.ts'
import type { HeldMessages } from '../order/held-messages.ts'
import type { KeyScheduler } from '../order/key-scheduler.ts'
import type { KeyUsage } from '../order/index/key-usage.ts'
import type { ChannelState } from '../state.ts'
import { UnreadBytes } from './unread-bytes.ts'
import { WaitingBytes } from './waiting-bytes.ts'
import type { WindowView } from '../../window/window.ts'

/** The maximum number of delivered or held messages dropped per call. */
const MAX_AT_ONCE = 10_000

type BacklogHost = Pick<ChannelHost<unknown>, 'log' | 'releasedSequence' | 'kept'>

/** Counts a channel's waiting messages, and drops some when the backlog exceeds its limit. */
export class Backlog {
  readonly #host: BacklogHost
  /** The backlog limit of an ephemeral channel; undefined for a durable one. */
  readonly #memQueueSize: number | undefined
  readonly #window: WindowView
  readonly #deferral: Deferral
  readonly #redelivery: Redelivery
  readonly #held: HeldMessages
  readonly #messages: Messages
  readonly #state: ChannelState
  #unreadBytes: UnreadBytes | undefined
  /** Undefined unless `max_depth` is a size. */
  #waitingBytes: WaitingBytes | undefined
  #maxBytes = Infinity
  /** Undefined if nothing is ever dropped. */
  #limit: MaxDepth | undefined

  constructor(host: BacklogHost, memQueueSize: number | undefined, channel: ChannelState) {
    this.#host = host
    this.#memQueueSize = memQueueSize
    this.#window = channel.window
    this.#deferral = channel.deferral
    this.#redelivery = channel.redelivery
    this.#held = channel.held
    this.#messages = channel.messages
    this.#state = channel
    if (memQueueSize !== undefined) this.#limit = { messages: memQueueSize, bytes: Infinity }
  }

  /** Returns whether there may be something to drop. */
  apply({ maxDepth, whenFull }: ChannelValues): boolean {
    const { messages, bytes } = maxDepth
    this.#countBytes(bytes)
    if (this.#memQueueSize !== undefined) {
      this.#limit = { messages: Math.min(messages, this.#memQueueSize), bytes }
    } else {
      const isLimited = messages < Infinity || bytes < Infinity
      this.#limit = isLimited && whenFull !== 'refuse' ? maxDepth : undefined
    }
    return this.#limit !== undefined
  }

  /** Starts or stops counting the size of the messages that are not unread. */
  #countBytes(maxBytes: number): void {
    this.#maxBytes = maxBytes
    if (maxBytes === Infinity || this.#memQueueSize !== undefined) {
      this.#waitingBytes = undefined
      this.#messages.sizes = undefined
    } else if (this.#waitingBytes === undefined) {
      this.#waitingBytes = new WaitingBytes(this.#state)
      this.#messages.observeSizes(this.#waitingBytes)
    }
  }

  get #unread(): UnreadBytes {
    return (this.#unreadBytes ??= new UnreadBytes(this.#host.log, this.#state))
  }

  /** The end of the unread messages that are known to be the channel's, and among which the deferred ones are known. */
  get scannedEnd(): number {
    if (this.#messages.filter !== undefined) return this.#window.cursor
    return this.#deferral.scannedBelow(this.#host.releasedSequence)
  }

  /**
   * The size of the waiting messages, including deferred ones. It is never too high. It is too low while sizes are being read,
   * and may be if the true size is less than `needed`.
   */
  bytes(needed: number): number {
    const known = this.#waitingBytes?.total ?? 0
    const { cursor } = this.#window
    if (known + this.#unread.upperBound(cursor) < needed) return known
    return known + this.#unread.count(cursor, this.scannedEnd)
  }

  /** The size that a dropping limit is compared with. Unlike {@link bytes} it is too high, not too low, while sizes are being read. */
  get maxDroppableBytes(): number {
    const waiting = this.#waitingBytes
    const isKnown = this.#deferral.isComplete && this.#messages.filter?.isCaughtUp !== false
    if (waiting?.isMeasured !== true || !isKnown) {
      return this.#host.log.diskBytesBetween(0, Infinity)
    }
    const unread = this.#unread.countAll(this.#window.cursor, this.scannedEnd)
    return waiting.total - waiting.deferred + unread
  }

  /** Does a turn's share of reading sizes. It begins at half the limit, so that they are known when it is reached. */
  measure(): void {
    if (this.#maxBytes === Infinity) return
    this.#waitingBytes?.measure()
    const { cursor } = this.#window
    const unread = this.#unread
    if (unread.upperBound(cursor) < this.#maxBytes / 2) return
    if (!unread.measure(cursor, this.scannedEnd)) this.#state.wakeups.requestTurn()
  }

  /** Waiting messages that were never delivered, without deferred ones. */
  get freshCount(): number {
    const { log, releasedSequence } = this.#host
    const { cursor, droppedAhead } = this.#window
    const count = log.countBetween(cursor, releasedSequence)
    const dropped = droppedAhead.countIn(cursor, releasedSequence)
    return Math.max(0, count - this.#deferral.aheadCount - dropped)
  }

  /** Returns whether anything was dropped, in which case the caller should call again. */
  dropExcess(keys: KeyScheduler | undefined): boolean {
    if (this.#limit === undefined || this.#messages.filter?.isCaughtUp === false) return false
    if (keys?.index.usage !== undefined) {
      // The largest key may be among the messages that are about to be indexed.
      if (!keys.isCaughtUp) return false
      if (this.#dropLargest(keys.index.usage)) return true
      keys.reclaimDropped()
      // An ephemeral channel cannot refuse publishes, so it drops the oldest of what its index cannot take.
      if (this.#memQueueSize === undefined || !keys.isCaughtUp) return false
    }
    if (this.#dropWaitingBytes(this.#limit.bytes)) return true
    const hasDroppedHeld = this.#dropHeld(this.#limit.messages)
    // An ephemeral channel never drops a message that it has already delivered.
    const hasDropped =
      this.#memQueueSize === undefined && this.#dropRedeliveries(this.#limit.messages)
    return this.#dropFresh(this.#limit) || hasDropped || hasDroppedHeld
  }

  /**
   * Drops only while the indexed messages alone exceed the limit. Those that a full index lacks could only lower what each key
   * may keep.
   */
  #dropLargest(usage: KeyUsage): boolean {
    let dropped = 0
    for (; dropped < MAX_AT_ONCE && this.#isExceededBy(usage); dropped++) {
      this.#messages.settle(usage.nextToDrop, 'dropped')
    }
    return dropped > 0
  }

  #isExceededBy({ count, total }: KeyUsage): boolean {
    const { messages, bytes } = this.#limit!
    return count > messages || (this.#waitingBytes !== undefined && total > bytes)
  }

  /** Whether `drop_largest` cannot tell what to drop, because the index is full before the limit is reached. */
  isLargestUnknown(keys: KeyScheduler | undefined): boolean {
    if (this.#limit === undefined || keys?.index.usage === undefined) return false
    return keys.isFull && !this.#isExceededBy(keys.index.usage)
  }

  /** Drops held and requeued messages, which are older than new ones, while the backlog exceeds `max` bytes. */
  #dropWaitingBytes(max: number): boolean {
    const bytes = this.#waitingBytes
    if (bytes === undefined || this.#held.count + this.#redelivery.length === 0) return false
    const room = max - (this.bytes(max) - bytes.total)
    let dropped = 0
    for (; dropped < MAX_AT_ONCE && bytes.total - bytes.deferred > room; dropped++) {
      const oldest = this.#oldestHeld()
      if (oldest < Infinity && !bytes.prepareRemoval(oldest)) break
      if (oldest === Infinity && this.#redelivery.next(this.#window) === 0) break
      this.#messages.settle(oldest < Infinity ? oldest : this.#redelivery.shift(), 'dropped')
    }
    return dropped > 0
  }

  /** Drops held messages first. Otherwise one stalled key would evict the new messages of all other keys. */
  #dropHeld(max: number): boolean {
    const held = this.#held
    if (held.count === 0) return false
    const excess = held.count + this.#redelivery.length + this.freshCount - max
    let dropped = 0
    for (; dropped < Math.min(excess, MAX_AT_ONCE) && this.#oldestHeld() < Infinity; dropped++) {
      this.#messages.settle(this.#oldestHeld(), 'dropped')
    }
    return dropped > 0
  }

  /** Without a key scheduler, the messages that a filter holds are dropped as unread ones are. */
  get #dropsRedeliveriesFirst(): boolean {
    const { filter, order } = this.#messages
    return filter !== undefined && order === undefined && this.#memQueueSize === undefined
  }

  /** The held message to drop next, or Infinity. Messages that were delivered before go last, and never in an ephemeral channel. */
  #oldestHeld(): number {
    if (this.#dropsRedeliveriesFirst && this.#redelivery.length > 0) return Infinity
    const oldest = this.#held.oldestUndelivered
    return oldest === Infinity && this.#memQueueSize === undefined ? this.#held.oldest : oldest
  }

  /** Drops messages awaiting redelivery, which are older than undelivered ones. */
  #dropRedeliveries(max: number): boolean {
    const redelivery = this.#redelivery
    const undelivered = this.#dropsRedeliveriesFirst ? this.#held.count : this.freshCount
    const excess = Math.min(redelivery.length + undelivered - max, redelivery.length, MAX_AT_ONCE)
    for (let i = 0; i < excess; i++) {
      this.#messages.settle(redelivery.next(this.#window), 'dropped')
      redelivery.shift()
    }
    return excess > 0
  }

  /**
   * Drops new messages, but not deferred ones. An ephemeral channel must not prevent log deletion, and no channel may
   * fill the memory of an ephemeral topic.
   */
  #dropFresh(limit: MaxDepth): boolean {
    const { log, releasedSequence } = this.#host
    const { cursor, droppedAhead } = this.#window
    if (
      limit.bytes < Infinity &&
      this.dropBelow(this.#unread.firstWithin(cursor, releasedSequence, limit.bytes))
    )
      return true
    if (releasedSequence - cursor <= limit.messages) return false
    // Deferred messages do not count: a large number of them would otherwise cause every new message to be dropped.
    const deferred = this.#deferral.aheadCount
    const gone = droppedAhead.countIn(cursor, releasedSequence)
    const end = log.countBack(releasedSequence, limit.messages + deferred + gone)
    return this.dropBelow(this.#host.kept?.needed.firstIn(cursor, end) ?? end)
  }

  /** Records the dead letters that a limit drops, unless they are too many to read in one turn. */
  #recordDeadLetters(from: number, to: number): void {
    const { recorder } = this.#messages
    const { log } = this.#host
    if (recorder?.isForDeadLetters !== true || log.countBetween(from, to) > MAX_AT_ONCE) return
    // The range may include the many sequence numbers that are skipped after a crash.
    for (let at = log.holes.skip(from); at < to; at = log.holes.skip(at + 1))
      if (this.#window.droppedAhead.skip(at) === at) recorder.addDropped(at)
  }

  /** Drops the new messages below `sequence`, but not deferred ones. Returns whether it moved the cursor. */
  dropBelow(sequence: number): boolean {
    const { cursor, droppedAhead } = this.#window
    if (cursor >= sequence) return false
    const deferred = this.#deferral.aheadCount
    const gone = droppedAhead.countIn(cursor, sequence)
    if (deferred === 0) this.#recordDeadLetters(cursor, sequence)
    this.#deferral.jumpTo(sequence)
    const passed = deferred - this.#deferral.aheadCount
    this.#messages.countSettled(
      this.#host.log.countBetween(cursor, sequence) - passed - gone,
      'dropped',
    )
    return true
  }
}
