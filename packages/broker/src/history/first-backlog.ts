// The messages that waited for a topic's first channel. See docs/dev/delivery.md#the-backlog-of-the-first-channel.

import type { StoredBacklog } from '../storage/stored-state.ts'
import type { Alarms, AlarmTarget } from '../time/alarms.ts'
import type { Clock } from '../time/clock.ts'

/** How long after the first durable channel the others count as deployed with it. */
export const SHARED_FOR_MS = 600_000

/**
 * What a new channel does with the backlog. NSQ's clients `take` it, and tsq's libraries `share` it with each other.
 * tsq's tools `copy` it, and so leave it for the application. A topic's first queue will `claim` it, whoever has read it.
 */
export type BacklogUse = 'take' | 'share' | 'copy' | 'claim'

/**
 * Keeps a log's first backlog for the channels that are still to come. After an ephemeral channel or a tool's has read the backlog, it
 * stays for the application's first durable channel. After that channel, it stays for {@link SHARED_FOR_MS}, together with all later messages.
 */
export class FirstBacklog implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  /** Undefined unless messages are kept. */
  stored: StoredBacklog | undefined
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #onChange: () => void

  /** @param onChange must save {@link stored}, and delete the messages that are no longer kept. */
  constructor(shared: { readonly clock: Clock; readonly alarms: Alarms }, onChange: () => void) {
    this.#clock = shared.clock
    this.#alarms = shared.alarms
    this.#onChange = onChange
  }

  restore(stored: StoredBacklog | undefined): void {
    this.stored = stored
    if (stored?.sharedUntilMs === undefined) return
    // The time may come from another clock.
    const leftMs = Math.min(stored.sharedUntilMs - this.#clock.wallMs(), SHARED_FOR_MS)
    this.#alarms.set(this, this.#clock.now() + Math.max(leftMs, 0))
  }

  /** The oldest message that is kept; Infinity if there is none. */
  get from(): number {
    return this.stored?.from ?? Infinity
  }

  /** Every message from this one on is kept; Infinity if there is no such message. */
  get sharedFrom(): number {
    return this.stored?.sharedUntilMs === undefined ? Infinity : this.stored.from
  }

  /** Whether a message of the range, end exclusive, has waited for the first channel. */
  keeps(from: number, to: number): boolean {
    return this.stored !== undefined && from < this.stored.end && to > this.stored.from
  }

  /** Where a new durable channel begins; Infinity if it gets only what no channel has yet. */
  startOf(use: BacklogUse): number {
    // A tool must not get the messages again if it creates its channel anew.
    if (use === 'copy' && this.stored?.isCopied === true) return Infinity
    return use === 'share' || use === 'claim' || this.sharedFrom === Infinity ? this.from : Infinity
  }

  /**
   * Call this when a channel is created.
   *
   * @param waiting the messages that the log has kept for its first channel, if this is that channel and there are any.
   */
  channelCreated(isDurable: boolean, use: BacklogUse, waiting?: StoredBacklog): void {
    const { stored } = this
    if (stored?.sharedUntilMs !== undefined) return
    const kept = waiting ? { from: Math.min(this.from, waiting.from), end: waiting.end } : stored
    if (kept === undefined) return
    if (use === 'take' || use === 'claim') {
      // As in NSQ, this channel takes what it has got. An ephemeral one has not got what is kept here.
      if (isDurable) this.clear()
    } else if (isDurable && use === 'share') {
      const { from, end } = kept
      this.restore({ from, end, sharedUntilMs: Math.ceil(this.#clock.wallMs() + SHARED_FOR_MS) })
      this.#onChange()
    } else if (isDurable || kept !== stored) {
      this.stored = isDurable ? { ...kept, isCopied: true } : kept
      this.#onChange()
    }
  }

  /** For a full disk, which consumers must be able to empty. What no durable channel has got yet stays. */
  makeRoom(): void {
    if (this.sharedFrom < Infinity || this.stored?.isCopied === true) this.clear()
  }

  /** Ends the sharing early. What the application has not got yet stays. */
  stopSharing(): void {
    if (this.sharedFrom < Infinity) this.clear()
  }

  clear(): void {
    if (this.stored === undefined) return
    this.stored = undefined
    this.stop()
    this.#onChange()
  }

  wake(): number {
    this.clear()
    return Infinity
  }

  stop(): void {
    this.#alarms.drop(this)
  }
}
