import { PAGE_SPAN } from '../../window/sequence-set.ts'
import type { WindowView } from '../../window/window.ts'

/**
 * The held messages and those with cells below `end`, ascending. The window may change meanwhile, so
 * a message may have been settled by the time that it is returned.
 */
export function* unsettledBelow(window: WindowView, end: number): Generator<number, undefined> {
  const nextFrom = (at: number): number => Math.min(window.held.next(at), window.skipSettled(at))
  for (let from = nextFrom(0); from < end; from = nextFrom(from + PAGE_SPAN)) {
    const to = Math.min(from + PAGE_SPAN, end)
    const sequences = Array.from(window.unsettledSequences(from, to))
    for (let at = window.held.next(from); at < to; at = window.held.next(at + 1)) sequences.push(at)
    yield* sequences.toSorted((a, b) => a - b)
  }
}
