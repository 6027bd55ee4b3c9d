// When a node claims a shard. A wrong decision costs a failover and nothing else: see `ShardLeader`.

import {
  SILENT_MS,
  STEADY_MS,
  UNASSIGNED_POLLS,
  YIELD_MS,
  YIELD_POLLS,
} from '../../../detection/times.ts'

/** Where this node stands among those that could claim the shard. */
export interface Precedence {
  /** Whether another node says that it leads the shard, or is claiming it. */
  readonly isAnnounced: boolean
  readonly isSuccessor: boolean
  /** Whether this node's disk is full while another has room. */
  readonly yieldsDisk: boolean
}

export interface VacancyFacts extends Precedence {
  /** Whether the stream ends with the record that ends a term. */
  readonly isReleased: boolean
  /** Whether its leader is slow, serves it no more, and has had its time to release it. */
  readonly isOverdue: boolean
  /** Whether its leader could not write, and now announces itself without the shard. */
  readonly isAbandoned: boolean
  /** Whether NATS may have a connection to the last leader. */
  readonly isConnected: boolean
  /** The time since that leader's last sign of life. */
  readonly silentMs: number
  /** For how long the stream has been writable and unchanged. */
  readonly steadyMs: number
  /** The time since this node was last cut off. */
  readonly reachableMs: number
}

/** For a shard that has had a leader. */
export function isClaimDue(facts: VacancyFacts): boolean {
  // The last records of a slow leader would keep the stream from ever looking steady.
  if (facts.isOverdue && !facts.isReleased && facts.isSuccessor && !facts.yieldsDisk) return true
  return vacantMs(facts) >= (facts.isSuccessor ? 0 : YIELD_MS) + (facts.yieldsDisk ? YIELD_MS : 0)
}

/** For a shard whose stream has been missing or empty at this many polls. */
export function isFirstClaimDue(precedence: Precedence, polls: number): boolean {
  const isAssigned = !precedence.isAnnounced && precedence.isSuccessor
  return polls >= (isAssigned ? 1 : UNASSIGNED_POLLS) + (precedence.yieldsDisk ? YIELD_POLLS : 0)
}

/** Negative while the shard does not count as vacant yet. */
function vacantMs(facts: VacancyFacts): number {
  if (facts.isAnnounced) return facts.steadyMs - STEADY_MS.announced
  if (facts.isReleased) return facts.steadyMs - STEADY_MS.released
  if (facts.isAbandoned) return Math.min(facts.silentMs, facts.steadyMs - STEADY_MS.silent)
  return Math.min(
    facts.silentMs - (facts.isConnected ? SILENT_MS.connected : SILENT_MS.disconnected),
    facts.steadyMs - STEADY_MS.silent,
    // The leader may have been cut off too. That it has no connection yet is then no sign of its death.
    facts.reachableMs - SILENT_MS.connected,
  )
}
