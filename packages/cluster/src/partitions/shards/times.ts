// The times that govern the roles of a shard. The times of a failover are in `detection/times.ts`.

import { MANDATE_MS, POLL_MS } from '../../detection/times.ts'

/**
 * For this long, a node claims no shard after a failed restore, and tries no handover after a
 * failed handover.
 */
export const BACKOFF_MS = 15_000

// ---- Leading ----------------------------------------------------------------------------------------------------

/** How often a leader checks a condition that it waits for. */
export const CHECK_MS = 5
/**
 * A node gives up its shards if its own topics stay closed for this many polls, because no consumer
 * can subscribe on such a node.
 */
export const CLOSED_POLLS = 5
/** How long a starting node waits for its former copies to be checked and deleted. The check continues afterwards. */
export const FORMER_COPIES_MS = 5_000
/**
 * A restore is given up after this many polls at which NATS accepted this node's writes but failed
 * its reads.
 */
export const MAX_UNREADABLE_POLLS = 60

// ---- Standbys ---------------------------------------------------------------------------------------------------

/**
 * A successor responds to the leader after this long, even if it is still reading. A standby whose
 * read takes less time has caught up.
 */
export const READ_MS = POLL_MS
/**
 * A copy is dropped when the leader has not asked for it for this long. The time outlasts {@link
 * BACKOFF_MS}, so that the copy can serve the retry of a failed handover.
 */
export const ABANDONED_MS = 2 * BACKOFF_MS
/**
 * A standby gives up if its reads keep failing through this many requests of the leader that show
 * new records.
 */
export const MAX_FAILING_REQUESTS = 20
/** How often a copy that is kept current checks that it still has all its files. */
export const CHECK_FILES_MS = 60_000

// ---- Handover ---------------------------------------------------------------------------------------------------

/** The timeout of a request to the successor. */
export const REQUEST_MS = 3 * READ_MS
/** A successor that reads the newest records within this time has caught up. */
export const CAUGHT_UP_MS = 200
/**
 * How long a successor may read ahead when this node stops, and when a shard moves for another
 * reason. At a stop, a successor that is behind also gets the grace period.
 */
export const STOP_PREPARE_MS = 10_000
export const MOVE_PREPARE_MS = 600_000
/**
 * The time that a shutdown allows for releasing a shard, after the read-ahead. A release may have
 * to wait for the former leader's mandate to end.
 */
export const RELEASE_MS = MANDATE_MS
/**
 * The time that a shutdown allows for the handover and its forwarded publishes together, once
 * handlers have finished.
 */
export const HANDOVER_MS = STOP_PREPARE_MS + RELEASE_MS
/** How long handlers may finish before a shard is released to `tsq restore`. */
export const RELEASE_GRACE_MS = 5_000
