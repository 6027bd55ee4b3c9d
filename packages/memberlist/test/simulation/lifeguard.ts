// Counts healthy members that are declared dead because others are slow, with Lifeguard and with plain SWIM. As in the
// Lifeguard paper, a slow member's traffic is held back for a while and then released at once.

import type { Timing } from '../../src/core/settings.ts'
import { Cluster } from './cluster.ts'

/** Disables Lifeguard: the suspicion timeout and the probe interval are fixed. */
export const PLAIN_SWIM: Partial<Timing> = { awarenessMaxMultiplier: 1, suspicionMaxTimeoutMult: 1 }

export interface SlownessOptions {
  readonly seed: number
  readonly size: number
  readonly slow: number
  /** How long the slow members' traffic is held back, and how long it flows in between. */
  readonly stuckMs: number
  readonly freeMs: number
  readonly durationMs: number
  readonly timing: Partial<Timing>
}

export interface FalsePositives {
  /** False deaths of healthy members, as reported by healthy members. */
  readonly atHealthy: number
  /** The same, as reported by all members. */
  readonly atAll: number
}

export function countFalsePositives(options: SlownessOptions): FalsePositives {
  const { seed, size, slow, stuckMs, freeMs, durationMs, timing } = options
  const cluster = new Cluster({ seed, size, timing })
  cluster.joinAll(120_000)
  const slowOnes = cluster.members.slice(0, slow)
  const slowNames = new Set(slowOnes.map(({ name }) => name))
  const endMs = cluster.time.now + durationMs
  while (cluster.time.now < endMs) {
    for (const member of slowOnes) member.holdTraffic(stuckMs)
    cluster.time.advance(stuckMs + freeMs)
  }
  cluster.time.advance(60_000)
  const count = (members: typeof cluster.members): number =>
    members
      .flatMap(({ events }) => events)
      .filter(({ what, name }) => what === 'leave' && !slowNames.has(name)).length
  const result = { atHealthy: count(cluster.members.slice(slow)), atAll: count(cluster.members) }
  cluster.close()
  return result
}
