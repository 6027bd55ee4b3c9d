// Hot: every response to a lease is checked against this table.

export type LeaseState = 'held' | 'overdue' | 'lost' | 'answered' | 'ended'

export type LeaseEvent =
  /** nsqd has confirmed a renewal. */
  | 'renew'
  /** The holder's own clock says that the lease may have ended. */
  | 'expire'
  /** nsqd has refused the lease, or the holder has stopped asking for it. */
  | 'lose'
  | 'respond'
  /** nsqd has confirmed or refused the response, or the holder has stopped repeating it. */
  | 'end'

/**
 * A lease starts as `held`. An overdue one may have ended at nsqd, so its handler is told. But nsqd
 * may only have been down, so it is still renewed, answered or lost like a held one. A response that
 * is confirmed at the first try is merely forgotten, and stays `answered`.
 */
const TRANSITIONS: Readonly<Record<LeaseState, Partial<Record<LeaseEvent, LeaseState>>>> = {
  held: { renew: 'held', expire: 'overdue', lose: 'lost', respond: 'answered' },
  overdue: { renew: 'held', lose: 'lost', respond: 'answered' },
  answered: { end: 'ended' },
  lost: {},
  ended: {},
}

/** @throws {Error} if the table has no such transition, which is a bug in the holder. */
export function stateAfter(state: LeaseState, event: LeaseEvent): LeaseState {
  const next = TRANSITIONS[state][event]
  if (next === undefined) throw new Error(`invalid event "${event}" for a lease that is ${state}`)
  return next
}
