// A channel's per-message state, stored as cells of typed arrays.

/** Settled (finished, dropped, expired or dead-lettered), or not delivered yet. The other cells are meaningless. */
export const SETTLED = 0
/** Delivered to a subscriber, which has not responded yet. */
export const IN_FLIGHT = 1
/** Queued for another delivery. */
export const WAITING = 2
/** Waits for its due time. */
export const DEFERRED = 3
/** Waits for the key scheduler to choose it. */
export const HELD = 4
/** Has come due, and is delivered when the cursor reaches it. */
export const DUE = 6
/** Has failed for the last time or has expired, and its dead letter is not stored yet. */
export const DEAD_LETTERING = 7

/**
 * The mark of a suspect. It is stored in the owner cell, which is unused until the next delivery
 * overwrites it.
 */
export const SUSPECT = -1

/** A message that is `DEAD_LETTERING` keeps the owner of its last delivery. It has this one if it has expired instead. */
export const NO_OWNER = 0

/** The ids of grants count down from here. Those of subscribers are higher. */
export const FIRST_GRANT = -(2 ** 30) - 2

/** Whether the owner of a message in flight is a grant, so that the message is leased. */
export function isGrantId(owner: number): boolean {
  return owner <= FIRST_GRANT
}

const NO_TIMES = new Float64Array(0)

/** The cells of many messages: one array for each property. */
export interface Cells {
  readonly state: Uint8Array
  readonly owner: Int32Array
  readonly attempts: Uint16Array
  /** When the delivery times out, on the broker's clock. */
  readonly deadline: Float64Array
  /** 0 if it was never delivered, -1 if it was delivered before the last restart. */
  readonly deliveredAt: Float64Array
  /** The publish time, on the broker's clock. Empty unless latencies are recorded. */
  readonly publishedAt: Float64Array
}

export function makeCells(capacity: number, tracksPublishTime: boolean): Cells {
  return {
    state: new Uint8Array(capacity),
    owner: new Int32Array(capacity),
    attempts: new Uint16Array(capacity),
    deadline: new Float64Array(capacity),
    deliveredAt: new Float64Array(capacity),
    publishedAt: tracksPublishTime ? new Float64Array(capacity) : NO_TIMES,
  }
}

/** No cells; shared, since most channels are idle. */
export const NO_CELLS = makeCells(0, false)

export function copyCells(from: Cells, source: number, to: Cells, target: number): void {
  to.state[target] = from.state[source]!
  to.owner[target] = from.owner[source]!
  to.attempts[target] = from.attempts[source]!
  to.deadline[target] = from.deadline[source]!
  to.deliveredAt[target] = from.deliveredAt[source]!
  if (to.publishedAt.length > 0) to.publishedAt[target] = from.publishedAt[source]!
}
