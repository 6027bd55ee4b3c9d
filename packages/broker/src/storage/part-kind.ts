/**
 * Where a topic part comes from:
 *
 * - `own`: the node's own log, in its data path.
 * - `restored`: a log from the stream of a node that is gone. It joins no topic, and is open only to
 *   be moved into a shard.
 * - `partition`: a log in a shard that this node leads.
 */
export type PartKind = 'own' | 'restored' | 'partition'

/** How the kinds of topic part differ. */
export interface PartTraits {
  /** Whether the topic's settings for publishing and retention apply. */
  readonly appliesTopicSettings: boolean
  /** Whether `topic.json` repeats the retention settings, in case `settings.json` is lost. */
  readonly recordsRetention: boolean
  /** Whether `topic.json` stores how much of its `rate` quota each channel has used. */
  readonly recordsQuotas: boolean
  /** Whether `max_depth` may drop the part's messages. */
  readonly dropsAtMaxDepth: boolean
  /** Whether the part's message ids keep their first prefix on every node. */
  readonly keepsIdPrefix: boolean
  /**
   * Whether the part's host rebuilds the deduplication window in time slices, because a leader must
   * keep sending heartbeats.
   */
  readonly restoresIdsInSlices: boolean
  /**
   * Whether only replicated messages are released. Otherwise a deposed leader could deliver a
   * message that the producer's retry then stores again under another id.
   */
  readonly releasesAfterReplication: boolean
  /**
   * Whether the part's history is replicated too, because the next leader serves it and reads the
   * ids to deduplicate from it.
   */
  readonly replicatesHistory: boolean
  /** Whether data that a full disk refuses is kept in memory instead. */
  readonly spillsToMemory: boolean
}

export const PART_TRAITS: Readonly<Record<PartKind, PartTraits>> = {
  own: {
    appliesTopicSettings: true,
    recordsRetention: true,
    recordsQuotas: true,
    dropsAtMaxDepth: true,
    keepsIdPrefix: false,
    restoresIdsInSlices: false,
    releasesAfterReplication: false,
    replicatesHistory: false,
    spillsToMemory: false,
  },
  restored: {
    appliesTopicSettings: false,
    recordsRetention: false,
    recordsQuotas: false,
    dropsAtMaxDepth: false,
    keepsIdPrefix: false,
    restoresIdsInSlices: false,
    releasesAfterReplication: false,
    replicatesHistory: false,
    spillsToMemory: false,
  },
  partition: {
    appliesTopicSettings: true,
    recordsRetention: false,
    recordsQuotas: true,
    dropsAtMaxDepth: true,
    keepsIdPrefix: true,
    restoresIdsInSlices: true,
    releasesAfterReplication: true,
    replicatesHistory: true,
    spillsToMemory: true,
  },
}
