// Producers that each wait for their acknowledgement, spread evenly over three servers.

import { jetstream, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { Producer, ProducerPool } from '@tsq/client'
import { untilStreamIsRouted } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import { type Costs, startMeter } from './costs.ts'
import { type Invoice, Invoices } from './invoices.ts'
import { createPartitioned, STUCK_MS, verifyDepth } from './topics.ts'

const PARTITIONS = 3
const BODY_BYTES = 200
const JETSTREAM_TIMEOUT_MS = 30_000

export const TARGETS = ['replicated', 'partitioned', 'jetstream'] as const
export type TargetName = (typeof TARGETS)[number]

export interface Load {
  readonly title: string
  readonly producers: number
  /** To nsqd. JetStream always has one per server. */
  readonly connections: number
  /** Whether each of those is a pool over all nodes instead, which gets the customer as the key. */
  readonly isPooled?: boolean
  /** Which node gets all connections: the leader of the replicated topic, or another. By default they are spread. */
  readonly on?: 'leader' | 'follower'
}

export const LOADS: Readonly<Record<string, Load>> = {
  leader: { title: '1 producer, on the leader', producers: 1, connections: 1, on: 'leader' },
  forwarded: { title: '1 producer, on another node', producers: 1, connections: 1, on: 'follower' },
  16: { title: '16 producers', producers: 16, connections: 16 },
  64: { title: '64 producers', producers: 64, connections: 64 },
  shared: { title: '64 producers on 3 connections', producers: 64, connections: 3 },
  pool: { title: '64 producers on one pool', producers: 64, connections: 1, isPooled: true },
  pools: { title: '64 producers on 4 pools', producers: 64, connections: 4, isPooled: true },
  512: { title: '512 producers', producers: 512, connections: 512 },
  pipelined: { title: 'Pipelined, 3 × 1,000 in flight', producers: 3_000, connections: 3 },
}

/** The loads share the topics and the stream. */
const INVOICES: Readonly<Record<TargetName, Invoices>> = {
  partitioned: new Invoices(BODY_BYTES),
  replicated: new Invoices(BODY_BYTES),
  jetstream: new Invoices(BODY_BYTES),
}

interface Target extends AsyncDisposable {
  readonly publish: (producer: number, invoice: Invoice) => Promise<unknown>
  /** @throws unless exactly this many messages are stored. */
  readonly verify: (count: number) => Promise<void>
}

export interface Run extends Costs {
  readonly perSecond: number
}

export interface ThroughputOptions {
  readonly repeats: number
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly targets: readonly TargetName[]
}

/** Creates the topics. */
export async function prepareThroughput(
  cluster: ReplicatedCluster,
  targets: readonly TargetName[],
): Promise<void> {
  await createPartitioned(cluster, 'replicated', 1)
  if (!targets.includes('partitioned')) return
  await createPartitioned(cluster, 'partitioned', PARTITIONS)
  await cluster.until(
    'each node leads one partition',
    async () => {
      return new Set(await cluster.leaders('partitioned')).size === PARTITIONS
    },
    STUCK_MS,
  )
}

/** Returns the runs of each target. The targets take turns, in an order that rotates. */
export async function measureThroughput(
  cluster: ReplicatedCluster,
  load: Load,
  { repeats, seconds, warmUpSeconds, targets }: ThroughputOptions,
  log: (text: string) => void,
): Promise<Map<TargetName, Run[]>> {
  const [leader] = await cluster.leaders('replicated', STUCK_MS)
  const nodes = cluster.nodes.filter(
    (node) => load.on === undefined || (node === leader) === (load.on === 'leader'),
  )
  await using replicated = nsqdTarget(cluster, nodes, 'replicated', load)
  await using partitioned = nsqdTarget(cluster, nodes, 'partitioned', load)
  await using stream = await jetStreamTarget(cluster)
  const byName = { replicated, partitioned, jetstream: stream }
  const runs = new Map(targets.map((name) => [name, [] as Run[]]))
  for (const name of targets) await publishFor(warmUpSeconds, load, byName[name], INVOICES[name])
  for (let repeat = 0; repeat < repeats; repeat++) {
    for (let turn = 0; turn < targets.length; turn++) {
      const name = targets[(repeat + turn) % targets.length]!
      const invoices = INVOICES[name]
      const before = invoices.count
      const costsOf = await startMeter(cluster)
      const perSecond = await publishFor(seconds, load, byName[name], invoices)
      const run = { perSecond, ...(await costsOf(invoices.count - before)) }
      await byName[name].verify(invoices.count)
      runs.get(name)!.push(run)
      const results = Object.entries(run).map(([key, value]) => `${key} ${+value.toPrecision(3)}`)
      log(`${name}: ${results.join(', ')}`)
    }
  }
  return runs
}

async function publishFor(
  seconds: number,
  { producers }: Load,
  target: Target,
  invoices: Invoices,
): Promise<number> {
  const before = invoices.count
  const startMs = performance.now()
  const produce = async (producer: number): Promise<void> => {
    while (performance.now() - startMs < seconds * 1_000) {
      await target.publish(producer, invoices.next())
    }
  }
  await Promise.all(Array.from({ length: producers }, (_, producer) => produce(producer)))
  return ((invoices.count - before) * 1_000) / (performance.now() - startMs)
}

function nsqdTarget(
  cluster: ReplicatedCluster,
  nodes: ReplicatedCluster['nodes'],
  topic: string,
  load: Load,
): Target {
  const { connections, isPooled = false } = load
  const producers = Array.from({ length: connections }, (_, i) => {
    if (isPooled) return new ProducerPool({ nsqd: cluster.addresses })
    return new Producer({ nsqd: nodes[i % nodes.length]!.tcpAddress })
  })
  return {
    publish: (producer, { customer, body }) =>
      producers[producer % connections]!.publish(
        topic,
        body,
        isPooled ? { key: customer } : undefined,
      ),
    verify: (count) => verifyDepth(cluster, topic, count),
    [Symbol.asyncDispose]: async () => {
      await Promise.all(producers.map((producer) => producer.close()))
    },
  }
}

/** One stream with three replicas. Producers share one connection per server, as NATS clients do. */
async function jetStreamTarget(cluster: ReplicatedCluster): Promise<Target> {
  const name = 'bench'
  const connections = await Promise.all(
    cluster.nats.urls.map((servers) => connect({ servers, noAsyncTraces: true })),
  )
  const options = { timeout: JETSTREAM_TIMEOUT_MS }
  const { streams } = await jetstreamManager(connections[0]!, options)
  await streams.add({ name, subjects: [name], num_replicas: cluster.nats.servers.length })
  const clients = connections.map((connection) => jetstream(connection, options))
  for (const client of clients) await untilStreamIsRouted(client, name)
  return {
    publish: (producer, { id, body }) =>
      clients[producer % clients.length]!.publish(name, body, { msgID: id }),
    verify: async (count) => {
      const { messages } = (await streams.info(name)).state
      if (messages !== count) throw new Error(`JetStream holds ${messages} of ${count} messages`)
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all(connections.map((connection) => connection.close()))
    },
  }
}
