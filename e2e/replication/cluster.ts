import { silentLogger } from '@tsq/daemon'
import { connectNats, type NatsLink } from '@tsq/cluster/nats'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { natsProgram } from './nats-program.ts'

export async function startCluster(
  adoptAfterS: number,
  ...more: string[]
): Promise<ReplicatedCluster> {
  const flags = [`--adopt-after=${adoptAfterS}s`, ...more]
  return ReplicatedCluster.start({ natsServer: await natsProgram(), flags })
}

/** Runs a scenario on its own cluster. An error includes the last log lines of every nsqd. */
export async function onCluster<T>(
  adoptAfterS: number,
  run: (cluster: ReplicatedCluster) => Promise<T>,
): Promise<T> {
  await using cluster = await startCluster(adoptAfterS)
  return await cluster.withLogs(() => run(cluster))
}

/** Gives direct access to the replica streams of all nodes, for reading them or injecting faults. */
export function connectToNats({ nats }: ReplicatedCluster): Promise<NatsLink> {
  return connectNats({
    servers: nats.urls,
    credentials: '',
    tls: {},
    monitor: nats.monitors,
    name: 'test',
    logger: silentLogger(),
  })
}
