// The times that the manual states for the default flags. They are written out here, and not imported from nsqd, so that a
// change which makes a failover slower fails a test until the manual is changed too. See docs/dev/replication.md#times.

import assert from 'node:assert/strict'

/** The earliest and the latest time, in ms. */
export type Range = readonly [min: number, max: number]

/** The longest request to the simulated NATS. The manual's times leave out round trips, so each limit allows for some. */
export const ROUND_TRIP_MS = 50

export const ELECTION_MS = 8_000
export const MANDATE_MS = 4_000
const QUORUM_TIMEOUT_MS = 15_000
const SHARD_POLL_MS = 1_000
/** How often a writer retries a record, and checks for the quorum timeout. */
export const RETRY_MS = 1_000

const range = (minMs: number, maxMs: number, roundTrips: number): Range => [
  minMs - ROUND_TRIP_MS,
  maxMs + roundTrips * ROUND_TRIP_MS,
]

export const shifted = ([min, max]: Range, minMs: number, maxMs = minMs): Range => [
  min + minMs,
  max + maxMs,
]

/** From the start of a NATS election until publishes are acknowledged. */
export const AFTER_ELECTION = range(ELECTION_MS, ELECTION_MS + RETRY_MS, 3)
/** How often a node asks for the stream of a shard without a leader. */
const PROBE_MS = 250
/** From the death of a leader's process until a new one acknowledges publishes. Its last sign of life is up to a poll earlier. */
export const FAILOVER_OF_KILLED = range(4_000 - SHARD_POLL_MS, 4_000 + PROBE_MS, 6)
/** The same for a leader that is frozen or cut off, and so seems connected. */
export const FAILOVER = shifted(FAILOVER_OF_KILLED, 2_000)
/** The same if the shard's NATS leader fails too. */
export const FAILOVER_WITH_ELECTION = range(
  ELECTION_MS + 1_250,
  ELECTION_MS + 1_250 + 2 * PROBE_MS,
  6,
)
/** From the end of an outage that cut off the successor too. It notices that end at the next announcement. */
export const FAILOVER_AFTER_OUTAGE = range(6_000, 6_000 + SHARD_POLL_MS + PROBE_MS, 6)
/** From a leader's death until its successor delivers: the lease, from the poll that shows the last record. */
export const DELIVERY_AFTER_KILL = range(MANDATE_MS - SHARD_POLL_MS, MANDATE_MS + SHARD_POLL_MS, 6)
/** From sending a publish until it fails, on a node that cannot reach the partition's leader. */
export const FORWARDED_REFUSAL = range(QUORUM_TIMEOUT_MS, QUORUM_TIMEOUT_MS + 3_000, 1)
/** The longest wait of a publish during a planned handover of a small shard, which needs no poll and at most one retransmission. */
export const HANDOVER = range(0, 500, 10)
/** From a new node's start until it leads a shard. Its age is announced, and moves are chosen, once a second. */
export const BALANCING = range(60_000, 60_000 + 2 * SHARD_POLL_MS, 10)

export function assertWithin(what: string, ms: number, [min, max]: Range): void {
  assert.ok(ms >= min && ms <= max, `${what} took ${ms} ms, but ${min} to ${max} ms is documented`)
}
