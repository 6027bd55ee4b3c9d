import type { NatsSnapshot } from '@tsq/admin/stats'
import type { Clock } from '@tsq/broker'

import type { NatsAccess } from './nats/access.ts'
import type { ReplicaStreams } from './stream/replica-streams.ts'
import type { ClusterTransport, LocalDisks } from './transport.ts'

/** A connection to the servers that keep the streams. */
export interface Cluster {
  readonly replicaStreams: ReplicaStreams
  /** For the catalog and partitioned topics. */
  readonly transport?: ClusterTransport
  readonly maxRecordBytes: number
  /** Whether every server syncs before it acknowledges; undefined if that could not be checked. */
  readonly isSynced: boolean | undefined
  /** NATS's reason for the last failed request; empty if the last request succeeded. */
  readonly error: string
  /** Turns on `ReplicaStreams.reserveStorage` and `ReplicaStreams.fullBecause`, until `close`. */
  enableReserve?(clock: Clock, nodeId: number, disks?: LocalDisks, makeRoom?: () => void): void
  /** Gives the reserved storage back, for a shutdown. Never rejects. */
  releaseReserve?(): Promise<void>
  /** Checks the servers from `start` until `close`. */
  readonly health?: { readonly snapshot: NatsSnapshot; start(clock: Clock): void }
  readonly access?: NatsAccess
  close(): Promise<void>
}
