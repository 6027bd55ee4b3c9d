// Hot: runs for every write in a synced log.

import type { LogContext, PaddingOptions } from '../context.ts'
import type { Segments } from './segments.ts'

/** Padding doubles what is written, which costs a larger write more than its sync gains. */
const MAX_WRITE_BYTES = 4096
/** Writes further apart than this are not limited by their syncs. */
const MAX_PAUSE_MS = 100
/** A log keeps its padding through shorter pauses, since a publisher that works in bursts would have to earn it again each time. */
const IDLE_MS = 1_000

const DEFAULTS: PaddingOptions = { afterWrites: 64, stepBytes: 64 * 1024 }

/**
 * Decides when a log's active segment has padding: while it gets small writes in quick succession, each of which is a single
 * batch and follows the sync of the previous one.
 *
 * Other writes use up the padding that is there, but get no more. Several batches that share a sync also share the cost of
 * appending. And a power cut can store a later one without an earlier one, which in padding leaves a gap, whereas the
 * file's size usually hides an unfinished append.
 */
export class Padder {
  readonly #segments: Segments
  readonly #context: LogContext
  readonly #options: PaddingOptions
  /** How many writes in a row were of the kind that padding speeds up. */
  #streak = 0
  #lastWriteMs = -Infinity
  #stopTimer: (() => void) | undefined

  constructor(segments: Segments, context: LogContext) {
    this.#segments = segments
    this.#context = context
    this.#options = context.options.padding ?? DEFAULTS
  }

  /**
   * Must be called between a write and its sync, which then stores new padding too.
   *
   * @param isAlone whether the write is a single batch, and everything before it is synced.
   */
  written(bytes: number, isAlone: boolean, nowMs: number): void {
    const isQuick = nowMs - this.#lastWriteMs <= MAX_PAUSE_MS
    this.#lastWriteMs = nowMs
    this.#streak = isAlone && isQuick && bytes <= MAX_WRITE_BYTES ? this.#streak + 1 : 0
    if (!this.isInStreak || this.#segments.paddingBytes > bytes) return
    const isPadded =
      this.#context.disk.failure === undefined && this.#segments.pad(this.#options.stepBytes)
    if (isPadded) this.#checkLater()
    else this.#streak = 0
  }

  /** Whether the latest writes, up to the last one, were of the kind that padding speeds up. */
  get isInStreak(): boolean {
    return this.#streak >= this.#options.afterWrites
  }

  #checkLater(): void {
    const { clock } = this.#context
    this.#stopTimer ??= clock.after(IDLE_MS, () => {
      this.#stopTimer = undefined
      if (clock.now() - this.#lastWriteMs >= IDLE_MS) this.#segments.trim()
      if (this.#segments.paddingBytes > 0) this.#checkLater()
    })
  }

  stop(): void {
    this.#stopTimer?.()
  }
}
