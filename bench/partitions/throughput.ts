// 64 producers that each wait for their acknowledgement, spread evenly over three servers.

import { jetstream, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { Producer } from '@tsq/client'

import { type Cluster, waitUntil } from './cluster.ts'
import { type Invoice, Invoices } from './invoices.ts'

export const PRODUCERS = 64
const PARTITIONS = 3
const BODY_BYTES = 200
const WARM_UP_SECONDS = 2
const JETSTREAM_TIMEOUT_MS = 30_000

const TARGETS = ['partitioned', 'unpartitioned', 'jetstream'] as const
export type TargetName = (typeof TARGETS)[number]

interface Target extends AsyncDisposable {
  readonly publish: (producer: number, invoice: Invoice) => Promise<unknown>
  /** @throws unless exactly this many messages are stored. */
  readonly verify: (count: number) => Promise<void>
}

/** Returns the messages per second of each run. The targets take turns, in an order that rotates. */
export async function measureThroughput(
  cluster: Cluster,
  { repeats, seconds }: { readonly repeats: number; readonly seconds: number },
  log: (text: string) => void,
): Promise<Record<TargetName, number[]>> {
  await cluster.createPartitioned('partitioned', PARTITIONS)
  await cluster.createUnpartitioned('unpartitioned')
  await waitUntil('each node leads one partition', async () => {
    return new Set(await cluster.leaders('partitioned')).size === PARTITIONS
  })
  await using partitioned = nsqdTarget(cluster, 'partitioned')
  await using unpartitioned = nsqdTarget(cluster, 'unpartitioned')
  await using stream = await jetStreamTarget(cluster)
  const runs = [partitioned, unpartitioned, stream].map((target, i) => {
    return { name: TARGETS[i]!, target, invoices: new Invoices(BODY_BYTES) }
  })
  const rates: Record<TargetName, number[]> = { partitioned: [], unpartitioned: [], jetstream: [] }
  for (const { target, invoices } of runs) await publishFor(WARM_UP_SECONDS, target, invoices)
  for (let repeat = 0; repeat < repeats; repeat++) {
    for (let turn = 0; turn < runs.length; turn++) {
      const { name, target, invoices } = runs[(repeat + turn) % runs.length]!
      const rate = await publishFor(seconds, target, invoices)
      await target.verify(invoices.count)
      rates[name].push(rate)
      log(`${name}: ${Math.round(rate)} msg/s`)
    }
  }
  return rates
}

async function publishFor(seconds: number, target: Target, invoices: Invoices): Promise<number> {
  const before = invoices.count
  const startMs = performance.now()
  const produce = async (producer: number): Promise<void> => {
    while (performance.now() - startMs < seconds * 1_000) {
      await target.publish(producer, invoices.next())
    }
  }
  await Promise.all(Array.from({ length: PRODUCERS }, (_, producer) => produce(producer)))
  return ((invoices.count - before) * 1_000) / (performance.now() - startMs)
}

/** One connection per producer. */
function nsqdTarget(cluster: Cluster, topic: string): Target {
  const { nodes } = cluster
  const producers = Array.from({ length: PRODUCERS }, (_, i) => {
    return new Producer({ nsqd: nodes[i % nodes.length]!.tcpAddress })
  })
  return {
    publish: (producer, { body }) => producers[producer]!.publish(topic, body),
    verify: (count) => cluster.verifyDepth(topic, count),
    [Symbol.asyncDispose]: async () => {
      await Promise.all(producers.map((producer) => producer.close()))
    },
  }
}

/** One stream with three replicas. Producers share one connection per server, as NATS clients do. */
async function jetStreamTarget(cluster: Cluster): Promise<Target> {
  const name = 'bench'
  const connections = await Promise.all(
    cluster.nats.urls.map((servers) => connect({ servers, noAsyncTraces: true })),
  )
  const options = { timeout: JETSTREAM_TIMEOUT_MS }
  const { streams } = await jetstreamManager(connections[0]!, options)
  await streams.add({ name, subjects: [name], num_replicas: cluster.nats.servers.length })
  const clients = connections.map((connection) => jetstream(connection, options))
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
