import type { ChannelName, TopicName } from '@tsq/protocol'

import type { IntakeHost } from '../publishing/host.ts'
import type { Alarms } from '../time/alarms.ts'
import type { ChannelLimits } from '../channel/host.ts'
import type { Checkpointer } from '../part/checkpointer.ts'
import type { Compactor } from '../compaction/compactor.ts'
import type { Replicator } from '../log/replicator.ts'
import type { DeadLetterTopic } from '../channel/dead/dead-letters.ts'
import type { TopicRules } from '../settings/rules.ts'
import type { Leadership } from '../storage/leadership.ts'
import type { Logger } from '../base/logger.ts'
import type { KeptLog } from '../kept/kept-log.ts'
import type { KeptLogs } from '../kept/reused-ids.ts'
import type { Intake } from '../publishing/intake.ts'
import type { TopicLog } from '../log/topic-log.ts'

/** The topic part that stores a channel's finished records. */
export interface RecordTopic {
  readonly log: TopicLog
  readonly intake: Intake
  readonly kept: KeptLog | undefined
  commit(): void
}

export interface RecordSource {
  readonly name: TopicName
  readonly parts: readonly { readonly intake: Intake }[]
  readonly channels: ReadonlyMap<
    ChannelName,
    { readonly settings: { readonly keepResults: boolean } }
  >
}

/**
 * What the topic parts in one data path share: the broker's own, those restored from a node's
 * stream, or those of a shard.
 */
export interface PartHost extends IntakeHost, KeptLogs {
  readonly alarms: Alarms
  readonly checkpointer: Checkpointer
  readonly compactor: Compactor
  /** Tells nsqd that a log of this topic has `schedules` to run. */
  schedulesOpened(name: TopicName): void
  readonly channelLimits: ChannelLimits
  /** Topic settings from the configuration file. */
  readonly topicRules: TopicRules
  readonly nodeId: number
  /** Opens the replicas of the parts; undefined if no topic is replicated. */
  readonly replicator: Replicator | undefined
  /** Whether a topic belongs to the cluster, even if its log here has no replica. */
  replicates(name: TopicName): boolean
  /** This node's term as the shard's leader. Only the host of a shard has one. */
  readonly leadership?: Leadership
  /** Whether the host is shutting down. Disconnects then do not count as failed deliveries. */
  readonly isStopping: boolean
  /** Whether a log must not deliver until `DeliveryGate.endOpening`, because it has yet to be recovered. */
  isUnopened?(name: string): boolean
  /** Whether clients cannot connect yet. */
  readonly isUnreachable?: boolean
  /**
   * Returns the topic for dead letters, and creates it if there is none.
   *
   * @param idPrefix the id prefix of the log that the messages come from.
   * @throws {PublishFailure}
   */
  deadTopic(name: TopicName, idPrefix: number): DeadLetterTopic
  /** Like {@link deadTopic}, for finished records. Undefined while the host is opening its logs. */
  recordTopic(name: TopicName, idPrefix: number, hasResults: boolean): RecordTopic | undefined
  /** The topic whose finished records go to the topic of this name. */
  sourceOfRecords(name: TopicName): RecordSource | undefined
  readonly logger: Logger
}
