import type { Random } from '@tsq/testing'

import type { Clock } from '../../src/time/clock.ts'

/**
 * Returns the `delay` of a simulated disk. Each call takes its own time, so they overtake each other: half of them are about a
 * hundred times as fast as the rest.
 *
 * @param maxMs with 0, calls end without time passing.
 */
export function seededLatency(
  clock: Pick<Clock, 'after' | 'soon'>,
  random: Random,
  maxMs: number,
): (finish: () => void) => void {
  if (maxMs === 0) return (finish) => clock.soon(finish)
  return (finish) => {
    const limitMs = random.chance(0.5) ? maxMs : Math.ceil(maxMs / 100)
    clock.after(random.between(1, limitMs), finish)
  }
}

/** How long after its `OK` a message is on the device: its sync comes due, waits for the one in progress, and runs. */
export function syncedWithinMs(syncTimeoutMs: number, maxLatencyMs: number): number {
  return syncTimeoutMs + 2 * maxLatencyMs
}
