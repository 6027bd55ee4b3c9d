// Decides when a node claims a shard. A wrong decision costs only a failover, because a claim
// fences the former leader. See docs/dev/failover.md#what-keeps-a-change-of-leader-safe.

import {
  SILENT_MS,
  STEADY_MS,
  UNASSIGNED_POLLS,
  YIELD_MS,
  YIELD_POLLS,
} from '../../../detection/times.ts'

/** Where this node stands among the nodes that could claim the shard. */
export interface Precedence {
  /** Whether another node announces that it leads the shard, or is claiming the shard. */
  readonly isAnnounced: boolean
  readonly isSuccessor: boolean
  /** Whether this node's disk is full while another node has room. */
  readonly yieldsDisk: boolean
}

export interface VacancyFacts extends Precedence {
  /**
   * Whether the last leader has released the shard, so that the stream's last record ends a term.
   */
  readonly isReleased: boolean
  /**
   * Whether the leader is slow, no longer serves the shard, and has had time to release the shard.
   */
  readonly isOverdue: boolean
  /** Whether the leader could not write, and now announces itself without the shard. */
  readonly isAbandoned: boolean
  /** Whether NATS may have a connection to the last leader. */
  readonly isConnected: boolean
  /** The time since the last leader's last sign of life. */
  readonly silentMs: number
  /** For how long the stream has been writable and unchanged. */
  readonly steadyMs: number
  /** The time since this node was last cut off. */
  readonly reachableMs: number
}

/** Whether to claim a shard that has had a leader. */
export function isClaimDue(facts: VacancyFacts): boolean {
  // Do not wait for a steady stream. A slow leader's occasional records would keep the stream from
  // ever looking steady.
  if (facts.isOverdue && !facts.isReleased && facts.isSuccessor && !facts.yieldsDisk) return true
  return vacantMs(facts) >= (facts.isSuccessor ? 0 : YIELD_MS) + (facts.yieldsDisk ? YIELD_MS : 0)
}

/** Whether to claim a shard whose stream has been missing or empty at this many polls. */
export function isFirstClaimDue(precedence: Precedence, polls: number): boolean {
  const isAssigned = !precedence.isAnnounced && precedence.isSuccessor
  return polls >= (isAssigned ? 1 : UNASSIGNED_POLLS) + (precedence.yieldsDisk ? YIELD_POLLS : 0)
}

/** For how long the shard has counted as vacant; negative if it does not yet. */
function vacantMs(facts: VacancyFacts): number {
  if (facts.isAnnounced) return facts.steadyMs - STEADY_MS.announced
  if (facts.isReleased) return facts.steadyMs - STEADY_MS.released
  if (facts.isAbandoned) return Math.min(facts.silentMs, facts.steadyMs - STEADY_MS.silent)
  return Math.min(
    facts.silentMs - (facts.isConnected ? SILENT_MS.connected : SILENT_MS.disconnected),
    facts.steadyMs - STEADY_MS.silent,
    // If this node was cut off, the leader may have been too. A leader that has not reconnected yet
    // is then not necessarily dead.
    facts.reachableMs - SILENT_MS.connected,
  )
}
