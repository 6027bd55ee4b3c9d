import type { TopicName } from '@tsq/protocol'

import type { Alarms } from '../time/alarms.ts'
import type { ChannelLimits } from '../channel/host.ts'
import type { Checkpointer } from '../part/checkpointer.ts'
import type { Clock } from '../time/clock.ts'
import type { Compactor } from '../compaction/compactor.ts'
import type { DiskReserve } from '../compaction/disk-reserve.ts'
import type { Replicator } from '../log/replicator.ts'
import type { DeadLetterTopic } from '../channel/dead/dead-letters.ts'
import type { LogContext } from '../log/context.ts'
import type { MemoryLimits } from '../publishing/memory-limits.ts'
import type { TopicRules } from '../settings/rules.ts'
import type { Turn } from '../time/turn.ts'
import type { Leadership } from '../storage/leadership.ts'
import type { Logger } from '../base/logger.ts'
import type { PublishFailure } from '../log/outcomes.ts'
import type { PartKind } from '../storage/part-kind.ts'

/**
 * What the topic parts in one data path share: the broker's own, those adopted from one node, or
 * those of a shard.
 */
export interface PartHost {
  readonly kind: PartKind
  readonly clock: Clock
  /** Returns numbers from 0 up to 1, exclusive. */
  readonly random: () => number
  readonly alarms: Alarms
  readonly turn: Turn
  readonly checkpointer: Checkpointer
  readonly compactor: Compactor
  readonly logContext: LogContext
  readonly channelLimits: ChannelLimits
  readonly memoryLimits: MemoryLimits
  /** Topic settings from the configuration file. */
  readonly topicRules: TopicRules
  readonly nodeId: number
  /** Opens the replicas of the parts; undefined if no topic is replicated. */
  readonly replicator: Replicator | undefined
  /** This node's term as the shard's leader. Only the host of a shard has one. */
  readonly leadership?: Leadership
  /**
   * The disk reserve, which only the broker has. A shard instead refuses all publishes while the
   * disk is full, and keeps dead letters in memory.
   */
  readonly reserve?: DiskReserve
  /** Why all publishes are refused; undefined while they are not. */
  readonly refusal: PublishFailure | undefined
  /**
   * Why nsqd's internal publishes are refused; undefined while they are not. Unlike clients'
   * publishes, they are accepted while the node drains.
   */
  readonly ownRefusal: PublishFailure | undefined
  /** Whether the host is shutting down. Disconnects then do not count as failed deliveries. */
  readonly isStopping: boolean
  /** Whether clients cannot connect yet. */
  readonly isUnreachable?: boolean
  /**
   * Returns the topic for dead letters, and creates it if there is none.
   *
   * @param idPrefix the id prefix of the log that the messages come from.
   * @throws {PublishFailure}
   */
  deadTopic(name: TopicName, idPrefix: number): DeadLetterTopic
  /** Reports an error from one publisher's callback, so that the others still run. */
  onDefect(error: unknown): void
  /** Deletes a topic. Called when an ephemeral one loses its last channel. */
  delete(name: TopicName): void
  readonly logger: Logger
}
