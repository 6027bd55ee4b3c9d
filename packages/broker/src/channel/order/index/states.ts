// The states of an entry in the key index, and the changes between them. A state says in which
// queue the message is.

/** There is no entry. */
export const ABSENT = 0
/** Waits for an earlier message with the same ordering key. */
export const BEHIND = 1
/** Waits for messages with the same ordering key that are inherited, or are in another log. */
export const BLOCKED = 2
/** Waits in its lane. */
export const QUEUED = 3
/** Counts as in flight for its lane. */
export const ACTIVE = 4
/** Deferred, being dead-lettered, inherited, or on its way back to its lane. */
export const AWAY = 5
/** Settled, but still linked into a queue. */
export const REMOVED = 6
/**
 * In no queue yet. Only a delayed publish stays in this state, until the index reaches its due
 * time.
 */
export const JOINING = 7

const TRANSITIONS: readonly (readonly [from: number, to: readonly number[]])[] = [
  // A direct message is in flight already when it gets its entry, or has just left flight.
  [ABSENT, [JOINING, ACTIVE, AWAY]],
  [JOINING, [BEHIND, BLOCKED, QUEUED, AWAY, ABSENT]],
  // A queue is linked through its entries, so one that is settled there cannot be deleted at once.
  [BEHIND, [BLOCKED, QUEUED, AWAY, REMOVED]],
  [QUEUED, [ACTIVE, BLOCKED, REMOVED]],
  // Another log may release a key that an inherited message still blocks.
  [BLOCKED, [QUEUED, BLOCKED, ABSENT]],
  [ACTIVE, [AWAY, ABSENT]],
  [AWAY, [QUEUED, BLOCKED, ABSENT]],
  [REMOVED, [ABSENT]],
]

/** For each state, a bit for each state that may follow. */
const ALLOWED = new Uint8Array(TRANSITIONS.length)
for (const [from, targets] of TRANSITIONS) for (const to of targets) ALLOWED[from]! |= 1 << to

export function isTransition(from: number, to: number): boolean {
  return (ALLOWED[from]! & (1 << to)) !== 0
}
