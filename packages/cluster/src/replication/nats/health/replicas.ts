import type { ClusterInfo, PeerInfo } from '@nats-io/jetstream'
import { serverName } from '@tsq/admin/stats'

import { REPLICAS, type Replicas } from '../../stream/replica-streams.ts'

/** A stream's leader contacts its replicas every second. */
const SILENT_NS = 5e9
/** One record is written at a time, so a healthy replica is only a few behind. */
const MAX_LAG = 1_000
/** A record can be large, so a replica is also behind if it lacks one that is between one and two times this old. */
const MAX_LAG_MS = 5_000

/** What the leader of a stream reports. */
export interface ListedStream {
  readonly cluster?: ClusterInfo | undefined
  readonly state: { readonly last_seq: number }
}

/** The last record of a stream at two earlier polls. */
interface Progress {
  /** Every replica must have this record by now. */
  readonly due: number
  /** This one becomes due {@link MAX_LAG_MS} after `atMs`. */
  readonly next: number
  readonly atMs: number
}

const LEADERLESS: Replicas = { available: 0, unavailable: [] }

/** Tracks which servers of each stream can acknowledge writes. */
export class ReplicaHealth {
  /** The servers that had a replica at the last successful poll. */
  servers: readonly string[] = []
  /** The number of streams at that poll. */
  streamCount = 0
  #previous = new Map<string, Replicas>()
  #latest = new Map<string, Replicas>()
  #unavailable = new Set<string>()
  #progress = new Map<string, Progress>()
  #updatedMs: number | undefined

  /** @param led the streams that have a leader, by name. */
  update(
    led: ReadonlyMap<string, ListedStream>,
    leaderless: readonly string[],
    nowMs = performance.now(),
  ): void {
    this.#previous = this.#latest
    this.#latest = new Map(leaderless.map((streamName) => [streamName, LEADERLESS]))
    const servers = new Set<string>()
    const earlier = this.#progress
    this.#progress = new Map()
    for (const [streamName, { cluster, state }] of led) {
      const progress = advanced(earlier.get(streamName), state.last_seq, nowMs)
      this.#progress.set(streamName, progress)
      this.#latest.set(streamName, replicasIn(cluster, state.last_seq - progress.due))
      if (cluster?.leader) servers.add(cluster.leader)
      for (const { name } of cluster?.replicas ?? []) servers.add(serverName(name))
    }
    this.servers = [...servers]
    this.#unavailable = new Set(
      [...led.values()].flatMap(({ cluster }) => replicasIn(cluster).unavailable),
    )
    this.streamCount = this.#latest.size
    this.#updatedMs = nowMs
  }

  /** Call if a poll has failed. */
  failed(): void {
    this.#latest = new Map()
    this.#unavailable = new Set()
    this.#updatedMs = -Infinity
  }

  /** The time since the last poll; Infinity if it failed, and undefined before the first. */
  get ageMs(): number | undefined {
    return this.#updatedMs === undefined ? undefined : performance.now() - this.#updatedMs
  }

  /** The servers that are down or far behind. One that lacks only a few records still stores, so its space must be protected. */
  get unavailableServers(): ReadonlySet<string> {
    return this.#unavailable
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

function advanced(known: Progress | undefined, last: number, nowMs: number): Progress {
  // A stream that was created again starts with lower numbers.
  if (known === undefined || last < known.next) return { due: last, next: last, atMs: nowMs }
  return nowMs - known.atMs < MAX_LAG_MS ? known : { due: known.next, next: last, atMs: nowMs }
}

/** @param recent how many of the newest records a replica may lack. A distant follower of a busy stream always lacks some. */
export function replicasIn(cluster: ClusterInfo | undefined, recent = MAX_LAG): Replicas {
  const peers = cluster?.replicas ?? []
  const unavailable = peers
    .filter((peer) => !isAvailable(peer, recent))
    .map(({ name }) => serverName(name))
  return { available: 1 + peers.length - unavailable.length, unavailable }
}

function isAvailable({ offline, current, active, lag }: PeerInfo, recent: number): boolean {
  if (offline || active > SILENT_NS) return false
  return current || (active > 0 && (lag ?? 0) <= Math.min(recent, MAX_LAG))
}
