// Hot: makes the producers that await their publishes to a partitioned topic share one round trip.
//
// nsqd forwards one batch at a time to a partition. Awaiting producers therefore settle into two
// groups that take turns: one waits in nsqd while the record of the other is written. Holding back
// the first group until the second has its responses costs no time, since it would wait anyway, and
// from then on one record serves both. See docs/dev/partitions.md#the-gateway-of-a-pool.
//
// Only publishes that are made in reaction to a response are held. Any other publish is sent at
// once, and takes them along.

import type { Load } from './pending.ts'

/** Fewer publishes mostly go to different partitions, and do not wait for each other. */
const MIN_MESSAGES = 8
/** With more, the records are large anyway. */
const MAX_MESSAGES = 512
const MAX_BYTES = 256 * 1024
/** A partition that does not respond delays the others no longer than this. */
const MAX_WAIT_MS = 50
/**
 * If this many waits in a row run out, the groups are too far apart to be joined, as with a distant
 * nsqd. Waiting only costs then.
 */
const MAX_TIMEOUTS = 3
/** For how long nothing is held after that. */
const SUSPENDED_MS = 5_000

export class Rounds {
  readonly #flush: () => void
  #isInTurn = false
  /**
   * The partitioned topic for which a response is being handled, including the promise callbacks
   * that it causes.
   */
  #topic: string | undefined
  /** Whether all buffered publishes may be held. */
  #mayHold = false
  #timer: NodeJS.Timeout | undefined
  /** How many waits in a row have run out. */
  #timeouts = 0
  #suspendedUntilMs = -Infinity

  /** @param flush tries to send the buffered publishes. */
  constructor(flush: () => void) {
    this.#flush = flush
  }

  /** @param topic undefined unless it is partitioned. */
  onResponse(topic: string | undefined): void {
    this.#topic = topic
    if (this.#isInTurn || (topic === undefined && !this.#mayHold)) return
    this.#isInTurn = true
    queueMicrotask(this.#endTurnSoon)
  }

  /** A tick that a microtask adds runs after all microtasks. */
  readonly #endTurnSoon = (): void => process.nextTick(this.#endTurn)

  readonly #endTurn = (): void => {
    this.#isInTurn = false
    this.#topic = undefined
    this.#flush()
  }

  /**
   * @param isFirst whether no other publish is buffered.
   * @param hasSignal whether it can be aborted. It must not be sent after that, and cannot be taken
   *   out of the buffer.
   */
  onWrite(topic: string, isFirst: boolean, hasSignal: boolean): void {
    this.#mayHold = (isFirst || this.#mayHold) && topic === this.#topic && !hasSignal
  }

  /**
   * Whether the buffered publishes are to wait.
   *
   * @param load all publishes of the connection.
   * @param isAwaiting whether any that were sent lack their response.
   */
  holds({ messages, bytes }: Load, isAwaiting: boolean): boolean {
    const isWorthIt = messages >= MIN_MESSAGES && messages <= MAX_MESSAGES && bytes <= MAX_BYTES
    if (!isAwaiting && this.#timer !== undefined) this.#timeouts = 0
    if (!this.#mayHold || !isAwaiting || !isWorthIt || performance.now() < this.#suspendedUntilMs) {
      this.stop()
      return false
    }
    this.#timer ??= setTimeout(this.#onTimeout, MAX_WAIT_MS)
    return true
  }

  readonly #onTimeout = (): void => {
    if (++this.#timeouts === MAX_TIMEOUTS) {
      this.#timeouts = 0
      this.#suspendedUntilMs = performance.now() + SUSPENDED_MS
    }
    this.release()
  }

  /** Sends what is held. */
  release(): void {
    this.stop()
    this.#flush()
  }

  stop(): void {
    this.#mayHold = false
    if (this.#timer !== undefined) clearTimeout(this.#timer)
    this.#timer = undefined
  }
}
