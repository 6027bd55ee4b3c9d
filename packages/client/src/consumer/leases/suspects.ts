// A suspect is a message that may have crashed its earlier workers. A process runs one at a time,
// whichever consumer or nsqd it comes from, so that the next crash points to one of them. Other
// messages run beside it. See docs/dev/workers.md#attempts-and-interruptions.

import type { Lease } from './lease.ts'

const MIN_DELAY_MS = 500
const MAX_DELAY_MS = 3_000

let current: WeakRef<Lease> | undefined

/** Makes the lease this process's suspect until it ends. Returns false if there is one already. */
export function admitSuspect(lease: Lease): boolean {
  if (current?.deref()?.isUnanswered === true) return false
  current = new WeakRef(lease)
  return true
}

/** The delay of a suspect that was not admitted. It is random, so that they return one by one. */
export function suspectDelayMs(): number {
  return MIN_DELAY_MS + Math.random() * (MAX_DELAY_MS - MIN_DELAY_MS)
}
