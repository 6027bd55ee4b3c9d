import { Holes, type Range } from '../../log/holes.ts'
import type { Expiry } from '../delivery/expiry.ts'
import type { ChannelState } from '../state.ts'

interface UsingChannel {
  readonly isEphemeral: boolean
  readonly admin: { readonly replayEnd: number }
  readonly checkpoints: { markChanged(): void }
}

/** Tells compaction and the log cleaner which messages a channel still needs, and learns from them which are gone. */
export class LogUsage {
  readonly #channel: UsingChannel
  readonly #state: ChannelState
  readonly #host: { readonly releasedSequence: number }
  readonly #expiry: Expiry

  constructor(
    channel: UsingChannel,
    state: ChannelState,
    host: { readonly releasedSequence: number },
    expiry: Expiry,
  ) {
    this.#channel = channel
    this.#state = state
    this.#host = host
    this.#expiry = expiry
  }

  /** Every message with a lower sequence number is settled, except for the stragglers. */
  get floor(): number {
    const { window } = this.#state
    return Math.min(window.floor, window.held.next())
  }

  /** Whether the cursor has yet to reach some of the channel's messages. */
  get hasUnread(): boolean {
    const { log, window } = this.#state
    return log.holes.skip(window.cursor) < this.#host.releasedSequence
  }

  /** The first held message from `from` on that was neither delivered nor deferred, or else the cursor. */
  firstUndelivered(from = 0): number {
    const { window } = this.#state
    return Math.min(window.held.next(from), window.cursor)
  }

  /** Whether the channel still needs a message of the range, end exclusive. */
  needs(from: number, to: number): boolean {
    const { window } = this.#state
    // An ephemeral channel replays whatever still exists, and does not prevent history from being deleted.
    if (this.#channel.isEphemeral && to <= this.#channel.admin.replayEnd) return false
    return to > window.cursor || window.hasUnsettledIn(from, to)
  }

  /** How many unsettled messages the cursor has passed in the range, end exclusive. */
  countUnsettled(from: number, to: number): number {
    const { window } = this.#state
    return window.countUnsettledIn(from, to) + window.held.countIn(from, to)
  }

  /** The message TTL; Infinity if the channel sets none. */
  get ttlMs(): number {
    return this.#expiry.ttlMs
  }

  /** Skips expired segments, even if the channel has no consumers. See `Expiry.passSegments`. */
  passExpired(keptFromMs?: number): void {
    const { messages, deferral, wakeups } = this.#state
    if (messages.filter?.isCaughtUp === false) return
    if (deferral.isComplete) this.#expiry.passSegments(this.#host.releasedSequence, keptFromMs)
    if (this.#expiry.passHeld()) wakeups.requestTurn()
  }

  /**
   * Compaction has turned messages ahead of the cursor into holes, so they must not be subtracted from the depth twice.
   *
   * @param deferred the deferred and single-channel messages among them.
   * @returns those that this channel had dropped.
   */
  compacted(deferred: Holes): readonly Range[] {
    const { log, window, deferral } = this.#state
    const { droppedAhead } = window
    for (const [from, to] of deferred.ranges()) deferral.forget(from, to)
    const gone = new Holes()
    gone.addAll(droppedAhead)
    droppedAhead.subtract(log.holes)
    gone.subtract(droppedAhead)
    this.#channel.checkpoints.markChanged()
    return gone.ranges()
  }
}
