import type { TopicName } from '@tsq/protocol'

import type { DeadLetterTopic } from '../dead/dead-letters.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Leadership } from '../topic/leadership.ts'

/** What a channel of type `C` needs of its topic part. */
export interface ChannelHost<C> {
  readonly name: TopicName
  readonly log: TopicLog
  /** The possible prefixes of its messages' ids, that of new ones first. */
  readonly idPrefixes: readonly number[]
  /** Messages below may be delivered; fixed while the topic is paused. */
  readonly releasedSequence: number
  /** Whether its subscribers are disconnected because the broker stops. */
  readonly isStopping: boolean
  /** Undefined unless the log is in a shard. */
  readonly leadership: Leadership | undefined
  /** False without a lease, and during a handover. */
  mayDeliver(channel: C): boolean
  /** The channel has messages to deliver, or a subscriber that can take some. */
  channelChanged(channel: C): void
  /** The channel has changed since its last checkpoint. */
  channelUnsaved(channel: C): void
  /** The channel waits for its next checkpoint. */
  channelAwaitsSave(channel: C): void
  /** The last subscriber of an ephemeral channel left. */
  channelAbandoned(channel: C): void
  /** Where the dead letters of a channel go. @throws {PublishFailure} */
  deadTopic(channel: C): DeadLetterTopic
  note(level: 'warn' | 'error', text: string): void
}

export interface ChannelLimits {
  readonly maxMsgTimeoutMs: number
  /** 0 for no limit. */
  readonly maxChannelConsumers: number
  /** How many messages an ephemeral channel keeps waiting before it drops the oldest. */
  readonly memQueueSize: number
  /** How many messages an ordered channel holds back at most because of their keys. */
  readonly mostHeld: number
  /** How far back end-to-end latencies reach; absent if they are not wanted. */
  readonly latencyWindowMs?: number | undefined
  /** Whether nearby consumers go first while no messages are waiting. */
  readonly prefersNear?: boolean
}
