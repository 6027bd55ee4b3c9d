import type { Broker, Clock, Logger } from '@tsq/broker'

import type { ReplicaStreams } from '../replication/stream/replica-streams.ts'
import type { Catalog } from './catalog/catalog.ts'
import type { LocalTopics } from './catalog/local-topics.ts'
import type { Peers } from './peers/peers.ts'
import type { Requests } from './peers/requests.ts'
import type { Shards } from './shards/shards.ts'
import type { StreamOwner } from '../replication/term/owners.ts'

/** What cluster-wide operations need of the node. */
export interface OperationsContext {
  readonly broker: Pick<Broker, 'nodeId' | 'topicRules' | 'settingsOf'>
  readonly clock: Clock
  readonly random: () => number
  readonly logger: Logger
  readonly quorumTimeoutMs: number
  readonly signal: AbortSignal
  readonly catalog: Catalog
  readonly topics: LocalTopics
  readonly peers: Peers
  readonly requests: Requests
  readonly shards: Shards
  /** The streams that nodes of 0.9.0 have created, and their last owners. */
  readonly replicaStreams: ReplicaStreams
  readonly nodeOwners: () => Promise<StreamOwner[]>
  readonly shardStreams: ReplicaStreams
}
