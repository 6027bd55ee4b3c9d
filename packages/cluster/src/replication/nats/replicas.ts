import type { ClusterInfo, PeerInfo } from '@nats-io/jetstream'

import { REPLICAS, type Replicas } from '../stream/replica-streams.ts'

/** A stream's leader contacts its replicas every second. */
const SILENT_NS = 5e9
/** One record is written at a time, so a healthy replica is only a few behind. */
const MAX_LAG = 1_000

/** Tracks which servers of each stream can acknowledge writes. */
export class ReplicaHealth {
  #previous = new Map<string, Replicas>()
  #latest = new Map<string, Replicas>()

  /** @param streams all that have a leader, by stream; none if the poll failed. */
  update(streams: ReadonlyMap<string, ClusterInfo | undefined>): void {
    this.#previous = this.#latest
    this.#latest = new Map(
      [...streams].map(([streamName, cluster]) => [streamName, replicasIn(cluster)]),
    )
  }

  /** A replica counts as unavailable after two consecutive polls, because a new leader has not contacted any replica yet. */
  of(streamName: string): Replicas | undefined {
    const latest = this.#latest.get(streamName)
    if (latest === undefined || latest.available >= REPLICAS) return latest
    const previous = this.#previous.get(streamName)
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
