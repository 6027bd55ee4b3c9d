import type { StreamInfo } from '@nats-io/jetstream'
import type { Clock } from '@tsq/broker'
import type { NatsSnapshot } from '@tsq/admin/stats'

import type { NatsRequests } from '../api.ts'
import { CATALOGS, type Names } from '../names.ts'
import { listStreams } from '../stream-list.ts'
import { ReplicaHealth } from './replicas.ts'
import type { ServerChecks } from './server-checks.ts'

const POLL_MS = 4_000

export interface NatsHealthContext {
  readonly nats: NatsRequests
  readonly names: Names
  readonly servers: ServerChecks
  /** Failure detection lists these streams anyway. */
  readonly nodes: ReplicaHealth
  readonly shards: ReplicaHealth
  /** Why publishes would be refused while a server is stopped. */
  refusalWithout(server: string): string | undefined
}

/** Keeps checking that NATS protects what it acknowledges. */
export class NatsHealth {
  readonly #context: NatsHealthContext
  readonly #catalogs = new ReplicaHealth()
  #cancel: (() => void) | undefined
  #isStopped = false

  constructor(context: NatsHealthContext) {
    this.#context = context
  }

  start(clock: Pick<Clock, 'after'>): void {
    void this.#poll(clock)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  /** The servers that are down or far behind in any stream. */
  get unavailableServers(): ReadonlySet<string> {
    const { nodes, shards } = this.#context
    const all = [nodes, shards, this.#catalogs]
    return new Set(all.flatMap(({ unavailableServers }) => [...unavailableServers]))
  }

  async #poll(clock: Pick<Clock, 'after'>): Promise<void> {
    const { servers, nodes, shards } = this.#context
    for (const name of this.unavailableServers) servers.forget(name)
    await Promise.all([servers.poll(), this.#listCatalogs()])
    if (this.#isStopped) return
    servers.logChanges(nodes.streamCount + shards.streamCount)
    this.#cancel = clock.after(POLL_MS, () => this.start(clock))
  }

  async #listCatalogs(): Promise<void> {
    const { nats, names } = this.#context
    const led = new Map<string, StreamInfo>()
    const leaderless: string[] = []
    try {
      for (const catalog of CATALOGS) {
        const found = await listStreams(nats, names.catalogSubject(catalog, '*'))
        const name = names.catalogStream(catalog)
        const stream = found.led.find(({ config }) => config.name === name)
        if (stream !== undefined) led.set(catalog, stream)
        else if (found.leaderless.includes(name)) leaderless.push(catalog)
      }
      this.#catalogs.update(led, leaderless)
    } catch {
      this.#catalogs.failed()
    }
  }

  get snapshot(): NatsSnapshot {
    const { servers, nodes, shards } = this.#context
    const catalogs = this.#catalogs
    // Shards are listed only in a cluster that has some.
    const ageMs = Math.max(shards.ageMs ?? 0, catalogs.ageMs ?? Infinity)
    const streams = [
      ...shards.all.map(([shard, replicas]) => [`shard ${shard}`, replicas] as const),
      ...catalogs.all,
    ]
    return {
      servers: servers
        .snapshots([nodes, shards, catalogs].flatMap((one) => one.servers))
        .map((server) => {
          const refusal = this.#context.refusalWithout(server.name)
          return refusal === undefined ? server : { ...server, refusal_if_stopped: refusal }
        }),
      monitor_errors: servers.errors,
      streams: streams.map(([name, { available, unavailable }]) => ({
        name,
        available_replicas: available,
        unavailable_servers: unavailable,
      })),
      streams_age_ms: ageMs === Infinity ? null : Math.round(ageMs),
    }
  }
}
