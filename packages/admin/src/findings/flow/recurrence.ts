// Does a failure repeat? Some come every second and some every quarter of an hour, so each is judged by its own rhythm.

export interface Recurrence {
  /** How often it must have happened. */
  readonly minCount: number
  /** The shortest time without it that ends it. */
  readonly minQuietMs: number
}

export const ANY_FAILURE: Recurrence = { minCount: 3, minQuietMs: 10_000 }
/** For what each restart of a machine causes once, so that restarting three in turn is no repetition. */
export const SIDE_EFFECT: Recurrence = { ...ANY_FAILURE, minCount: 5 }
/** A supervisor waits longer and longer before it restarts a process. */
export const CRASH: Recurrence = { minCount: 3, minQuietMs: 300_000 }

/** A failure has ended once it has stayed away for this many of its usual intervals. */
const QUIET_INTERVALS = 3

/** @param agesMs the time since each of the latest occasions. */
export function repeats(agesMs: readonly number[], { minCount, minQuietMs }: Recurrence): boolean {
  if (agesMs.length < minCount) return false
  const ages = agesMs.toSorted((a, b) => a - b)
  const intervals = ages
    .slice(1)
    .map((ms, i) => ms - ages[i]!)
    .toSorted((a, b) => a - b)
  const medianMs = intervals[Math.floor((intervals.length - 1) / 2)]!
  return ages[0]! < Math.max(minQuietMs, QUIET_INTERVALS * medianMs)
}
