import type { CompactedChannel } from '../channel/interfaces.ts'
import { SequenceSet } from '../window/sequence-set.ts'
import { PAGE_SPAN } from '../window/straggler-page.ts'
import type { WindowView } from '../window/window.ts'
import { Holes } from '../log/holes.ts'
import type { Steps } from '../base/steps.ts'
import type { CompactedPart } from './compacted-part.ts'

/** How many ranges of held messages, or of the records of schedules, are merged per step. */
const STEP = 4_096

/**
 * A snapshot of the messages that a topic's channels still need. Channels need fewer as they go on,
 * so the snapshot stays a superset until a channel moves back ({@link isValidFor}).
 */
export class LiveMessages {
  /** The lowest cursor of all channels. */
  cursor = Infinity
  /** The lowest cursor or held message of all channels. */
  firstUndelivered = Infinity
  readonly #topic: CompactedPart
  readonly #epochs = new Map<CompactedChannel, number>()
  /** The messages that some channel has in flight, requeued, deferred, held or is dead-lettering. */
  readonly #unsettled = new SequenceSet()
  /** The messages that are ahead of some channel's cursor, and that it has not dropped. */
  readonly #unread = new Holes()
  /**
   * A deferred or single-channel message below this sequence number is live only while it is
   * unsettled, wherever the cursors are.
   */
  #absorbed = Infinity

  private constructor(topic: CompactedPart) {
    this.#topic = topic
  }

  /**
   * Takes a snapshot of the messages below `end`, which all channels must have received.
   *
   * @param keepsLast whether the last message on disk counts as live. That message shows recovery
   * where the log ended, which otherwise has to be inferred from the checkpoints.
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
    for (const kept of topic.schedules?.kept.all ?? []) yield* live.#addAll(kept.slice())
    // Last, so that it includes the messages that were moved during the steps above.
    for (const [from, to] of topic.moves.kept()) live.#unsettled.addRange(from, to)
    live.#unread.subtract(topic.log.holes)
    return live
  }

  /**
   * Adds a channel's unsettled messages. The window changes between steps, but a message that enters
   * it was held or unread at the start, and so is in the snapshot too.
   */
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
    yield* this.#addAll(held)
  }

  *#addAll(sequences: SequenceSet): Steps<void> {
    let count = 0
    for (const [from, to] of sequences.ranges()) {
      this.#unsettled.addRange(from, to)
      if (++count % STEP === 0) yield
    }
  }

  /**
   * Whether every message of the range that is needed now is in the snapshot. Only a channel whose
   * epoch has changed, by a seek or a copy, can need more than before.
   */
  isValidFor(from: number, to: number): boolean {
    if (to > this.#topic.cleaner.compactableEnd) return false
    for (const channel of this.#topic.channels.values()) {
      if (this.#epochs.get(channel) === channel.epoch) continue
      if (channel.cursor < to || channel.view().window.hasUnsettledIn(from, to)) return false
    }
    return true
  }

  /**
   * The first live message at or after `sequence`, or Infinity.
   *
   * @param isDeferred whether the batch that is searched has a due time.
   */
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

  /**
   * Counts the unread messages of a range. The count includes deferred messages that are already
   * settled, since only their batch headers identify them.
   */
  unreadIn(from: number, to: number): number {
    return this.#unread.countIn(from, to)
  }
}
