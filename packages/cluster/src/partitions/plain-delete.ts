// What a `/topic/delete` without `cluster=true` means for a partitioned topic. The same request follows a tombstone.

/** For this long after a request, nsqlookupd would still show the tombstone that preceded it. Its default lifetime is 45 s. */
const TOMBSTONE_MS = 30_000
/** A request may be a repetition of another for this long. */
export const REPEAT_MS = 3_600_000

export const WAS_TOMBSTONED = 'this node was tombstoned for it earlier'
const WAS_REFUSED = 'an earlier request was refused, and its tombstone would have expired by now'
const MAY_BE_LOST =
  'this node has lost its connection to an nsqlookupd within the last hour, which removes a tombstone'

/** What the request and discovery say. */
export interface DeleteRequest {
  /** Whether the request, gossip or an nsqlookupd shows a tombstone. */
  readonly isTombstoned: boolean
  /** Whether an nsqlookupd has had the topic deleted. */
  readonly isUnregistered: boolean
  /** Why an nsqlookupd could not tell. */
  readonly doubt: string | undefined
  /** Whether an nsqlookupd may have dropped a tombstone together with a connection. */
  readonly mayBeLost: boolean
  readonly isFromNsqadmin: boolean
  readonly hasGossip: boolean
  readonly hasLookupd: boolean
}

/** The requests for a topic that followed a tombstone, or may have. Times are on the monotonic clock. */
export interface EarlierRequests {
  readonly wasTombstone: boolean
  readonly sinceMs: number
  readonly lastMs: number
}

export interface DeleteFacts extends DeleteRequest {
  /** Why the request may follow a tombstone that has expired, or has ended with this node's previous process. */
  readonly formerTombstone: string | undefined
  readonly earlier: EarlierRequests | undefined
  readonly nowMs: number
}

/** `earlier` is what to remember for the next request. */
export type DeletePlan = { readonly earlier?: EarlierRequests } & (
  | { readonly action: 'delete' }
  | { readonly action: 'stand down' }
  /** It repeats a tombstone's request. */
  | { readonly action: 'keep' }
  | { readonly action: 'refuse'; readonly reason: string }
  /** It is a deletion if every node gets it. */
  | { readonly action: 'vote'; readonly mayBeAlone: boolean }
)

export function planDelete(facts: DeleteFacts): DeletePlan {
  const { formerTombstone, hasGossip, nowMs } = facts
  if (facts.isTombstoned) return { action: 'stand down' }
  // To delete a topic, NSQ's nsqadmin removes it from nsqlookupd first.
  if (facts.doubt === undefined && facts.isUnregistered) return { action: 'delete' }
  if (facts.isFromNsqadmin) {
    // The only other difference is that it sends a deletion to every node. With gossip, a tombstone would have been known.
    const isRuledOut = facts.doubt === undefined && formerTombstone === undefined
    return { action: 'vote', mayBeAlone: hasGossip && isRuledOut }
  }

  const former = hasGossip || facts.hasLookupd ? formerTombstone : undefined
  // These doubts also hold for a repetition of the request.
  const lasting = former ?? (facts.mayBeLost ? MAY_BE_LOST : undefined)
  const doubt = lasting ?? facts.doubt
  const repeated = nowMs - (facts.earlier?.lastMs ?? 0) > REPEAT_MS ? undefined : facts.earlier
  if (repeated === undefined && doubt === undefined) return { action: 'delete' }

  // A tombstone expires, so its absence does not turn the repetition of an earlier request into a deletion.
  const wasTombstone = repeated?.wasTombstone === true
  const sinceMs = lasting !== undefined && !wasTombstone ? -Infinity : (repeated?.sinceMs ?? nowMs)
  const earlier = { wasTombstone, sinceMs, lastMs: nowMs }
  const isRecent = nowMs - sinceMs < TOMBSTONE_MS
  if (isRecent && wasTombstone) return { action: 'keep', earlier }
  if (isRecent && doubt === undefined) return { action: 'delete', earlier }
  const reason = doubt ?? (wasTombstone ? WAS_TOMBSTONED : WAS_REFUSED)
  return { action: 'refuse', reason, earlier }
}
