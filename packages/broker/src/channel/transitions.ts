// The states that a message may move between. docs/dev/delivery.md has the diagram.

import {
  DEAD_LETTERING,
  DEFERRED,
  DUE,
  HELD,
  IN_FLIGHT,
  SETTLED,
  WAITING,
} from '../window/cells.ts'

/** Ahead of the cursor, and without cells. The window does not store this state. */
export const UNREAD = 5
/** In flight as a lease. The window stores it as `IN_FLIGHT`, with a grant as the owner. */
export const LEASED = 8

const TRANSITIONS: readonly (readonly [from: number, to: readonly number[]])[] = [
  [UNREAD, [IN_FLIGHT, LEASED, HELD, DEFERRED, DUE, WAITING, SETTLED]],
  [IN_FLIGHT, [LEASED, SETTLED, WAITING, DEFERRED, DEAD_LETTERING]],
  [LEASED, [LEASED, SETTLED, WAITING, DEFERRED, DEAD_LETTERING]],
  [WAITING, [IN_FLIGHT, LEASED, HELD, DEFERRED, DEAD_LETTERING, SETTLED]],
  [DEFERRED, [WAITING, SETTLED]],
  [HELD, [IN_FLIGHT, LEASED, WAITING, DUE, DEAD_LETTERING, SETTLED]],
  [DUE, [HELD, WAITING, SETTLED]],
  [DEAD_LETTERING, [WAITING, SETTLED]],
  [SETTLED, []],
]

export const STATE_COUNT = TRANSITIONS.length

/** For each state, a bit for each state that may follow. */
const ALLOWED = new Uint16Array(STATE_COUNT)
for (const [from, targets] of TRANSITIONS) for (const to of targets) ALLOWED[from]! |= 1 << to

export function isTransition(from: number, to: number): boolean {
  return (ALLOWED[from]! & (1 << to)) !== 0
}
