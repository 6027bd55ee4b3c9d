import type { Broker, OtherLogs, TopicPart } from '@tsq/broker'

import type { StreamContext } from '../../replication/term/stream-term.ts'
import type { OwnerRecord } from '../../replication/record/owner-record.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { TopicEntry } from '../catalog/entry.ts'
import type { OpeningQueue } from './opening/opening-queue.ts'
import type { ShardDisk } from './shard-disk.ts'
import type { StreamInstance } from './stream-instances.ts'

/** What the shards on a node share. `replicaStreams` are the shards' streams. */
export interface ShardContext extends StreamContext {
  readonly broker: Broker
  readonly catalog: Catalog
  /** Provides `files`. */
  readonly disk: ShardDisk
  readonly openings: OpeningQueue
  instanceOf(shard: number): StreamInstance | undefined
  /** Where the local copies are kept. */
  readonly folder: string
  /** Whether this node follows shards that others lead. */
  readonly isStandby: boolean
  /** Builds the owner record that starts a term. */
  ownerRecord(): OwnerRecord
  /** Called with the logs that are served from now on, in a shard that has several topics to open. */
  onOpened(shard: number, parts: readonly TopicPart[]): void
  /** The logs with which a topic's partition in this shard shares its ordering keys. */
  otherLogsOf(entry: TopicEntry, shard: number): OtherLogs | undefined
  /** Called for the frozen copy of a node's log, while the catalog has no outcome for it. */
  onUndecided(part: TopicPart): void
}
