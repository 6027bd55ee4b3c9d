import type { SecureContextOptions } from 'node:tls'

import type { Logger } from '@tsq/daemon'

import type { NsqdOptions } from '../options/options.ts'
import { DiskSpace } from '../stats/disk-space.ts'
import { NodeFiles } from '../system/node-files.ts'
import { VERSION_TEXT } from '../version.ts'
import { listOf } from './options.ts'
import type { Replication } from './replication.ts'

/** Where a node is reached, `host:port`. */
export interface NodeAddresses {
  readonly tcp: string
  readonly http: string
}

/**
 * Undefined without `--replicate-to`. Then nothing of replication is loaded either.
 *
 * @param addresses of this node. Its ports may be known only once it listens.
 */
export async function replicationFor(
  options: NsqdOptions,
  tls: SecureContextOptions,
  addresses: () => NodeAddresses,
  logger: Logger,
): Promise<Replication | undefined> {
  if (options.replicateTo === '') return undefined
  const [{ Replication: Started }, { connectHomes }] = await Promise.all([
    import('./replication.ts'),
    import('./nats/nats.ts'),
  ])
  const { dataPath, nodeId } = options
  const disk = new DiskSpace(dataPath)
  const identity = (): ReturnType<typeof identityOf> => identityOf(addresses())
  return new Started(options, {
    node: { nodeId, dataPath, identity },
    files: new NodeFiles(),
    logger,
    freeBytes: () => disk.free,
    connect: (signal) =>
      connectHomes({
        servers: listOf(options.replicateTo),
        credentials: options.replicateCredentials,
        tls,
        clusterName: options.clusterName,
        monitor: listOf(options.replicateMonitor),
        name: `nsqd ${addresses().tcp}`,
        logger,
        signal,
      }),
  })
}

function identityOf({ tcp, http }: NodeAddresses): {
  node: string
  tcp: string
  http: string
  version: string
} {
  return { node: tcp, tcp, http, version: VERSION_TEXT }
}
