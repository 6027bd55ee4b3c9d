// Hot. Measures how long consumers spend in each RDY state, which shows whether they or the queue are the bottleneck.

/** Fractions of the time during which the RDY count was known; NaN if it never was. */
export interface ReadyShares {
  /** RDY 0. */
  readonly closed: number
  /** At the RDY limit: the handlers are the bottleneck. */
  readonly full: number
  /** Below the limit: the queue was empty, or nsqd held messages back. */
  readonly open: number
}

const CLOSED = 0
const FULL = 1
const OPEN = 2
/** RDY was sent before the capture began. */
export const UNKNOWN = 3

/** Microseconds in each state. */
export class ReadyTime {
  readonly #spent = new Float64Array(4)

  add(state: number, us: number): void {
    if (us > 0) this.#spent[state]! += us
  }

  shares(): ReadyShares {
    const [closed = 0, full = 0, open = 0] = this.#spent
    const all = closed + full + open
    return { closed: closed / all, full: full / all, open: open / all }
  }

  reset(): void {
    this.#spent.fill(0)
  }
}

/** Returns the state to pass to `ReadyTime.add`. */
export function readyState(readyCount: number, inFlight: number): number {
  if (Number.isNaN(readyCount)) return UNKNOWN
  if (readyCount === 0) return CLOSED
  return inFlight >= readyCount ? FULL : OPEN
}
