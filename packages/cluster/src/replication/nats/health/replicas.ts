import type { ClusterInfo, PeerInfo } from '@nats-io/jetstream'

import { REPLICAS, type Replicas } from '../../stream/replica-streams.ts'

/** A stream's leader contacts its replicas every second. */
const SILENT_NS = 5e9
/** One record is written at a time, so a healthy replica is only a few behind. */
const MAX_LAG = 1_000

const LEADERLESS: Replicas = { available: 0, unavailable: [] }

/** Tracks which servers of each stream can acknowledge writes. */
export class ReplicaHealth {
  /** The servers that had a replica at the last successful poll. */
  servers: readonly string[] = []
  /** The number of streams at that poll. */
  streamCount = 0
  #previous = new Map<string, Replicas>()
  #latest = new Map<string, Replicas>()
  #updatedMs: number | undefined

  /** @param led the streams that have a leader, by name. */
  update(led: ReadonlyMap<string, ClusterInfo | undefined>, leaderless: readonly string[]): void {
    this.#previous = this.#latest
    this.#latest = new Map(leaderless.map((streamName) => [streamName, LEADERLESS]))
    const servers = new Set<string>()
    for (const [streamName, cluster] of led) {
      this.#latest.set(streamName, replicasIn(cluster))
      if (cluster?.leader) servers.add(cluster.leader)
      for (const { name } of cluster?.replicas ?? []) servers.add(name)
    }
    this.servers = [...servers]
    this.streamCount = this.#latest.size
    this.#updatedMs = performance.now()
  }

  /** Call if a poll has failed. */
  failed(): void {
    this.#latest = new Map()
    this.#updatedMs = -Infinity
  }

  /** The time since the last poll; Infinity if it failed, and undefined before the first. */
  get ageMs(): number | undefined {
    return this.#updatedMs === undefined ? undefined : performance.now() - this.#updatedMs
  }

  get unavailableServers(): Set<string> {
    return new Set([...this.#latest.values()].flatMap(({ unavailable }) => unavailable))
  }

  /** A stream that had no leader at two consecutive polls has no available replica. */
  get all(): [streamName: string, replicas: Replicas][] {
    return [...this.#latest].flatMap(([streamName, latest]): [string, Replicas][] => {
      const previous = this.#previous.get(streamName)
      const replicas = latest === LEADERLESS ? previous : this.of(streamName)
      return replicas === undefined ? [] : [[streamName, replicas]]
    })
  }

  /** A replica counts as unavailable after two consecutive polls, because a new leader has not contacted any replica yet. */
  of(streamName: string): Replicas | undefined {
    const [previous, latest] = [this.#previous, this.#latest]
      .map((poll) => poll.get(streamName))
      .map((replicas) => (replicas === LEADERLESS ? undefined : replicas))
    if (latest === undefined || latest.available >= REPLICAS) return latest
    return previous !== undefined && previous.available < REPLICAS ? latest : previous
  }
}

export function replicasIn(cluster: ClusterInfo | undefined): Replicas {
  const peers = cluster?.replicas ?? []
  const unavailable = peers.filter((peer) => !isAvailable(peer)).map(({ name }) => name)
  return { available: 1 + peers.length - unavailable.length, unavailable }
}

function isAvailable({ offline, current, active, lag }: PeerInfo): boolean {
  if (offline || active > SILENT_NS) return false
  return current || (active > 0 && (lag ?? 0) <= MAX_LAG)
}
