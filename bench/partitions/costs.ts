// What a run costs in CPU time and NATS operations.

import { cpuMicrosBetween, readCpu } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

/** Per message. CPU time is in microseconds, and NaN without /proc. */
export interface Costs {
  /** Messages that clients sent to the NATS servers: records, requests and their responses. */
  readonly natsOperations: number
  readonly nsqdCpu: number
  readonly natsCpu: number
  readonly producerCpu: number
}

/** Returns a function that gives the costs since this call. */
export async function startMeter(
  cluster: ReplicatedCluster,
): Promise<(messages: number) => Promise<Costs>> {
  const operations = await natsOperations(cluster)
  const nsqd = cpuMeter(cluster.nodes)
  const nats = cpuMeter(cluster.nats.servers)
  const producer = cpuMeter([process])
  return async (messages) => ({
    nsqdCpu: nsqd() / messages,
    natsCpu: nats() / messages,
    producerCpu: producer() / messages,
    natsOperations: ((await natsOperations(cluster)) - operations) / messages,
  })
}

function cpuMeter(processes: readonly { readonly pid: number }[]): () => number {
  const before = processes.map(({ pid }) => readCpu(pid))
  return () =>
    processes.reduce(
      (sum, { pid }, i) => sum + (cpuMicrosBetween(before[i], readCpu(pid)) ?? NaN),
      0,
    )
}

async function natsOperations({ nats }: ReplicatedCluster): Promise<number> {
  const views = (await Promise.all(nats.servers.map((server) => server.get('/connz')))) as {
    readonly connections: readonly { readonly in_msgs: number }[]
  }[]
  return views.flatMap(({ connections }) => connections).reduce((sum, one) => sum + one.in_msgs, 0)
}
