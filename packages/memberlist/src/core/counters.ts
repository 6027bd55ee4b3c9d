/** Totals since the member started. */
export interface Counters {
  probes: number
  failedProbes: number
  /** How often a member became suspect, whichever member raised the suspicion. */
  suspicions: number
  /** How often this member refuted a claim about itself. */
  refutations: number
  /** Full state syncs that this member started, including joins. */
  pushPulls: number
  failedPushPulls: number
  /** The duration of the last successful full state sync. */
  lastPushPullMs: number
  packetsIn: number
  packetsOut: number
  packetBytesIn: number
  packetBytesOut: number
  streamBytesIn: number
  streamBytesOut: number
  /** Invalid packets and streams. */
  rejected: number
}

export function newCounters(): Counters {
  return {
    probes: 0,
    failedProbes: 0,
    suspicions: 0,
    refutations: 0,
    pushPulls: 0,
    failedPushPulls: 0,
    lastPushPullMs: 0,
    packetsIn: 0,
    packetsOut: 0,
    packetBytesIn: 0,
    packetBytesOut: 0,
    streamBytesIn: 0,
    streamBytesOut: 0,
    rejected: 0,
  }
}
