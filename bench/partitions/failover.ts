// How long publishing to a partition pauses when its leader fails or stops.

import { Producer } from '@tsq/client'
import type { NatsCluster, NatsServer, NsqdProcess } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import { ElectionProbe } from './election.ts'
import { Invoices } from './invoices.ts'
import { PoolProbe } from './pool-probe.ts'
import { Probe } from './probe.ts'
import { createPartitioned, STUCK_MS, verifyDepth } from './topics.ts'

const TOPIC = 'invoices'
const BODY_BYTES = 1_000
const FILL_BATCH = 500
/** Acknowledgements that each probe needs before the fault, and after it. */
const STEADY_ACKS = 20

/** `pool` is a lost machine through which a `ProducerPool` publishes. */
export const FAULTS = ['killed nsqd', 'lost machine', 'pool', 'SIGTERM'] as const
export type Fault = (typeof FAULTS)[number]

export interface Outage {
  /** The longest time without an acknowledgement on either of the other two nodes. */
  readonly seconds: number
  /** The same for the slowest key of the pool, if there is one. */
  readonly poolSeconds: number | undefined
  readonly failedPublishes: number
  /** The longest time for which JetStream had no leader for the shard's stream. */
  readonly natsSeconds: number
}

interface JetStreamStatus {
  readonly account_details: readonly {
    readonly stream_detail: readonly {
      readonly name: string
      readonly state: { readonly bytes: number }
    }[]
  }[]
}

/** A topic with one partition and an unread channel, so that its shard holds everything published. */
export class Failover {
  readonly #cluster: ReplicatedCluster
  readonly #hasStandby: boolean
  readonly #invoices = new Invoices(BODY_BYTES)

  /** @param hasStandby whether the nodes have `--replicate-standby`. */
  static async create(cluster: ReplicatedCluster, hasStandby: boolean): Promise<Failover> {
    await createPartitioned(cluster, TOPIC, 1)
    return new Failover(cluster, hasStandby)
  }

  private constructor(cluster: ReplicatedCluster, hasStandby: boolean) {
    this.#hasStandby = hasStandby
    this.#cluster = cluster
  }

  /** Publishes until the shard holds this much in message bodies. */
  async fill(megabytes: number): Promise<void> {
    const [leader] = await this.#cluster.leaders(TOPIC, STUCK_MS)
    await using producer = new Producer({ nsqd: leader!.tcpAddress })
    while (this.#invoices.count * BODY_BYTES < megabytes * 1e6) {
      const bodies = Array.from({ length: FILL_BATCH }, () => this.#invoices.next().body)
      await producer.publishMany(TOPIC, bodies)
    }
  }

  /** Afterwards it repairs the cluster, and verifies that every message is stored once. */
  async measure(fault: Fault): Promise<Outage> {
    const cluster = this.#cluster
    const leader = (await cluster.leaders(TOPIC, STUCK_MS))[0]!
    const [one, other] = cluster.nodes.filter((node) => node !== leader)
    if (this.#hasStandby) await untilStandby(cluster, leader)
    const { stream, server } = await largestStream(cluster.nats)
    const survivor = cluster.nats.servers.findIndex((each) => each !== server)
    await using election = await ElectionProbe.start(cluster.nats.urls[survivor]!, stream)
    await using first = new Probe(one!.tcpAddress, TOPIC, this.#invoices)
    await using second = new Probe(other!.tcpAddress, TOPIC, this.#invoices)
    await using pool =
      fault === 'pool' ? await PoolProbe.through(leader, cluster, TOPIC, this.#invoices) : undefined
    const probes = [first, second, ...(pool === undefined ? [] : [pool])]
    await untilSteady(cluster, probes)
    const repair = await this.#inject(fault, leader, server)
    await untilSteady(cluster, probes)
    await Promise.all(probes.map((probe) => probe.stop()))
    const natsSeconds = election.longestGapMs / 1_000
    await repair()
    await verifyDepth(cluster, TOPIC, this.#invoices.count)
    return {
      seconds: Math.max(first.longestGapMs, second.longestGapMs) / 1_000,
      poolSeconds: pool && pool.longestGapMs / 1_000,
      failedPublishes: probes.reduce((sum, { failed }) => sum + failed, 0),
      natsSeconds,
    }
  }

  /** Resolves when the leader is gone, with the function that brings it back. */
  async #inject(
    fault: Fault,
    leader: NsqdProcess,
    server: NatsServer,
  ): Promise<() => Promise<void>> {
    if (fault === 'killed nsqd' || fault === 'SIGTERM') {
      await leader.end(fault === 'SIGTERM' ? 'SIGTERM' : 'SIGKILL')
      return () => leader.restart()
    }
    // The worst case: the same machine also leads the shard's stream in NATS. Both processes are frozen rather than
    // killed, because a machine that fails does not close its connections.
    const cluster = this.#cluster
    const { nats } = cluster
    server.pause()
    leader.signal('SIGSTOP')
    return async () => {
      await Promise.all([server.lose(), leader.lose()])
      // Copying a large shard takes longer than `nats.start()` waits.
      server.start()
      await cluster.until('NATS has caught up', () => isHealthy(server), STUCK_MS)
      await nats.healthy()
      await leader.restart()
    }
  }
}

function isHealthy(server: NatsServer): Promise<boolean> {
  return server.get('/healthz').then(
    (health) => (health as { readonly status?: string }).status === 'ok',
    () => false,
  )
}

async function untilSteady(
  cluster: ReplicatedCluster,
  probes: readonly Pick<Probe, 'acknowledged'>[],
): Promise<void> {
  const goals = probes.map(({ acknowledged }) => acknowledged + STEADY_ACKS)
  await cluster.until(
    'publishes are acknowledged',
    () => probes.every(({ acknowledged }, i) => acknowledged >= goals[i]!),
    STUCK_MS,
  )
}

async function untilStandby(cluster: ReplicatedCluster, leader: NsqdProcess): Promise<void> {
  const hasCaughtUp = (): boolean => {
    const led = [...leader.output.matchAll(/leading (shard \d+ in term \d+),/g)].at(-1)
    return cluster.nodes.some(({ output }) => output.includes(`standing by for ${led?.[1]}`))
  }
  await cluster.until('a standby has caught up', hasCaughtUp, STUCK_MS)
}

/** With the server that leads it. */
async function largestStream(nats: NatsCluster): Promise<{ stream: string; server: NatsServer }> {
  const status = (await nats.servers[0]!.get('/jsz?streams=true')) as JetStreamStatus
  const streams = status.account_details.flatMap(({ stream_detail }) => stream_detail)
  // Each node's reserve of padding can be larger than a small shard.
  const { name } = streams
    .filter((stream) => !stream.name.includes('RESERVE'))
    .reduce((a, b) => (b.state.bytes > a.state.bytes ? b : a))
  const leader = await nats.leaderOf(name)
  if (leader === undefined) throw new Error(`the stream ${name} has no leader`)
  return { stream: name, server: leader }
}
