import type { Broker } from '@tsq/broker'

import type { StreamWorld } from '../../replication/stream/owned-stream.ts'
import type { OwnerStatement } from '../../replication/owners/owner.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { ShardDisk } from './shard-disk.ts'

/** What the shards on a node share. `replicaStreams` are the shards' streams. */
export interface ShardWorld extends StreamWorld {
  readonly broker: Broker
  readonly catalog: Catalog
  /** Provides `files`. */
  readonly disk: ShardDisk
  /** Where the local copies are kept. */
  readonly folder: string
  /** Builds the owner record that starts a term. */
  statement(): OwnerStatement
}
