// Which time a node uses, given the clocks of the nodes that have answered. See docs/dev/replication.md#choosing-the-time.
//
// An offset is a Unix time minus this node's monotonic time, so it stays the same while a clock runs evenly.

/** Clocks agree if they differ by no more than this, as in `tsq status` and the alert rules. */
export const TOLERANCE_MS = 2_000

/** The clocks of one node. */
export interface Reading {
  readonly systemOffsetMs: number
  /** Of the time that it uses. Undefined while it starts. */
  readonly usedOffsetMs: number | undefined
  /** Whether it has returned from an outage and has not compared clocks since. */
  readonly isUnconfirmed: boolean
  /** Of the time that its data path had saved. The true time is later. */
  readonly minOffsetMs: number
}

export function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= TOLERANCE_MS
}

/** Returns the offset of the time to use. @param all of this node and at least one other. */
export function chooseOffset(all: readonly Reading[]): number {
  const systems = all.map(({ systemOffsetMs }) => systemOffsetMs)
  const used = all.flatMap(({ usedOffsetMs }) => usedOffsetMs ?? [])
  const confirmed = all.flatMap((one) => (one.isUnconfirmed ? [] : (one.usedOffsetMs ?? [])))
  const majority = majorityOf(systems)
  if (majority !== undefined) return majority
  // Nothing tells who is right. A confirmed time goes on, and with the earliest possible one nothing expires or comes due too soon.
  const minMs = Math.max(...all.map(({ minOffsetMs }) => minOffsetMs)) - TOLERANCE_MS
  for (const offsets of [confirmed, systems]) {
    const possible = offsets.filter((ms) => ms >= minMs)
    if (possible.length > 0) return Math.min(...possible)
  }
  return Math.max(...(used.length > 0 ? used : systems))
}

/** The median, if more than half of the values agree with it. */
function majorityOf(offsets: readonly number[]): number | undefined {
  const median = offsets.toSorted((a, b) => a - b)[(offsets.length - 1) >> 1]!
  return 2 * offsets.filter((ms) => agree(ms, median)).length > offsets.length ? median : undefined
}
