// Hot: `isOpen` runs in every turn of every channel.

import type { ChannelName } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { Channel } from '../channel/channel.ts'
import type { Gate } from '../channel/host.ts'
import type { Leadership } from '../storage/leadership.ts'
import type { Fanout } from './fanout.ts'

/** The reasons for which a channel neither delivers from a log nor reads ahead in it. */
type LogReason =
  /** The node cannot be sure that it is the partition's only leader, or is still opening it. */
  | 'no mandate'
  /**
   * One of the log's messages is being replaced by a message in another log, which is not stored
   * yet. This reason also applies while a replay is being searched for replacements.
   */
  | 'replacement pending'
  /** A shutdown or the move of a shard waits for the messages in flight, or the log is moving into a shard. */
  | 'handover'

/**
 * Every reason for which a channel's delivery from a log is stopped. A channel that only waits for
 * a consumer, a key, the disk or its rate limit is not stopped.
 */
export type StopReason =
  | 'channel paused'
  /** `hold_until` is in the future. */
  | 'timed pause'
  | LogReason
  /** The channel gets no new messages, but still delivers those that it has. */
  | 'topic paused'
  /** Like a pause of the topic, while the broker creates channels that must start together. */
  | 'fanout suspended'

interface GatedPart {
  readonly isEphemeral: boolean
  readonly isOfCluster: boolean
  readonly isExiting: boolean
  readonly leadership: Leadership | undefined
  readonly conversion: object | undefined
  readonly fanout: Fanout
  readonly channels: ReadonlyMap<ChannelName, ChannelLog>
}

/** Stops the delivery from one part of a topic, and says why a channel is not delivering from it. */
export class DeliveryGate implements Gate<ChannelLog> {
  readonly #part: GatedPart
  readonly #host: { readonly isUnreachable?: boolean }
  #pendingReplacements = 0
  #isHandingOver = false
  #isOpening: boolean
  /** The channels that wait until their replay has been read. Usually undefined. */
  #replaying: Set<ChannelLog> | undefined

  constructor(part: GatedPart, host: { readonly isUnreachable?: boolean }, isOpening = false) {
    this.#isOpening = isOpening
    this.#part = part
    this.#host = host
  }

  /**
   * Why a channel is not delivering from this part; undefined if nothing stops the channel. If
   * several reasons apply, the first in {@link StopReason} is returned, so that a temporary
   * condition does not hide what a user has set on the channel.
   */
  whyNotDelivering(log: ChannelLog): StopReason | undefined {
    if (log.isPaused) return 'channel paused'
    if (log.channel.throttle?.isInTimedPause === true) return 'timed pause'
    const reason = this.#whyClosed(log)
    if (reason !== undefined) return reason
    const { isPaused, isSuspended } = this.#part.fanout
    if (isPaused) return 'topic paused'
    return isSuspended ? 'fanout suspended' : undefined
  }

  isOpen(log: ChannelLog): boolean {
    return this.#whyClosed(log) === undefined
  }

  #whyClosed(log: ChannelLog): LogReason | undefined {
    if (this.#part.conversion !== undefined) return 'handover'
    if (this.#isOpening || this.#part.leadership?.mayDeliver === false) return 'no mandate'
    if (this.#pendingReplacements > 0 || this.#replaying?.has(log) === true)
      return 'replacement pending'
    return this.#isHandingOver && this.#delaysHandover(log) ? 'handover' : undefined
  }

  #wakeChannels(): void {
    for (const log of this.#part.channels.values()) log.requestTurn()
  }

  /**
   * Lets a partition deliver. Called once the partition is recovered and the catalog's changes are
   * applied to it.
   */
  endOpening(): void {
    this.#isOpening = false
    this.resumeLeases()
  }

  // ---- Replacements ---------------------------------------------------------------------------------------------

  get hasPendingReplacements(): boolean {
    return this.#pendingReplacements > 0 || this.#replaying !== undefined
  }

  /**
   * Stops delivery until every call of this method is matched by a call of {@link endReplacement}.
   */
  beginReplacement(): void {
    this.#pendingReplacements += 1
  }

  endReplacement(): void {
    assert(this.#pendingReplacements > 0, 'a replacement ends once')
    this.#pendingReplacements -= 1
    this.#wakeChannels()
  }

  /** Stops one channel's delivery until {@link endReplays}. */
  beginReplay(log: ChannelLog): void {
    this.#replaying ??= new Set()
    this.#replaying.add(log)
  }

  endReplays(): void {
    for (const log of this.#replaying ?? []) if (!log.isExiting) log.requestTurn()
    this.#replaying = undefined
  }

  // ---- Handovers ------------------------------------------------------------------------------------------------

  /**
   * Starts or ends a handover. The channels that a handover waits for deliver nothing, so that
   * their messages in flight can drain.
   */
  setHandingOver(isHandingOver: boolean): void {
    if (isHandingOver === this.#isHandingOver) return
    this.#isHandingOver = isHandingOver
    if (!isHandingOver) this.#wakeChannels()
  }

  /**
   * The number of messages in flight that a handover waits for. Leased messages do not count,
   * because the next leader takes over their leases.
   */
  get awaitedCount(): number {
    let count = 0
    for (const log of this.#part.channels.values()) {
      if (!this.#delaysHandover(log)) continue
      count += log.inFlightCount - log.leasedCount
      // This node's subscribers may also hold messages from other nodes' partitions. Count those
      // once, with the channel's own log.
      const { channel } = log
      if (channel instanceof Channel && channel.own === log)
        count += channel.sources.remoteInFlightCount
    }
    return count
  }

  /**
   * Whether a handover waits for the channel's messages in flight. It never waits for an ephemeral
   * topic or channel, whose messages are not redelivered. A channel that is not replicated or
   * ordered stops at once, as in NSQ, unless it has `finish_on_shutdown`.
   */
  #delaysHandover(log: ChannelLog): boolean {
    if (this.#part.isEphemeral || log.isEphemeral) return false
    return this.#part.isOfCluster || log.order !== undefined || log.settings.finishOnShutdown
  }

  // ---- Leases ---------------------------------------------------------------------------------------------------

  get servesLeases(): boolean {
    if (this.#isOpening || this.#part.isExiting || this.#host.isUnreachable === true) return false
    return this.#part.conversion === undefined && this.#part.leadership?.mayDeliver !== false
  }

  /**
   * Gives every lease a whole new period, since holders could not renew meanwhile. Call this when
   * {@link servesLeases} has become true.
   */
  resumeLeases(): void {
    for (const log of this.#part.channels.values()) if (log.leasedCount > 0) log.leases.resume()
    this.#wakeChannels()
  }
}
