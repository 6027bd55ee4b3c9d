// What an instance of a queue knows of its declaration, and how that changes.
// See docs/dev/jobs.md#the-state-of-a-declaration.

export type DeclarationState =
  /** No nsqd is known to have it, and an attempt in progress proves nothing. Calls wait. */
  | 'missing'
  /** An attempt has begun since it was `missing`. Calls wait. */
  | 'declaring'
  /** nsqd has refused it for a reason that a retry does not cure. Calls reject. */
  | 'refused'
  /** It is in effect, but some node may lack it, even after an attempt in progress. */
  | 'doubted'
  /** It is in effect, and an attempt is bringing it to every node. */
  | 'renewing'
  /** Every node that can be reached has it. */
  | 'declared'
  | 'closed'

export type DeclarationEvent =
  /** An attempt begins. */
  | 'start'
  /** At least one node has accepted the attempt's settings. */
  | 'accept'
  /** The attempt has succeeded on every node that can be reached. */
  | 'complete'
  /** The attempt has failed, and a retry may help. */
  | 'fail'
  /** The attempt has failed, and someone must act first. */
  | 'refuse'
  /** nsqd has refused the connection itself, so an earlier declaration no longer counts. */
  | 'revoke'
  /** A node is new, has reconnected, or has refused a publish for lack of the declaration. */
  | 'doubt'
  /** A request was refused for lack of the declaration, and waits to be repeated. */
  | 'lose'

type Row = Readonly<Partial<Record<DeclarationEvent, DeclarationState>>>

/** An event that a row does not list leaves the state as it is. */
const TRANSITIONS: Readonly<Record<DeclarationState, Row>> = {
  missing: { start: 'declaring' },
  declaring: { accept: 'renewing', fail: 'missing', refuse: 'refused', lose: 'missing' },
  refused: { accept: 'renewing', fail: 'missing' },
  doubted: { start: 'renewing', lose: 'missing' },
  renewing: {
    complete: 'declared',
    fail: 'doubted',
    refuse: 'doubted',
    doubt: 'doubted',
    lose: 'missing',
  },
  declared: { doubt: 'doubted', lose: 'missing' },
  closed: {},
}

export function stateAfter(state: DeclarationState, event: DeclarationEvent): DeclarationState {
  if (event === 'revoke' && state !== 'closed') return 'refused'
  return TRANSITIONS[state][event] ?? state
}

/** Whether calls and workers may proceed. */
export function isInEffect(state: DeclarationState): boolean {
  return state === 'doubted' || state === 'renewing' || state === 'declared'
}

/** Whether the queue must attempt to declare, or go on with that. */
export function needsAttempt(state: DeclarationState): boolean {
  return state !== 'declared' && state !== 'closed'
}
