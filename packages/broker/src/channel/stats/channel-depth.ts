import type { Backlog } from '../sizes/backlog.ts'
import type { ChannelHost } from '../host.ts'
import type { ChannelState } from '../state.ts'
import { DEAD_LETTERING, DEFERRED, DUE, WAITING } from '../../window/cells.ts'
import type { ChannelStats } from './stats.ts'

type DepthHost = Pick<ChannelHost<unknown>, 'log' | 'releasedSequence'>

/** Computes a channel's depth and statistics for one log. */
export class ChannelDepth {
  readonly #host: DepthHost
  readonly #state: ChannelState
  readonly #backlog: Backlog

  constructor(host: DepthHost, state: ChannelState, backlog: Backlog) {
    this.#host = host
    this.#state = state
    this.#backlog = backlog
  }

  /** Unsettled and undelivered messages. */
  get pending(): number {
    const { window } = this.#state
    return this.#backlog.freshCount + window.unsettled + window.held.count
  }

  /**
   * Waiting messages, including deferred ones. It leaves out what the scan for deferred messages has yet to reach, since some of
   * that may be finished or addressed to other channels. It also leaves out what a filter has yet to read.
   */
  get waiting(): number {
    const { log, releasedSequence } = this.#host
    const { window } = this.#state
    const unscanned = log.countBetween(
      Math.max(this.#backlog.scannedEnd, window.cursor),
      releasedSequence,
    )
    return (
      this.#depth -
      Math.min(unscanned, this.#backlog.freshCount) +
      this.#state.messages.countOf(DEFERRED)
    )
  }

  /**
   * An upper bound on the number of released messages that count towards a `max_depth` that drops.
   */
  get maxDroppableCount(): number {
    const { messages } = this.#state
    return this.pending - messages.inFlightCount - messages.countOf(DEFERRED)
  }

  /**
   * An upper bound on the size of the released messages that count towards a `max_depth` that
   * drops.
   */
  get maxDroppableBytes(): number {
    return this.#backlog.maxDroppableBytes
  }

  /** The counters. Unlike {@link stats}, they cost nothing to read. */
  get counts(): Readonly<ChannelState['counts']> {
    return this.#state.counts
  }

  get #depth(): number {
    const { held, messages } = this.#state
    const redeliverable =
      messages.countOf(WAITING) + messages.countOf(DUE) + messages.countOf(DEAD_LETTERING)
    return this.#backlog.freshCount + redeliverable + held.count
  }

  stats(): ChannelStats {
    const { log, releasedSequence } = this.#host
    const { window, messages, counts } = this.#state
    const depth = this.#depth
    const onDisk = Math.min(log.tailSequence, releasedSequence)
    const fromDisk = log.isEphemeral
      ? 0
      : log.countBetween(window.cursor, onDisk) + window.held.countIn(0, onDisk)
    return {
      depth,
      backendDepth: Math.min(depth, fromDisk),
      inFlightCount: messages.inFlightCount,
      leasedCount: messages.leases?.count ?? 0,
      deferredCount: messages.countOf(DEFERRED),
      messageCount: counts.received,
      zoneLocalCount: counts.handedOut.zone,
      regionLocalCount: counts.handedOut.region,
      globalCount: counts.handedOut.global,
      finishCount: counts.finished,
      requeueCount: counts.requeued,
      timeoutCount: counts.timedOut,
      abandonedCount: counts.abandoned,
      droppedCount: counts.dropped,
      cancelledCount: counts.cancelled,
      sampledCount: counts.sampled,
      emptiedCount: counts.emptied,
      unreadableCount: counts.unreadable,
      deadCount: counts.dead,
      missingKeyCount: counts.missingKey,
      givenUpCount: counts.givenUp,
      expiredCount: counts.expired,
      filteredCount: counts.filtered,
      heldCount: messages.order?.heldCount ?? 0,
    }
  }
}
