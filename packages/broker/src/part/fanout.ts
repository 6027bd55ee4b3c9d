// Hot: `committed` runs in every turn in which something was published.

import type { ChannelLog } from '../channel/channel-log.ts'
import { endOfExpired } from '../channel/delivery/expiry.ts'
import { UnreadBytes } from '../channel/sizes/unread-bytes.ts'
import { childCountOf, isParentTime } from '../log/parents.ts'
import { keyUsageUnitOf } from '../settings/table.ts'
import { ageMarginOf, type Clock } from '../time/clock.ts'
import type { PartState } from './part-state.ts'
import { UnreleasedLimit } from './unreleased-limit.ts'
import type { Watcher } from './watcher.ts'

interface FanoutPart extends PartState {
  readonly hasMaxDepth: boolean
  deleteUnneeded(): void
}

type Deferred = readonly [sequence: number, dueMs: number]

/**
 * Releases a log's committed messages to its channels. While the topic is paused, is suspended or
 * has no channel, messages accumulate unreleased, and this class applies the limits on size and age
 * to them. A channel that only watches does not count: it is shown the messages, and they stay unreleased.
 */
export class Fanout {
  /** Messages below this sequence number have been released to the channels. */
  releasedSequence: number
  isPaused = false
  /**
   * Whether the broker itself withholds new messages. A suspension works like a pause, but is not
   * persisted.
   */
  isSuspended = false
  /**
   * The numbers of messages that were dropped, or expired, while there was no channel to count
   * them.
   */
  droppedCount = 0
  expiredCount = 0
  /** Those of the part's channels that only watch. */
  readonly watchers = new Map<ChannelLog, Watcher>()
  readonly #part: FanoutPart
  readonly #limits: { readonly memQueueSize: number }
  /**
   * In a partition, or behind a held message: the deferred messages that are committed, but cannot
   * be released yet.
   */
  #unreplicated: Deferred[] = []
  /** The messages that are released only once they are acknowledged, ascending. See {@link hold}. */
  readonly #held: number[] = []
  /** In a partition: the latest job with children that was committed. */
  #lastParent = 0
  #failedSequence = Infinity
  #unreleasedBytes: UnreadBytes | undefined
  #unreleasedLimit: UnreleasedLimit | undefined

  constructor(part: FanoutPart, limits: { readonly memQueueSize: number }) {
    this.#part = part
    this.#limits = limits
    this.releasedSequence = part.log.committedSequence
  }

  get unreleasedBytes(): UnreadBytes {
    return (this.#unreleasedBytes ??= new UnreadBytes(this.#part.log))
  }

  /** Whether the messages wait for the topic's first channel. */
  get isUnclaimed(): boolean {
    return this.#part.channels.size === this.watchers.size
  }

  #isBlocked(): boolean {
    return this.isPaused || this.isSuspended || this.isUnclaimed
  }

  /**
   * Messages below this sequence number may be released. They are committed, and in a partition
   * also replicated. None is held, and no child is among them unless its parent is.
   */
  get endSequence(): number {
    const { log, traits } = this.#part
    if (!traits.releasesAfterReplication) {
      if (this.#held.length === 0) return log.committedSequence
      return Math.max(Math.min(this.#held[0]!, log.committedSequence), this.releasedSequence)
    }
    const end = Math.min(log.ackedSequence, log.committedSequence, this.#failedSequence)
    if (this.#lastParent < end) return end
    const [parent = end, dueMs = 0] =
      this.#unreplicated.find(([at, due]) => at >= end && isParentTime(due)) ?? []
    return Math.min(end, parent - (childCountOf(dueMs) ?? 0))
  }

  /** Handles `count` newly committed messages, of which some may be deferred. */
  committed(count: number, deferred: readonly Deferred[]): void {
    if (!this.#part.traits.releasesAfterReplication) {
      if (this.#held.length === 0) return this.#release(count, deferred)
      this.#unreplicated = this.#unreplicated.concat(deferred)
      return this.releaseAcked()
    }
    for (const one of deferred) {
      this.#unreplicated.push(one)
      if (isParentTime(one[1])) this.#lastParent = one[0]
    }
  }

  /**
   * Withholds an uncommitted message, and all later ones, until it is acknowledged or has failed. A
   * schedule's message needs that: if a power cut took it after its delivery, its due time would get a
   * second message with another id. A partition treats every message like this.
   */
  hold(sequence: number): void {
    if (!this.#part.traits.releasesAfterReplication) this.#held.push(sequence)
  }

  /** Releases the messages that were waiting for an acknowledgement, and now have it. */
  acked(): void {
    if (!this.#part.traits.releasesAfterReplication && this.#held.length === 0) return
    this.releaseAcked()
    this.limitUnreleased()
  }

  /** Like {@link acked}, without applying `max_depth`. */
  releaseAcked(): void {
    const { ackedSequence } = this.#part.log
    const pending = this.#held.findIndex((sequence) => sequence >= ackedSequence)
    this.#held.splice(0, pending === -1 ? Infinity : pending)
    const end = this.endSequence
    const waiting = this.#unreplicated.findIndex(([sequence]) => sequence >= end)
    const deferred = this.#unreplicated.splice(0, waiting === -1 ? Infinity : waiting)
    this.#release(this.#part.log.countBetween(this.releasedSequence, end), deferred)
  }

  /**
   * Applies `max_depth` to the unreleased messages. Call this after {@link committed}, once
   * replaced messages are gone and no longer count towards the limit.
   */
  limitUnreleased(): void {
    if (this.#isBlocked()) this.dropOldest()
  }

  /**
   * Records that a partition has failed to store a message. Neither that message nor any later one
   * is released, since the shard's next leader may not have them.
   */
  failed(sequence: number): void {
    this.#failedSequence = Math.min(this.#failedSequence, sequence)
  }

  #release(count: number, deferred: readonly Deferred[]): void {
    const { log, channels, isEphemeral } = this.#part
    if (this.#isBlocked()) {
      this.#showAll()
      if (isEphemeral) this.#dropUnread()
      else if (this.isUnclaimed) log.dropDrained(this.#firstUnwatched())
      return
    }
    const from = this.releasedSequence
    this.releasedSequence = this.endSequence
    // A channel that has fallen behind the tail reads from disk, so it needs nothing in memory.
    let cursor = Infinity
    for (const channel of channels.values()) {
      for (const [sequence, dueMs] of deferred) {
        if (log.exists(sequence)) channel.deferral.register(sequence, dueMs)
      }
      channel.received(from, count)
      channel.requestTurn()
      if (channel.cursor < log.tailSequence) continue
      cursor = Math.min(cursor, channel.usage.firstUndelivered(log.tailSequence))
    }
    if (isEphemeral) this.#part.deleteUnneeded()
    else log.dropDrained(cursor)
  }

  /** Shows the unreleased messages to the channels that only watch, unless the topic withholds them. */
  #showAll(): void {
    if (this.watchers.size === 0 || this.isPaused || this.isSuspended) return
    const end = this.endSequence
    for (const [channel, watcher] of this.watchers) {
      const from = watcher.releasedSequence
      watcher.shownSequence = end
      this.#offer(channel, from, end)
    }
  }

  /** The oldest message in memory that a watching channel has yet to deliver. */
  #firstUnwatched(): number {
    if (this.watchers.size === 0) return Infinity
    const { tailSequence } = this.#part.log
    let first = Infinity
    for (const { cursor, usage } of this.watchers.keys())
      if (cursor >= tailSequence) first = Math.min(first, usage.firstUndelivered(tailSequence))
    return first
  }

  /**
   * Takes unreleased messages away from the channels that were shown them. Call this before they
   * become holes in the log.
   *
   * @param sequences ascending.
   */
  hide(sequences: readonly number[]): void {
    for (const [{ admin }, { shownSequence }] of this.watchers) {
      const shown = sequences.filter((one) => one < shownSequence)
      if (shown.length === 0) continue
      admin.scanBelow(shown.at(-1)! + 1)
      admin.cancel(shown)
    }
  }

  /** Like {@link hide}, for all unreleased messages. */
  hideAll(): void {
    for (const [{ admin }, { shownSequence }] of this.watchers)
      if (shownSequence > this.releasedSequence) admin.empty()
  }

  /**
   * Limits an ephemeral topic that is paused, is suspended or has no channel to its newest
   * `--mem-queue-size` unreleased messages. If it is only suspended, the older messages are released
   * to its channels. Otherwise they are dropped.
   */
  #dropUnread(): void {
    const oldest = this.#part.log.committedSequence - this.#limits.memQueueSize
    if (this.releasedSequence < oldest) {
      if (!this.isUnclaimed && !this.isPaused) this.releaseTo(oldest)
      else this.#dropBelow(oldest)
    }
    this.#part.deleteUnneeded()
  }

  /**
   * Drops the unreleased messages below `sequence`, and all older messages in each channel. A
   * channel's deferred messages stay.
   */
  #dropBelow(sequence: number): void {
    if (sequence <= this.releasedSequence) return
    this.droppedCount += this.#unclaimedBelow(sequence)
    this.releaseTo(sequence)
    for (const channel of this.#part.channels.values()) channel.admin.dropBelow(sequence)
    this.#part.deleteUnneeded()
  }

  /**
   * Releases all messages below {@link endSequence}, unless the topic is paused, is suspended or has
   * no channel.
   */
  releaseAll(): void {
    if (this.#isBlocked()) this.#showAll()
    else this.releaseTo(this.endSequence)
  }

  /** Releases the messages below `sequence`, even while the topic is paused. */
  releaseTo(sequence: number): void {
    const from = this.releasedSequence
    if (sequence <= from) return
    this.releasedSequence = sequence
    for (const channel of this.#part.channels.values()) {
      const shown = this.watchers.get(channel)?.shownSequence ?? 0
      this.#offer(channel, Math.max(from, shown), sequence)
    }
  }

  #offer(channel: ChannelLog, from: number, to: number): void {
    if (to <= from || this.#part.log.countBetween(from, to) === 0) return
    channel.deferral.scanReleased(from, to)
    channel.deferral.continueScan(to)
    channel.requestTurn()
  }

  /** Applies `max_depth` to unreleased messages if every channel would drop the oldest. */
  dropOldest(): void {
    const { channels, log, settings } = this.#part
    if (!this.#part.hasMaxDepth || this.isSuspended || this.#part.isEphemeral) return
    const durable = [...channels.values()].filter(({ isEphemeral }) => !isEphemeral)
    const all = this.isUnclaimed ? [settings.forChannel()] : durable.map((one) => one.settings)
    if (all.length === 0 || all.some(({ whenFull }) => whenFull === 'refuse')) return
    // A limit that drops by key, or that belongs to a channel with a filter, cannot be applied
    // here. A message's key, and whether the message matches a filter, are unknown until the
    // message is released.
    if (all.some((one) => keyUsageUnitOf(one) !== undefined || one.filter.length > 0)) return
    const { releasedSequence: from, endSequence: end } = this
    const limit = (this.#unreleasedLimit ??= new UnreleasedLimit(log))
    const oldest = all.map(({ maxDepth }) => limit.firstWithin(from, end, maxDepth))
    this.#dropBelow(Math.min(...oldest))
  }

  /**
   * Releases messages that are older than every channel's `ttl`. The channels skip and count them.
   */
  releaseExpired(clock: Clock): void {
    const { channels, log, settings } = this.#part
    const { isUnclaimed } = this
    if (!isUnclaimed && !this.isPaused) return
    const all = isUnclaimed
      ? [settings.forChannel()]
      : [...channels.values()].map((channel) => channel.settings)
    // Only a channel can dead-letter a message, so keep expired messages for the first channel.
    if (isUnclaimed && all[0]!.whenExpired === 'dead_letter') return
    const longest = Math.max(...all.map(({ ttl }) => (typeof ttl === 'number' ? ttl : Infinity)))
    const limitMs = longest + ageMarginOf(clock, longest)
    const nowMs = clock.wallMs()
    const oldestMs = nowMs - limitMs
    let end = endOfExpired(log, this.endSequence, nowMs, limitMs)
    // The `ttl` of a deferred message counts from its due time, not from its publish.
    const keep = (sequence: number, dueMs: number): void => {
      if (dueMs >= oldestMs && log.exists(sequence)) end = Math.min(end, sequence)
    }
    if (!log.forEachDeferred(this.releasedSequence, keep, end)) return
    this.expiredCount += this.#unclaimedBelow(end)
    this.releaseTo(end)
  }

  /**
   * The number of unreleased messages below `sequence` if the topic has no channel to count them;
   * otherwise 0.
   */
  #unclaimedBelow(sequence: number): number {
    const from = this.releasedSequence
    return !this.isUnclaimed || sequence <= from ? 0 : this.#part.log.countBetween(from, sequence)
  }
}
