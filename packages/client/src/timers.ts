// Timers that count only the time in which this process runs. After a pause (a serverless freeze, a
// suspended machine, a blocked event loop) Node fires every overdue timer before it reads its
// sockets, so a plain timeout would blame the peer.

/** A timer that is later than this shows a pause. */
const PAUSE_MS = 250
const MAX_TICK_MS = 250
const MIN_TICKS = 4

export interface TickListener {
  onTick?(): void
  /** Called by every {@link Ticker.check}, with the time since the one before. */
  onCheck?(elapsedMs: number, isPause: boolean): void
}

/**
 * An interval that detects pauses. It skips the first tick after one, so that pending input is read
 * first, but never two ticks in a row.
 */
export class Ticker {
  /** How many pauses it has detected. */
  pauses = 0
  /** Their total length, roughly. */
  pausedMs = 0
  readonly #intervalMs: number
  readonly #listener: TickListener
  readonly #timer: NodeJS.Timeout
  #monotonicMs = performance.now()
  /** The monotonic clock stops while the machine is suspended. */
  #wallMs = Date.now()
  #pausesAtTick = 0
  #hasSkipped = false

  constructor(intervalMs: number, listener: TickListener = {}) {
    this.#intervalMs = intervalMs
    this.#listener = listener
    this.#timer = setInterval(() => this.#tick(), intervalMs)
  }

  /** Whether a pause has ended within the last tick or two. */
  get followsPause(): boolean {
    return this.#hasSkipped || this.pauses !== this.#pausesAtTick
  }

  /** Detects a pause now. Other code may run before the overdue tick does. */
  check(): void {
    const monotonicMs = performance.now()
    const wallMs = Date.now()
    const elapsedMs = Math.max(monotonicMs - this.#monotonicMs, wallMs - this.#wallMs)
    this.#monotonicMs = monotonicMs
    this.#wallMs = wallMs
    const isPause = elapsedMs > this.#intervalMs + PAUSE_MS
    if (isPause) {
      this.pauses++
      this.pausedMs += elapsedMs
    }
    this.#listener.onCheck?.(elapsedMs, isPause)
  }

  unref(): this {
    this.#timer.unref()
    return this
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #tick(): void {
    this.check()
    this.#hasSkipped = !this.#hasSkipped && this.pauses !== this.#pausesAtTick
    this.#pausesAtTick = this.pauses
    if (!this.#hasSkipped) this.#listener.onTick?.()
  }
}

/** The interval at which to count a timeout. */
export function tickMsOf(timeoutMs: number): number {
  const ticks = Math.max(MIN_TICKS, Math.ceil(timeoutMs / MAX_TICK_MS))
  return Math.max(1, Math.ceil(timeoutMs / ticks))
}

/** Like `setTimeout`, but pauses do not count and any length works. Cancel it with `stop()`. */
export function startTimeout(timeoutMs: number, onTimeout: () => void): Ticker {
  const tickMs = tickMsOf(timeoutMs)
  let elapsedMs = 0
  const ticker = new Ticker(tickMs, {
    onTick: () => {
      elapsedMs += tickMs
      if (elapsedMs < timeoutMs) return
      ticker.stop()
      onTimeout()
    },
  })
  return ticker
}

/**
 * Runs `attempt` once more if it fails after a pause, during which the peer may have stopped
 * waiting.
 */
export async function retryAfterPause<T>(attempt: () => Promise<T>): Promise<T> {
  const ticker = new Ticker(MAX_TICK_MS).unref()
  try {
    return await attempt()
  } catch (error) {
    ticker.check()
    if (ticker.pauses === 0) throw error
  } finally {
    ticker.stop()
  }
  return attempt()
}
