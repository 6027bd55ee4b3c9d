// The guard's workloads on a cluster: an ordered, deduplicated topic with three partitions.

import { execFile } from 'node:child_process'
import path from 'node:path'
import { promisify } from 'node:util'

import { Consumer, Producer } from '@tsq/client'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { drainBacklog, fill } from '../partitions/backlog.ts'
import { startMeter } from '../partitions/costs.ts'
import { Invoices } from '../partitions/invoices.ts'
import type { GuardedWorkload, Runs } from './workload.ts'

const TOPIC = 'invoices'
const CHANNEL = 'billing'
const SETTINGS = { partitions: 3, order_by: 'json:/customer', dedupe_by: 'json:/id' }
const PRODUCERS = 64
const BODY_BYTES = 200
const WARM_UP_MESSAGES = 15_000
const MESSAGES = 4_000
const BACKLOG = 60_000

async function buildNatsServer(): Promise<string> {
  const build = path.resolve(import.meta.dirname, '../../../interop/dist/build.js')
  const { stdout } = await promisify(execFile)(process.execPath, [build, 'nats-server'])
  return stdout.trim()
}

/** Yields the CPU time per message of the nsqds and the NATS servers together. */
async function* runsOn(cluster: ReplicatedCluster): Runs {
  const { addresses } = cluster
  const invoices = new Invoices(BODY_BYTES)
  const received = new Set<string>()
  let deliveries = 0
  const consumer = new Consumer({
    topic: TOPIC,
    channel: CHANNEL,
    nsqd: addresses,
    maxInFlight: 900,
  })
  const producers = Array.from({ length: PRODUCERS }, (_, i) => {
    return new Producer({ nsqd: addresses[i % addresses.length]! })
  })
  const passUpTo = async (count: number): Promise<void> => {
    const produce = async (producer: Producer): Promise<void> => {
      while (invoices.count < count) await producer.publish(TOPIC, invoices.next().body)
    }
    await Promise.all(producers.map(produce))
    await cluster.until(`${count} messages are received`, () => received.size === count)
    if (deliveries > count) throw new Error(`${deliveries - count} messages were delivered again`)
  }
  try {
    consumer.run((message) => {
      deliveries += 1
      received.add(message.json<{ id: string }>().id)
    })
    await passUpTo(WARM_UP_MESSAGES)
    for (;;) {
      const costsOf = await startMeter(cluster)
      await passUpTo(invoices.count + MESSAGES)
      const { nsqdCpu, natsCpu } = await costsOf(MESSAGES)
      if (Number.isNaN(nsqdCpu + natsCpu)) throw new Error('cannot read CPU time from /proc')
      yield nsqdCpu + natsCpu
    }
  } finally {
    await Promise.all([consumer, ...producers].map((client) => client.close()))
  }
}

/** Yields the nsqds' CPU time per message while a consumer on one node drains a backlog. */
async function* drainsOn(cluster: ReplicatedCluster): Runs {
  const invoices = new Invoices(BODY_BYTES)
  const drain = async (): Promise<number> => {
    await fill(cluster, TOPIC, invoices, BACKLOG)
    const nsqd = cluster.addresses.slice(0, 1)
    const options = { topic: TOPIC, channel: CHANNEL, nsqd, maxInFlight: 600 }
    return (await drainBacklog(cluster, options, BACKLOG)).nsqdCpu
  }
  await drain()
  for (;;) yield await drain()
}

/** @param nsqd the script that starts nsqd. */
export async function startCluster(
  nsqd: string,
  dataFolder: string,
  hasLookupd = false,
): Promise<ReplicatedCluster> {
  return ReplicatedCluster.start({
    natsServer: await buildNatsServer(),
    command: [process.execPath, nsqd],
    hasLookupd,
    dataFolder,
  })
}

/** Waits until the topic's leaders are spread. A queue has one partition, but several in a baseline of 0.9.0. */
export function untilSpread(cluster: ReplicatedCluster, topic: string): Promise<void> {
  return cluster.until(`the leaders of ${topic} are spread`, async () => {
    const leaders = await cluster.leaders(topic)
    return new Set(leaders).size === Math.min(leaders.length, cluster.nodes.length)
  })
}

function onCluster(name: string, runs: (cluster: ReplicatedCluster) => Runs): GuardedWorkload {
  return {
    name,
    needs: 'partitions',
    async *runs(nsqd: string, dataFolder: string): Runs {
      await using cluster = await startCluster(nsqd, dataFolder)
      await cluster.createPartitioned(TOPIC, SETTINGS, [CHANNEL])
      await untilSpread(cluster, TOPIC)
      yield* runs(cluster)
    },
  }
}

export const PARTITIONED = onCluster('partitioned', runsOn)
export const ONE_ADDRESS = onCluster('one-address', drainsOn)
