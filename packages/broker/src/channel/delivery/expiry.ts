// Hot if a channel or its messages have a TTL: runs for every slice that is delivered.

import { ageMarginOf, type Clock } from '../../time/clock.ts'
import { ChannelHistory } from '../operations/channel-history.ts'
import { BATCH_SPAN_MS } from '../../log/batch.ts'
import { publishedMsAt } from '../../log/reading/frame-time.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { ChannelValues } from '../../settings/table.ts'
import type { Deferral } from '../time/deferral.ts'
import { ownTtlAt } from './own-ttl.ts'
import type { Redelivery } from './redelivery.ts'
import type { Messages } from '../messages.ts'
import type { Wakeups } from '../wakeups.ts'
import type { HeldMessages } from '../order/held-messages.ts'
import type { ChannelState } from '../state.ts'
import { DEAD_LETTERING } from '../../window/cells.ts'
import type { WindowView } from '../../window/window.ts'

/** The maximum number of unread or held messages that are removed per turn. */
export const MAX_PASSES = 8_192
/** The maximum number of messages awaiting redelivery that expire per call. */
const MAX_DROPPED = 65_536
/**
 * While this many messages wait for their dead letters or records, no further unread or held
 * message expires. Such messages take no memory until they do.
 */
export const MAX_DEAD_LETTERING = 4_096

interface DeadLettering {
  /** Whether the channel can store dead letters. An ephemeral channel cannot. */
  readonly storesDeadLetters: boolean
  expired(sequence: number): void
}

/**
 * The end of the whole segments below `released` that are older than `ttlMs`; 0 if there are none.
 */
export function endOfExpired(
  log: TopicLog,
  released: number,
  nowMs: number,
  ttlMs: number,
): number {
  let end = 0
  for (const segment of log.segmentsBelow(released)) {
    const newestMs = segment.newestMs()
    // This segment's age is unknown: it is unreadable now, or was written while the clock was
    // ahead. It counts as expired only if a later segment has expired.
    if (newestMs === 0 || newestMs > nowMs) continue
    // `newestMs` is the time of a batch's first message, so its last may be up to `BATCH_SPAN_MS`
    // newer.
    if (newestMs + BATCH_SPAN_MS >= nowMs - ttlMs) break
    end = segment.endSequence
  }
  return end
}

/** Whether a TTL has passed since the frame at `offset` was published, or came due at `dueMs`. */
export function isOver(
  bytes: Buffer,
  offset: number,
  ttlMs: number,
  now: number,
  dueMs: number,
  clock: Clock,
): boolean {
  const ageMs = now - Math.max(publishedMsAt(bytes, offset), dueMs)
  // The first comparison spares messages that are delivered a call to the clock.
  return ageMs > ttlMs && ageMs > ttlMs + ageMarginOf(clock, ttlMs)
}

/**
 * Drops or dead-letters the messages that have outlived their TTL. `Screening` finds them when their
 * turn comes, and this class finds whole segments of them in a channel that does not deliver.
 */
export class Expiry {
  readonly history: ChannelHistory
  /**
   * Unread messages below this sequence number have expired and need dead letters or records. It is 0 once
   * they have all been handled.
   */
  unreadEnd = 0
  readonly #log: TopicLog
  readonly #clock: Clock
  readonly #window: WindowView
  readonly #deferral: Deferral
  readonly #redelivery: Redelivery
  readonly #held: HeldMessages
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #onExpired: () => void
  readonly #retries: DeadLettering
  /** The channel's TTL; Infinity if only per-message TTLs apply. */
  #ttlMs = Infinity
  #isOff = false
  /**
   * Held messages below this sequence number have expired, unless they were deferred. It is 0 once
   * they have all been handled.
   */
  #heldEnd = 0
  #makesDeadLetters = false

  constructor(clock: Clock, channel: ChannelState, retries: DeadLettering, onExpired: () => void) {
    this.history = new ChannelHistory(channel)
    this.#retries = retries
    this.#log = channel.log
    this.#clock = clock
    this.#window = channel.window
    this.#deferral = channel.deferral
    this.#redelivery = channel.redelivery
    this.#held = channel.held
    this.#messages = channel.messages
    this.#wakeups = channel.wakeups
    this.#onExpired = onExpired
  }

  apply({ ttl, whenExpired }: ChannelValues): void {
    this.#makesDeadLetters = whenExpired === 'dead_letter' && this.#retries.storesDeadLetters
    this.unreadEnd = 0
    this.#ttlMs = typeof ttl === 'number' ? ttl : Infinity
    this.#isOff = ttl === 'off'
    this.#heldEnd = 0
  }

  /** The channel's TTL; Infinity if it sets none. */
  get ttlMs(): number {
    return this.#ttlMs
  }

  /**
   * How many more messages without cells may expire now. The channel gets a turn whenever this
   * number grows.
   */
  get room(): number {
    const { recorder } = this.#messages
    if (!this.#makesDeadLetters)
      return recorder === undefined ? Infinity : Math.max(0, MAX_DEAD_LETTERING - recorder.count)
    return Math.max(0, MAX_DEAD_LETTERING - this.#messages.countOf(DEAD_LETTERING))
  }

  /** Whether the message whose frame begins at `offset` has expired. */
  isExpired(bytes: Buffer, offset: number, hasHeaders: boolean, dueMs: number): boolean {
    const ttlMs = this.ttlAt(bytes, offset, hasHeaders)
    return isOver(bytes, offset, ttlMs, this.#clock.wallMs(), dueMs, this.#clock)
  }

  mayExpire(hasHeaders: boolean): boolean {
    return !this.#isOff && (hasHeaders || this.#ttlMs < Infinity)
  }

  /** The TTL of the frame at `offset`, or Infinity. Its headers may shorten the channel's. */
  ttlAt(bytes: Buffer, offset: number, hasHeaders: boolean): number {
    if (this.#isOff || !hasHeaders) return this.#ttlMs
    return Math.min(this.#ttlMs, ownTtlAt(bytes, offset))
  }

  /**
   * Skips whole expired segments, so that a channel without consumers frees its disk space.
   * Per-message TTLs are checked only at delivery.
   *
   * @param keptFromMs the messages that were published from this Unix time on stay.
   */
  passSegments(released: number, keptFromMs = Infinity): void {
    if (this.#ttlMs === Infinity) return
    const ttlMs = Math.max(this.#ttlMs, this.#clock.wallMs() - keptFromMs)
    const limitMs = ttlMs + ageMarginOf(this.#clock, this.#ttlMs)
    const end = endOfExpired(this.#log, released, this.#clock.wallMs(), limitMs)
    this.#dropRedeliveries(end)
    this.#dropHeldRetries(end)
    this.#heldEnd = end
    const { cursor, droppedAhead } = this.#window
    if (end <= cursor) return
    if (this.#makesDeadLetters || this.#messages.recorder !== undefined) {
      this.unreadEnd = end
      this.#wakeups.requestTurn()
      return
    }
    const ahead = this.#deferral.aheadCount + droppedAhead.countIn(cursor, end)
    this.#deferral.jumpTo(end)
    this.#messages.countSettled(
      this.#log.countBetween(cursor, end) - ahead + this.#deferral.aheadCount,
      'expired',
    )
    this.#onExpired()
  }

  /**
   * Expires some of the held messages in the segments that {@link passSegments} found. Returns
   * whether more can be expired at once.
   */
  passHeld(): boolean {
    if (this.#heldEnd === 0) return false
    const { held } = this.#window
    const max = Math.min(MAX_PASSES, this.room)
    for (let i = 0; i < max && held.next() < this.#heldEnd; i++) this.expire(held.next())
    if (held.next() >= this.#heldEnd) this.#heldEnd = 0
    return this.#heldEnd !== 0 && this.room > 0
  }

  /**
   * Expires the retried and delayed messages below `end` that the key scheduler holds, if they have
   * waited for longer than the TTL.
   */
  #dropHeldRetries(end: number): void {
    for (const waiting of [this.#held.retried, this.#held.delayed]) {
      let sequence = waiting.next()
      for (let i = 0; i < MAX_DROPPED / 4 && sequence < end; i++) {
        if (this.#clock.now() - this.#waitsSince(sequence) > this.#ttlMs) {
          this.expire(sequence)
        }
        sequence = waiting.next(sequence + 1)
      }
    }
  }

  /** Expires the oldest messages awaiting redelivery. The rest follow at the next check. */
  #dropRedeliveries(end: number): void {
    for (let i = 0; i < MAX_DROPPED; i++) {
      const sequence = this.#redelivery.next(this.#window)
      if (sequence === 0 || sequence >= end) return
      if (this.#clock.now() - this.#waitsSince(sequence) <= this.#ttlMs) return
      this.#redelivery.shift()
      this.expire(sequence)
    }
  }

  /** An upper bound on the time at which a waiting message came due, on the broker's clock. */
  #waitsSince(sequence: number): number {
    const since = this.#window.deliveredAtOf(sequence) || this.#window.deadlineOf(sequence)
    if (since !== 0) return since
    // The message was held for its key, which records no time. Count its wait from now.
    const now = this.#clock.now()
    this.#window.setDeadline(sequence, now)
    return now
  }

  /**
   * Drops or dead-letters an expired message. It must be held, or have been taken from the
   * redelivery queue.
   */
  expire(sequence: number): void {
    if (!this.#makesDeadLetters && !this.#isUntriedHistory(sequence))
      this.#messages.recorder?.add(sequence, 'expired')
    if (this.#makesDeadLetters && !this.#isUntriedHistory(sequence)) this.#retries.expired(sequence)
    else this.#messages.settle(sequence, 'expired')
    this.#onExpired()
  }

  /** A replayed message that has been delivered again and has failed gets a dead letter. */
  #isUntriedHistory(sequence: number): boolean {
    const window = this.#window
    const wasDelivered = window.find(sequence) !== -1 && window.wasDelivered(sequence)
    return !wasDelivered && this.history.has(sequence)
  }

  /** Expires the `count` messages at the cursor. */
  expireNext(count: number): void {
    const { sequences: history } = this.history
    const end = this.#window.cursor + count
    const { recorder } = this.#messages
    if (recorder !== undefined && !this.#makesDeadLetters) {
      for (let at = history.skip(end - count); at < end; at = history.skip(at + 1))
        recorder.add(at, 'expired')
    }
    for (let from = this.#window.cursor; from < end;) {
      const first = this.#makesDeadLetters ? Math.min(history.skip(from), end) : end
      if (first > from) this.#messages.discardNext(first - from, 'expired')
      from = Math.min(history.nextFrom(first), end)
      if (from > first) this.#messages.holdNext(from - first)
      for (let sequence = first; sequence < from; sequence++) this.#retries.expired(sequence)
    }
    this.#onExpired()
  }
}
