// Every time that governs the roles of a shard. Only the mandate matters for safety: a wrong value elsewhere costs a failover or a delay.

/** How often a node lists the shards and announces itself, and a leader tells its standby how far to read. */
export const POLL_MS = 1_000
/**
 * A leader's mandate: how long it may deliver after it sent a record that was then acknowledged. No
 * later leader delivers sooner. Other systems call this a leader lease; here a lease is a delivery.
 */
export const MANDATE_MS = 4_000
/** By then the other nodes have heard of a change, even if announcements were lost. */
export const ANNOUNCED_MS = 3 * POLL_MS
/** After a failed restore a node claims no shard for this long, and after a failed handover it tries no other. */
export const BACKOFF_MS = 15_000

// ---- Failover ---------------------------------------------------------------------------------------------------

/** The interval of the requests for a single stream. They overlap, since those sent during an election get no response. */
export const PROBE_MS = POLL_MS / 4
/** A shard with a leader is asked for too, once no listing has shown it for this long. */
export const STALE_MS = POLL_MS + 2 * PROBE_MS
/** After a longer time without a response, the stream may have had no NATS leader, or this node may have been paused or cut off. */
export const MAX_GAP_MS = STALE_MS + POLL_MS
/** The longest election in NATS. */
const ELECTION_MS = 8_000
/** How long a leader must have shown no sign of life before its shard is claimed. */
export const SILENT_MS = {
  /** NATS has no connection to its process. A successor could not deliver any sooner. */
  disconnected: MANDATE_MS,
  /** Enough for a leader to leave a frozen NATS server, and announce itself through another. */
  connected: 6_000,
}
/** How long the stream must also have been writable and unchanged. */
export const STEADY_MS = {
  /** Longer than between two announcements, in case this node has missed the earlier ones. */
  silent: POLL_MS + PROBE_MS,
  /** The successor that the leader has named, or `tsq restore`, goes first. */
  released: 2 * POLL_MS,
  /** Its leader still announces itself, so it is probably waiting for NATS. */
  announced: ELECTION_MS + ANNOUNCED_MS,
}
/** The further wait of a node that is not the shard's successor, and again if its disk is full while another has room. */
export const YIELD_MS = ANNOUNCED_MS
export const YIELD_POLLS = YIELD_MS / POLL_MS
/** Polls before a node creates a shard that is not assigned to it. They are slow while the assigned node creates streams. */
export const UNASSIGNED_POLLS = 1 + SILENT_MS.connected / POLL_MS
/** A standby that has fallen silent keeps its turn for this long. It may have shared the leader's NATS server. */
export const STANDBY_AWAY_MS = 2 * SILENT_MS.connected

// ---- Leading ----------------------------------------------------------------------------------------------------

/** How often a leader checks a condition that it waits for. */
export const CHECK_MS = 5
/** A node whose own topics stay closed for this many polls has no subscribers, and so gives up its shards. */
export const CLOSED_POLLS = 5
/** How long a starting node waits for its former copies to be checked and deleted. The check continues afterwards. */
export const FORMER_COPIES_MS = 5_000
/** A restore is given up after this many polls at which NATS took this node's writes but failed its reads. */
export const MAX_UNREADABLE_POLLS = 60

// ---- Standbys ---------------------------------------------------------------------------------------------------

/** A successor responds after this long even if it is still reading. A standby whose read is shorter has caught up. */
export const READ_MS = POLL_MS
/** A copy is dropped when the leader has not asked for it for this long. It outlasts the wait after a failed handover. */
export const ABANDONED_MS = 2 * BACKOFF_MS
/** A standby gives up if its reads fail for this many of the leader's requests that show new records. */
export const MAX_FAILING_REQUESTS = 20
/** A node that has refused a shard is not asked again for this long. */
export const REFUSED_MS = 60_000
/** How long a node refuses a shard that it has given up. The wait doubles while that keeps happening. */
export const RESIGNED_BACKOFF = { firstMs: REFUSED_MS, maxMs: 3_600_000 }
/** How often a copy that is kept current checks that it still has all its files. */
export const CHECK_FILES_MS = 60_000

// ---- Handover ---------------------------------------------------------------------------------------------------

/** The timeout of a request to the successor. */
export const REQUEST_MS = 3 * READ_MS
/** A successor that reads the newest records within this time has caught up. */
export const CAUGHT_UP_MS = 200
/** How long successors may read ahead when this node stops, and otherwise. One that is behind also gets the grace period. */
export const STOP_PREPARE_MS = 10_000
export const MOVE_PREPARE_MS = 600_000
/** What a shutdown allows for the release after that, which may have to wait out the former leader's mandate. */
export const RELEASE_MS = MANDATE_MS
/** What a shutdown allows for the handover and its forwarded publishes together, once handlers have finished. */
export const HANDOVER_MS = STOP_PREPARE_MS + RELEASE_MS
/** An optional move holds back deliveries for at most this long, and is then postponed. */
export const OPTIONAL_WAIT_MS = 60_000
export const POSTPONED_MS = 10 * OPTIONAL_WAIT_MS
/** How long handlers may finish before a shard is released to `tsq restore`. */
export const RELEASE_GRACE_MS = 5_000
/** How long a node must have run to be given a shard for balance. One that keeps crashing must not attract any. */
export const STABLE_MS = 60_000
