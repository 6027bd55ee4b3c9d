// The times by which a node decides that another node, a NATS server or itself has failed.
// docs/dev/failover.md#detectors has the table of the detectors, and `test/detection/times.test.ts` asserts
// how their times depend on each other.
//
// Only the mandate matters for safety. A wrong value elsewhere costs a failover or a delay.

/** The longest election in NATS. */
export const ELECTION_MS = 8_000
/**
 * A NATS follower starts an election after at least this long without a message from its leader.
 */
export const CAMPAIGN_MS = 4_000
/**
 * How often a node lists the shards and announces itself, and how often a leader tells its standby
 * how far to read.
 */
export const POLL_MS = 1_000
/**
 * The idle owner of a stream writes an empty record, a heartbeat, at this interval. Other nodes
 * treat an owner without heartbeats as dead.
 */
export const HEARTBEAT_MS = 3_000
export const SHARD_HEARTBEAT_MS = 1_000
/**
 * A leader's mandate: how long the leader may deliver after sending a record that NATS then
 * acknowledged. The next leader waits until the mandate has ended, so two leaders never deliver at
 * once. Other systems call this a leader lease; in tsq, a lease is a delivery to a worker.
 */
export const MANDATE_MS = 4_000

// ---- A silent connection to NATS --------------------------------------------------------------------------------

export const CONNECTION_CHECK_MS = 500
/**
 * A connection counts as dead after this many checks without an answer. Checks are counted rather
 * than time, so that a pause of this process counts as only one check.
 */
export const UNANSWERED_CHECKS = 4

// ---- The routes between NATS servers ----------------------------------------------------------------------------

export const BEACON_MS = 500
/** A server counts as lost after this many rounds without its beacon. */
export const MISSED_ROUNDS = 5
/** A route is slow if its beacons arrive this much later than they do through another server. */
export const LATE_BEACON_MS = 200
/**
 * A node switches to another NATS server only if that server is better at this many consecutive
 * ticks, since connections notice the same change at slightly different times.
 */
export const BETTER_TICKS = 4
/**
 * Replaces {@link BETTER_TICKS} if the other server is barely better: its only advantage is a route
 * to a server that keeps failing, or its own beacons are delayed too.
 */
export const BARELY_BETTER_TICKS = ELECTION_MS / BEACON_MS

// ---- Writes that stall ------------------------------------------------------------------------------------------

/** The timeout of the first attempt to write a record. The retries cover an election. */
export const WRITE_RESPONSE_MS = 2_000
/**
 * The retry interval of a write. It is short, because nothing responds during an election and every
 * delay adds to the publishers' wait.
 */
export const WRITE_RETRY_MS = 1_000
/**
 * A writer switches servers after this long without success, because a server that is cut off from
 * its cluster keeps its connections open.
 */
export const RECONNECT_MS = 5_000
/**
 * If a server has accepted any record within this time, one stalled stream is no reason to switch
 * to another server.
 */
export const HEALTHY_MS = 4_000
/**
 * A stream's NATS leader is asked to hand over after `SLOW_WRITES` writes in a row that each took
 * `SLOW_WRITE_MS`.
 */
export const SLOW_WRITES = 2
export const SLOW_WRITE_MS = 1_000
/** The other streams count as working if one of them accepted a write within this time. */
export const OTHERS_WORK_MS = 2_000
/** This node counts as still writing to a stream if its last attempt was within this time. */
export const WRITING_MS = 5_000
/**
 * The timeout of a request that a NATS leader hand over. A slow server may take this long to
 * process the request.
 */
export const HANDOVER_REQUEST_MS = 20_000
/** While one NATS server is unsteady, the two other servers take turns in leading each stream. */
export const ROTATION = {
  /** The length of a turn. The turn ends at the first write after this time that is not slow. */
  turnMs: 1_500,
  /**
   * When to first check for the new NATS leader, which starts its election after 10 ms, and then
   * syncs twice.
   */
  firstProbeMs: 25,
  /** The longest that a write waits for a handover. */
  waitMs: WRITE_RETRY_MS,
}

// ---- A shard without a leader -----------------------------------------------------------------------------------

/** A node counts as gone after this many missed announcements. */
export const MISSED_LIMIT = 3
/**
 * The time within which the other nodes have heard of a change, even if some announcements were
 * lost.
 */
export const ANNOUNCED_MS = 3 * POLL_MS
/**
 * A node concludes that it was cut off if no announcement, not even its own, arrives for this long
 * beyond the interval.
 */
export const CUT_OFF_MS = 4_500
/**
 * The interval of the requests for the state of a single stream. The requests may overlap, since a
 * request sent during an election gets no response.
 */
export const PROBE_MS = POLL_MS / 4
/**
 * If no listing has shown a shard for this long, and its leader is stalled or late, each poll asks
 * for that shard's stream separately.
 */
export const STALE_MS = POLL_MS + 2 * PROBE_MS
/**
 * After a longer gap between responses, a stream's silence proves nothing: the stream may have had
 * no NATS leader, or this node may have been paused or cut off.
 */
export const MAX_GAP_MS = STALE_MS + POLL_MS
/** How long a leader must have shown no sign of life before its shard is claimed. */
export const SILENT_MS = {
  /**
   * If NATS has no connection to the leader's process. Claiming sooner would gain nothing, since
   * the successor must wait for the mandate to end.
   */
  disconnected: MANDATE_MS,
  /**
   * If the process may still be connected. This gives a leader time to leave a frozen NATS server,
   * and to announce itself through another.
   */
  connected: 6_000,
}
/**
 * How long the shard's stream must also have been writable and unchanged before the shard is
 * claimed.
 */
export const STEADY_MS = {
  /**
   * If the leader is silent. This exceeds the interval of announcements, in case this node has
   * missed the earlier ones.
   */
  silent: POLL_MS + PROBE_MS,
  /**
   * If the leader has released the shard. The wait lets the successor that the leader has named, or
   * `tsq restore`, claim first.
   */
  released: 2 * POLL_MS,
  /**
   * If the leader still announces itself. The wait is long, because such a leader is probably just
   * waiting for NATS.
   */
  announced: ELECTION_MS + ANNOUNCED_MS,
}
/**
 * The extra wait before a claim by a node that is not the shard's successor. A node whose disk is
 * full, while another node has room, adds this wait once more.
 */
export const YIELD_MS = ANNOUNCED_MS
export const YIELD_POLLS = YIELD_MS / POLL_MS
/**
 * How many polls a node waits before it creates a shard that is assigned to another node. Polls are
 * slow while the assigned node is creating streams, which lengthens the wait.
 */
export const UNASSIGNED_POLLS = 1 + SILENT_MS.connected / POLL_MS
/**
 * A standby that has fallen silent remains the shard's successor for this long. The standby may be
 * silent only because it shared the leader's NATS server.
 */
export const STANDBY_AWAY_MS = 2 * SILENT_MS.connected

// ---- A node's own stream without an owner -----------------------------------------------------------------------

/** A node counts as gone after this much silence. Its stream, and the messages that it has fetched, then go to others. */
export const NODE_GONE_MS = 15_000
export const STREAM_POLL_MS = 3_000
/**
 * A stream is reported as quiet after this many polls without a new record. One poll is not enough,
 * because it may fall between two heartbeats.
 */
export const QUIET_POLLS = 2
/**
 * A longer gap between polls means that this process may have stalled, so the counts of quiet polls
 * are reset.
 */
export const MAX_STREAM_POLL_GAP_MS = 6_000

// ---- A slow node ------------------------------------------------------------------------------------------------

/** The pause between a ping's response and the next ping. */
export const PING_MS = 500
/**
 * A ping's response is late after this time, which is longer than a round trip between continents.
 */
export const LATE_PING_MS = 400
/**
 * A response is also late if it takes this much longer than the quickest response. TCP waits at
 * least this long before it resends a lost packet.
 */
export const RESENT_PING_MS = 200
export const PING_TIMEOUT_MS = 5_000
/**
 * A node's score rises by `late` in each second with a late response, and falls by one in any other
 * second. The node is announced as slow from when its score reaches `named` until the score is back
 * at 0. That begins after 8 bad seconds, and ends after up to 20 good seconds.
 */
export const SLOW_SCORE = { late: 2, named: 16, max: 20 }
/** A node that is silent for longer has failed or is paused, and does not count as slow. */
export const PAUSED_MS = 5_000
/**
 * The finding that this node is slow lasts for this many ticks without being confirmed. One tick is
 * not enough, because a process that was blocked ticks before it reads the announcements.
 */
export const VERDICT_TICKS = 3
/**
 * Replaces {@link VERDICT_TICKS} while fewer than two nodes are heard, and none contradicts the
 * finding. This node's own fault is the likeliest cause of their silence.
 */
export const UNHEARD_VERDICT_TICKS = SLOW_SCORE.max
/**
 * For how long a slow node keeps disconnecting its consumers. This is enough for a load balancer to
 * notice the failing probe.
 */
export const CLOSING_MS = 10_000
/**
 * For this many ticks, the other nodes wait for a slow node to hand its shards over, which takes
 * that node several round trips.
 */
export const GRACE_TICKS = 4

// ---- A node that is cut off -------------------------------------------------------------------------------------

/**
 * How long a node must be worse off than the other nodes to count as cut off. The wait is needed
 * because nodes recover from a failover seconds apart.
 */
export const CUT_OFF_AFTER_MS = 8_000
/** The timeout of a request for another node's `/delivering`. */
export const ASK_MS = 2_000

// ---- Trust ------------------------------------------------------------------------------------------------------

/** The shortest gap between a node's responses to pings, or a server's beacons, that always counts as a failure. */
export const DROPOUT_MS = 2_000
/** Signs of failure that are less than this far apart count as one failure. */
export const SAME_FAILURE_MS = 4_000
/**
 * How long a machine must stay healthy after its first failure to be trusted again, and how that
 * time grows with each further failure.
 */
export const PROBATION = { firstMs: 60_000, factor: 5, maxMs: 3_600_000 }
/** A machine's failures are forgotten this long after its probation has ended. */
export const FORGIVEN_MS = 900_000
