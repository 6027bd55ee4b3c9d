import type { Backlog } from '../backlog.ts'
import type { ChannelHost } from '../host.ts'
import type { ChannelParts } from '../parts.ts'
import type { ChannelStats } from './stats.ts'

type ShareHost = Pick<ChannelHost<unknown>, 'log' | 'releasedSequence'>

/** Computes a channel's depth and statistics for one log. */
export class Share {
  readonly #host: ShareHost
  readonly #parts: ChannelParts
  readonly #backlog: Backlog
  readonly #retries: { readonly dyingCount: number }

  constructor(
    host: ShareHost,
    parts: ChannelParts,
    backlog: Backlog,
    retries: { readonly dyingCount: number },
  ) {
    this.#host = host
    this.#parts = parts
    this.#backlog = backlog
    this.#retries = retries
  }

  /** Unsettled and undelivered messages. */
  get owed(): number {
    const { window } = this.#parts
    return this.#backlog.freshCount + window.unsettled - (window.order?.droppedCount ?? 0)
  }

  /** Waiting messages, including deferred ones. */
  get waiting(): number {
    return this.#depth + this.#parts.times.deferredCount
  }

  get #depth(): number {
    const { window, again, deferral } = this.#parts
    const comingAgain = again.length + deferral.dueCount + this.#retries.dyingCount
    return this.#backlog.freshCount + comingAgain + (window.order?.heldCount ?? 0)
  }

  stats(): ChannelStats {
    const { log, releasedSequence } = this.#host
    const { window, times, counts } = this.#parts
    const depth = this.#depth
    const onDisk = Math.min(log.tailSequence, releasedSequence)
    const fromDisk = log.isEphemeral ? 0 : log.countBetween(window.cursor, onDisk)
    return {
      depth,
      backendDepth: Math.min(depth, fromDisk),
      inFlightCount: counts.inFlight,
      deferredCount: times.deferredCount,
      messageCount: counts.received,
      zoneLocalCount: counts.handedOut.zone,
      regionLocalCount: counts.handedOut.region,
      globalCount: counts.handedOut.global,
      finishCount: counts.finished,
      requeueCount: counts.requeued,
      timeoutCount: counts.timedOut,
      droppedCount: counts.dropped,
      deadCount: counts.dead,
      missingKeyCount: counts.missingKey,
      expiredCount: counts.expired,
      heldCount: window.order?.heldCount ?? 0,
    }
  }
}
