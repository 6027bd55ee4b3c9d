import type { ChannelState } from '../state.ts'
import { SETTLED } from '../../window/cells.ts'
import { Holes, type Range } from '../../log/holes.ts'

/**
 * The ranges are stored in `topic.json`, so only the longest are kept. A message of an omitted
 * range gets a dead letter when it expires, which loses nothing.
 */
const MAX_RANGES = 1_000

/**
 * The messages that a channel gets only because it was moved back: those that it had settled, and
 * those from before it was created. When one of them expires it is skipped, even with
 * `when_expired=dead_letter`. A message that was unfinished at the move is not among them.
 */
export class ChannelHistory {
  /** Messages below were released before the channel was created. 0 after a move or a restart. */
  createdAt = 0
  /** {@link createdAt} from before a restart. A crash can leave it outdated, so it decides nothing about delivery. */
  restoredStart = 0
  readonly sequences = new Holes()
  readonly #state: ChannelState

  constructor(state: ChannelState) {
    this.#state = state
  }

  has(sequence: number): boolean {
    return this.sequences.skip(sequence) !== sequence
  }

  /** The ranges that the log still has. */
  get ranges(): Range[] {
    return [...this.sequences.inside(this.#state.log.firstSequence, Infinity)]
  }

  /**
   * Adds what the channel has settled. Must be called before the channel moves.
   *
   * @param source the channel that is copied. Its unfinished messages from before this channel
   * existed become this channel's backlog, so that a copy can replace its source.
   * @param end messages from here on are unread.
   */
  record(source: ChannelHistory | undefined, end = this.#state.window.cursor): void {
    const { log, window, deferral } = this.#state
    const settled = new Holes()
    const unfinished = window.held.slice()
    window.forEachUnsettled((sequence) => unfinished.add(sequence))
    let from = source === undefined ? log.firstSequence : this.createdAt
    for (const [first, last] of unfinished.ranges()) {
      settled.add(from, Math.min(first, end))
      from = Math.max(from, last)
    }
    settled.add(from, end)
    for (const [first, last] of deferral.ahead.ranges()) {
      for (let sequence = first; sequence < last; sequence++) {
        if (window.stateOf(sequence) === SETTLED) settled.add(sequence, sequence + 1)
      }
    }
    settled.addSorted(window.droppedAhead.ranges())
    settled.addSorted([...(source?.sequences.inside(0, this.createdAt) ?? [])])
    settled.addSorted(this.ranges)
    const longest = [...settled.inside(log.firstSequence, Infinity)]
      .toSorted((a, b) => b[1] - b[0] - (a[1] - a[0]))
      .slice(0, MAX_RANGES)
    this.createdAt = this.restoredStart = 0
    this.sequences.clear()
    this.sequences.addSorted(longest.toSorted((a, b) => a[0] - b[0]))
  }
}
