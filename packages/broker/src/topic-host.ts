import type { TopicName } from '@tsq/protocol'

import type { Alarms } from './alarms.ts'
import type { Channel } from './channel/channel.ts'
import type { ChannelLimits } from './channel/host.ts'
import type { Clock } from './clock.ts'
import type { Compactor } from './compaction/compactor.ts'
import type { Copies } from './copies.ts'
import type { LogContext } from './log/context.ts'
import type { TopicRules } from './settings/rules.ts'
import type { Topic } from './topic.ts'
import type { Turn } from './turn.ts'

/** What topics share, and whom they tell of changes. */
export interface TopicHost {
  readonly clock: Clock
  /** Returns numbers from 0 up to 1, exclusive. */
  readonly random: () => number
  readonly alarms: Alarms
  readonly turn: Turn
  readonly compactor: Compactor
  readonly logContext: LogContext
  readonly channelLimits: ChannelLimits
  /** What the configuration file says of topics. */
  readonly topicRules: TopicRules
  readonly nodeId: number
  /** Undefined if no topic is copied. */
  readonly copies: Copies | undefined
  /** Why all publishes are refused; undefined while they are not. */
  readonly refusal: string | undefined
  /** The same for what nsqd publishes itself, which is taken while it drains. */
  readonly ownRefusal: string | undefined
  /** Whether its topics take no publishes, keep no history, and go by the settings of others. */
  readonly isAdopting: boolean
  /** Whether all is about to close. Subscribers that leave now have not failed. */
  readonly isStopping: boolean
  /** Returns the topic for dead letters, and creates it if there is none. @throws {PublishFailure} */
  deadTopic(name: TopicName): Topic
  /** Takes what one publisher threw, so that the others are still told. */
  onDefect(error: unknown): void
  channelCreated(topic: Topic, channel: Channel): void
  channelDeleted(topic: Topic, channel: Channel): void
  channelUnsaved(topic: Topic, channel: Channel): void
  channelAwaitsSave(topic: Topic, channel: Channel): void
  /** The last channel of an ephemeral topic has been deleted. */
  topicAbandoned(topic: Topic): void
  note(level: 'info' | 'warn' | 'error', text: string): void
}
