// Hot: runs for every sync with `--blocking-sync`.

import type { Turn } from '../../time/turn.ts'

/** Above this mean duration, the two thread switches that blocking saves no longer matter. */
const FAST_MS = 1
/** The weight of the latest sync in the mean. */
const WEIGHT = 1 / 16
/** A sync that blocks for longer is a stall. */
const STALL_MS = 20
/** After a stall, no sync blocks for this many times as long, so stalls take at most 1 % of the time. */
const PAUSE_FACTOR = 100

/**
 * Decides for all logs of a broker whether a sync may block the event loop instead of running on another thread. One that has
 * begun cannot be interrupted, which is why an operator has to ask for this. See docs/dev/storage.md#blocking-syncs.
 */
export class BlockingSyncs {
  readonly #turn: Pick<Turn, 'isAlone'>
  #running = 0
  /** Begins as slow, so that the disk is measured first. */
  #meanMs = 2 * FAST_MS
  #pausedUntilMs = -Infinity

  constructor(turn: Pick<Turn, 'isAlone'>) {
    this.#turn = turn
  }

  /**
   * Must be called for every sync of a log, and followed by {@link end}. Returns whether it may block.
   *
   * @param isWanted whether the log would gain from that.
   */
  begin(isWanted: boolean, nowMs: number): boolean {
    this.#running += 1
    const isFast = this.#meanMs < FAST_MS && nowMs >= this.#pausedUntilMs
    return isWanted && isFast && this.#running === 1 && this.#turn.isAlone
  }

  end(hasBlocked: boolean, startMs: number, nowMs: number): void {
    const ms = nowMs - startMs
    this.#running -= 1
    this.#meanMs += (ms - this.#meanMs) * WEIGHT
    if (hasBlocked && ms > STALL_MS) this.#pausedUntilMs = nowMs + ms * PAUSE_FACTOR
  }
}
