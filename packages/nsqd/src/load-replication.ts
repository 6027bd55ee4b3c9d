import type { SecureContextOptions } from 'node:tls'

import { explainMissingLibrary, listOf, natsOptionsOf, type Replication } from '@tsq/cluster'
import type { Logger } from '@tsq/daemon'

import type { NsqdOptions } from './options/options.ts'
import { DiskSpace } from './stats/disk-space.ts'
import { ReplicaFiles } from './system/replica-files.ts'
import { VERSION_TEXT } from './version.ts'

const RESERVED_SHARE = 0.1
const MAX_RESERVED_BYTES = 1024 ** 3

/** A node's addresses, as `host:port`. */
export interface NodeAddresses {
  readonly tcp: string
  readonly http: string
}

/**
 * Returns undefined without `--replicate-to`, and then loads no replication code.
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
  const [
    { askOverHttp, Diagnoser, Replication: Started, TlsNetwork },
    { connectNats, SyncRecord },
  ] = await Promise.all([
    import('@tsq/cluster/node'),
    import('@tsq/cluster/nats').catch(explainMissingLibrary),
  ])
  const { dataPath, nodeId } = options
  const disk = new DiskSpace(dataPath)
  const files = new ReplicaFiles(dataPath)
  const identity = (): ReturnType<typeof identityOf> => identityOf(addresses())
  const monitor = listOf(options.replicateMonitor)
  const syncRecord = options.replicateAssumeSynced
    ? undefined
    : new SyncRecord(files, dataPath, [...listOf(options.replicateTo), ...monitor], logger)
  return new Started(options, {
    node: { nodeId, dataPath, identity },
    files,
    disks: files,
    logger,
    network: options.directForwarding ? new TlsNetwork() : undefined,
    askNode: askOverHttp(),
    diagnoser: new Diagnoser(dataPath),
    freeBytes: () => {
      const bytes = roomForRestores(disk)
      return bytes === undefined ? undefined : bytes - files.natsReserveBytes / 2
    },
    connect: (signal, onFailure) =>
      connectNats({
        ...natsOptionsOf(options),
        tls,
        monitor,
        syncRecord,
        name: `nsqd ${addresses().tcp}`,
        logger,
        signal,
        onFailure,
      }),
  })
}

/** The free space, less a reserve for the node's own topics. Undefined if the system does not report it. */
export function roomForRestores({
  free,
  size,
}: Pick<DiskSpace, 'free' | 'size'>): number | undefined {
  if (free === undefined || size === undefined) return undefined
  return free - Math.min(size * RESERVED_SHARE, MAX_RESERVED_BYTES)
}

function identityOf({ tcp, http }: NodeAddresses): {
  node: string
  tcp: string
  http: string
  version: string
} {
  return { node: tcp, tcp, http, version: VERSION_TEXT }
}
