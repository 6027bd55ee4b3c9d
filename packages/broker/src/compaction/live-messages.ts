import type { CompactedChannel } from '../channel/interfaces.ts'
import { SequenceSet } from '../channel/window/sequence-set.ts'
import { PAGE_SPAN } from '../channel/window/straggler-page.ts'
import type { WindowView } from '../channel/window/window.ts'
import { Holes } from '../log/holes.ts'
import type { Steps } from '../steps.ts'
import type { CompactedPart } from './compacted-part.ts'

/** How many ranges of held messages are merged per step. */
const STEP = 4_096

/**
 * A snapshot of the messages that a topic's channels still need. Channels need fewer as they go on, so it stays a superset
 * until one of them moves back ({@link isValidFor}).
 */
export class LiveMessages {
  /** The lowest cursor. */
  cursor = Infinity
  /** The lowest cursor or held message. */
  firstUndelivered = Infinity
  readonly #topic: CompactedPart
  readonly #epochs = new Map<CompactedChannel, number>()
  /** In flight, requeued, deferred, held or being dead-lettered in some channel. */
  readonly #unsettled = new SequenceSet()
  /** Ahead of some cursor and not dropped there. */
  readonly #unread = new Holes()
  /** Deferred and single-channel messages below are live only while they are unsettled, wherever the cursors are. */
  #absorbed = Infinity

  private constructor(topic: CompactedPart) {
    this.#topic = topic
  }

  /**
   * Covers the messages below `end`, which all channels must have received.
   *
   * @param keepsLast whether the last message on disk counts as live. It shows recovery where the log ended, which
   * otherwise has to be inferred from the checkpoints.
   */
  static *of(topic: CompactedPart, end: number, keepsLast = true): Steps<LiveMessages> {
    const live = new LiveMessages(topic)
    if (keepsLast) live.#unsettled.add(topic.log.segments!.endSequence - 1)
    for (const channel of Array.from(topic.channels.values())) {
      const { window } = channel.view()
      const { cursor } = window
      live.#epochs.set(channel, channel.epoch)
      live.cursor = Math.min(live.cursor, cursor)
      live.firstUndelivered = Math.min(live.firstUndelivered, channel.usage.firstUndelivered())
      const held = window.held.slice()
      live.#absorbed = Math.min(live.#absorbed, Math.max(cursor, channel.absorbedSequence))
      live.#unread.addSorted([...window.droppedAhead.outside(cursor, end)])
      yield* live.#addUnsettled(window, held)
    }
    live.#unread.subtract(topic.log.holes)
    return live
  }

  /** The window keeps changing, but whatever enters it meanwhile was held or unread at the start. */
  *#addUnsettled(window: WindowView, held: SequenceSet): Steps<void> {
    const end = Math.max(window.cursor, window.stragglers.end)
    for (
      let from = window.skipSettled(0);
      from < end;
      from = window.skipSettled(from + PAGE_SPAN)
    ) {
      const to = from + PAGE_SPAN
      if (window.countUnsettledIn(from, to) === PAGE_SPAN) this.#unsettled.addRange(from, to)
      else for (const sequence of window.unsettledSequences(from, to)) this.#unsettled.add(sequence)
      yield
    }
    let count = 0
    for (const [from, to] of held.ranges()) {
      this.#unsettled.addRange(from, to)
      if (++count % STEP === 0) yield
    }
  }

  /** Whether every message of the range that is needed now is in the snapshot. A seek or copy changes a channel's epoch. */
  isValidFor(from: number, to: number): boolean {
    if (to > this.#topic.cleaner.compactableEnd) return false
    for (const channel of this.#topic.channels.values()) {
      if (this.#epochs.get(channel) === channel.epoch) continue
      if (channel.cursor < to || channel.view().window.hasUnsettledIn(from, to)) return false
    }
    return true
  }

  /** The first live message at or after `sequence`, or Infinity. @param isDeferred whether its batch has a due time. */
  next(sequence: number, isDeferred = false): number {
    const from = isDeferred ? Math.max(sequence, this.#absorbed) : sequence
    return Math.min(this.#unsettled.next(sequence), this.#unread.nextFrom(from))
  }

  /** The end, at most `limit`, of the run of live messages that begins at `sequence`. */
  endOfRun(sequence: number, limit: number, isDeferred: boolean): number {
    let end = sequence
    while (end < limit && this.next(end, isDeferred) === end) {
      end = isDeferred ? end + 1 : Math.max(end + 1, this.#unread.skip(end))
    }
    return Math.min(end, limit)
  }

  unsettledIn(from: number, to: number): number {
    return this.#unsettled.countIn(from, to)
  }

  /** Includes deferred messages that are already settled, since only their batch headers identify them. */
  unreadIn(from: number, to: number): number {
    return this.#unread.countIn(from, to)
  }
}
