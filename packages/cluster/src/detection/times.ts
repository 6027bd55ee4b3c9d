// The times by which a node decides that another node, a NATS server or itself has failed.
// docs/dev/replication.md has the table of the detectors, and `test/detection/times.test.ts` asserts
// how their times depend on each other.
//
// Only the mandate matters for safety. A wrong value elsewhere costs a failover or a delay.

/** The longest election in NATS. */
export const ELECTION_MS = 8_000
/** A NATS follower campaigns after at least this long without word from its leader. */
export const CAMPAIGN_MS = 4_000
/** How often a node lists the shards and announces itself, and a leader tells its standby how far to read. */
export const POLL_MS = 1_000
/** An idle owner writes an empty record at this interval. Other nodes treat an owner without heartbeats as dead. */
export const HEARTBEAT_MS = 3_000
export const SHARD_HEARTBEAT_MS = 1_000
/**
 * A leader's mandate: how long it may deliver after it sent a record that was then acknowledged. No
 * later leader delivers sooner. Other systems call this a leader lease; here a lease is a delivery.
 */
export const MANDATE_MS = 4_000

// ---- A silent connection to NATS --------------------------------------------------------------------------------

export const CONNECTION_CHECK_MS = 500
/** Counted in checks rather than time, so that a pause of this process counts as one. */
export const UNANSWERED_CHECKS = 4

// ---- The routes between NATS servers ----------------------------------------------------------------------------

export const BEACON_MS = 500
/** A server counts as lost after this many rounds without its beacon. */
export const MISSED_ROUNDS = 5
/** A route is slow if its beacons come this much later than through another server. */
export const LATE_BEACON_MS = 200
/** Another server must be better at this many consecutive ticks, since connections notice one change at slightly different times. */
export const BETTER_TICKS = 4
/** Likewise, if all that makes it better is a route to a server that keeps failing, or if its beacons are delayed too. */
export const BARELY_BETTER_TICKS = ELECTION_MS / BEACON_MS

// ---- Writes that stall ------------------------------------------------------------------------------------------

/** The timeout of the first attempt to write a record. The retries cover an election. */
export const WRITE_RESPONSE_MS = 2_000
/** The retry interval. Short, because nothing responds during an election and every delay adds to the publishers' wait. */
export const WRITE_RETRY_MS = 1_000
/** Switch servers after this long without success: a server that is cut off from its cluster keeps its connections open. */
export const RECONNECT_MS = 5_000
/** A server that accepted a record within this time is not left for a stream that stalls. */
export const HEALTHY_MS = 4_000
/** A NATS leader is asked to hand over after this many writes in a row that each took this long. */
export const SLOW_WRITES = 2
export const SLOW_WRITE_MS = 1_000
/** Other streams work if one took a write within this time. */
export const OTHERS_WORK_MS = 2_000
/** This node still writes to a stream if its last attempt is no older. */
export const WRITING_MS = 5_000
/** A slow server may take this long to get to a request for a handover. */
export const HANDOVER_REQUEST_MS = 20_000
/** While a NATS server is unsteady, the two others take turns in leading each stream. */
export const ROTATION = {
  /** The first write after this time that is not slow ends a turn. */
  turnMs: 1_500,
  /** A successor campaigns after 10 ms, and then syncs twice. */
  firstProbeMs: 25,
  /** The longest that a write waits for a handover. */
  waitMs: WRITE_RETRY_MS,
}

// ---- A shard without a leader -----------------------------------------------------------------------------------

/** A node counts as gone after this many missed announcements. */
export const MISSED_LIMIT = 3
/** By then the other nodes have heard of a change, even if announcements were lost. */
export const ANNOUNCED_MS = 3 * POLL_MS
/** A node was cut off if no announcement, not even its own, arrives for this long beyond its interval. */
export const CUT_OFF_MS = 4_500
/** The interval of the requests for a single stream. They overlap, since those sent during an election get no response. */
export const PROBE_MS = POLL_MS / 4
/** A shard whose leader is stalled or late is asked for at each poll, once no listing has shown it for this long. */
export const STALE_MS = POLL_MS + 2 * PROBE_MS
/** After a longer time without a response, the stream may have had no NATS leader, or this node may have been paused or cut off. */
export const MAX_GAP_MS = STALE_MS + POLL_MS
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

// ---- A node's own stream without an owner -----------------------------------------------------------------------

/** The default of `--adopt-after`. */
export const ADOPT_AFTER_MS = 15_000
export const ADOPTION_POLL_MS = 3_000
/** A stream is reported as quiet after this many polls without a new record. A single poll may fall between two heartbeats. */
export const QUIET_POLLS = 2
/** A longer gap between polls means that this process may have stalled, so the counts are reset. */
export const MAX_ADOPTION_GAP_MS = 6_000
/** An owner that is alive has written again this long after its stream lost its NATS leader. */
export const WRITES_AGAIN_MS = ELECTION_MS + HEARTBEAT_MS + WRITE_RETRY_MS

// ---- A slow node ------------------------------------------------------------------------------------------------

/** The pause after a ping's response. */
export const PING_MS = 500
/** Longer than a round trip between continents. */
export const LATE_PING_MS = 400
/** A response is also late if it takes this much longer than the quickest. TCP waits at least that long to resend a lost packet. */
export const RESENT_PING_MS = 200
export const PING_TIMEOUT_MS = 5_000
/**
 * A node's score rises in a second with a late response, and falls by one in any other. It is named
 * from `named` until it is back at 0: after 8 bad seconds, and for up to 20 good ones.
 */
export const SLOW_SCORE = { late: 2, named: 16, max: 20 }
/** A node that is silent for longer has failed or is paused, and does not count as slow. */
export const PAUSED_MS = 5_000
/** A verdict lasts this many ticks. A process that was blocked ticks before it reads the announcements. */
export const VERDICT_TICKS = 3
/** Likewise while fewer than two nodes are heard, and none contradicts it. Its own fault is the likeliest cause of their silence. */
export const UNHEARD_VERDICT_TICKS = SLOW_SCORE.max
/** How long a slow node closes its consumers: enough for a load balancer to notice the failing probe. */
export const CLOSING_MS = 10_000
/** For this many ticks the others wait for a slow node to step aside, which takes it several round trips. */
export const GRACE_TICKS = 4

// ---- A node that is cut off -------------------------------------------------------------------------------------

/** How long a node must be worse off than the others. They recover from a failover seconds apart. */
export const CUT_OFF_AFTER_MS = 8_000
/** The timeout of a request for another node's `/delivering`. */
export const ASK_MS = 2_000

// ---- Trust ------------------------------------------------------------------------------------------------------

/** The shortest gap between a node's responses to pings, or a server's beacons, that always counts as a failure. */
export const DROPOUT_MS = 2_000
/** Signs of failure that are closer together belong to one failure. */
export const SAME_FAILURE_MS = 4_000
/** How long a machine must stay healthy after its first failure, and how that grows with each further one. */
export const PROBATION = { firstMs: 60_000, factor: 5, maxMs: 3_600_000 }
/** Its failures are forgotten this long after its probation has ended. */
export const FORGIVEN_MS = 900_000
