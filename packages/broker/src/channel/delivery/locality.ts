/**
 * A consumer's proximity to this node. It selects the delivery counter and the dispatch priority.
 */
export interface Locality {
  readonly kind: 'zone' | 'region' | 'global'
  /** The dispatch priority. A higher rank goes first, and 0 means no preference. */
  readonly rank: 0 | 1 | 2
}

/**
 * The locality of a consumer that sent no topology, and of all consumers unless topology-aware
 * consumption is enabled.
 */
export const ANYWHERE: Locality = { kind: 'global', rank: 0 }

interface HasLocality {
  readonly locality?: Locality
}

/**
 * Moves one of the nearest subscribers to the front. Returns how many are equally near. The list
 * must not be empty.
 */
export function bringNearestForward(ready: HasLocality[]): number {
  let rank = -1
  let at = 0
  let count = 0
  for (const [i, { locality = ANYWHERE }] of ready.entries()) {
    if (locality.rank > rank) {
      rank = locality.rank
      at = i
      count = 0
    }
    if (locality.rank === rank) count += 1
  }
  if (at > 0) ready.unshift(...ready.splice(at, 1))
  return count
}

/** Delivery counts by consumer locality. */
export class LocalityCounts {
  zone = 0
  region = 0
  global = 0

  add({ locality = ANYWHERE }: HasLocality, count: number): void {
    this[locality.kind] += count
  }
}
