import type { ChannelName, TopicName } from '@tsq/protocol'

import type { OnDefect } from '../base/assert.ts'
import type { Steps } from '../base/steps.ts'
import type { Children } from '../log/parents.ts'
import type { Alarms } from '../time/alarms.ts'
import type { Clock } from '../time/clock.ts'
import type { Turn } from '../time/turn.ts'
import type { DeadLetterHost, DeadLetterTopic, Pin } from './dead/dead-letters.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Moves } from '../storage/moves.ts'
import type { PartTraits } from '../storage/part-kind.ts'
import type { Logger } from '../base/logger.ts'
import type { PermitSource } from './rate/cluster-rate.ts'
import type { IndexMemory } from './order/index-memory.ts'
import type { OtherLogs } from './order/across/other-logs.ts'
import type { RecordLog } from './finished/recorder.ts'
import type { UnmatchedCounter } from './filter/unmatched-counter.ts'
import type { ChannelValues } from '../settings/table.ts'

/** What a `Channel` needs of its topic. */
export interface ChannelTopic {
  readonly name: TopicName
  readonly own: { readonly maxDelayMs: number }
  deleteChannel(name: ChannelName): boolean
}

/** Whether a part of a topic is being served. `DeliveryGate` has the reasons. */
export interface Gate<C> {
  /** Whether responses to leases would reach a checkpoint that the log's next owner reads. */
  readonly servesLeases: boolean
  /** Whether the channel may read the log's messages, to index them or, unless paused, deliver them. */
  isOpen(log: C): boolean
}

/** The retries of a parent's children that one channel has pending. */
export interface ChildRetries {
  readonly pending: readonly number[]
  /** The number of the parent's children. */
  readonly total: number
}

/** How the children of a parent have ended. It is `unknown` while their records cannot be read yet. */
export type ChildrenVerdict = 'succeeded' | 'unknown' | { readonly error: string }

/** What a `ChannelLog`, here `C`, needs of its topic part. */
export interface ChannelHost<C> {
  readonly name: TopicName
  readonly log: TopicLog
  readonly moves: Moves
  readonly pins: Set<Pin>
  readonly intake: {
    /** Undefined without `track_ids`. */
    readonly tracked: object | undefined
    idOf(sequence: number): string
    childRetriesOf(parent: number, channel: ChannelName): ChildRetries | undefined
  }
  /** Set for a log of dead letters or records. */
  readonly kept:
    | {
        settingsOf(name: ChannelName, given: ChannelValues): ChannelValues
        isOutdated(sequence: number): boolean
        readonly needed: { firstIn(from: number, to: number): number }
      }
    | undefined
  /**
   * The possible prefixes of its message ids, starting with the prefix of new messages. Fixed once
   * it has a channel.
   */
  readonly idPrefixes: readonly number[]
  /** Messages below this sequence number may be delivered. It stands still during a topic's pause. */
  readonly releasedSequence: number
  /**
   * Whether it may take long until {@link releasedSequence} moves: the topic is paused or its
   * fanout is suspended.
   */
  readonly isWithholding: boolean
  /** Whether subscribers are being disconnected by a shutdown. */
  readonly isStopping: boolean
  /** Whether an acknowledged publish survives a crash. A confirmed response must then do so too. */
  readonly acksDurably: boolean
  /** Undefined unless the topic has a retired partition. */
  readonly otherLogs: OtherLogs | undefined
  readonly traits: PartTraits
  readonly gate: Gate<C>
  readonly unmatched: UnmatchedCounter
  /** The channel has changed since its last checkpoint. */
  channelUnsaved(channel: C): void
  /** A channel's `FilterHistory` must be saved. */
  filterHistoryChanged(): void
  /** The channel waits for its next checkpoint. */
  channelAwaitsSave(channel: C): void
  /** Saves the channel at once. Calls back when that is as durable as a publish, or cannot become so. */
  saveResponses(channel: C, done: (isSaved: boolean) => void): void
  /** Writes the channel's checkpoint before returning. */
  saveNow(channel: C): void
  /** The channel's dead-letter topic. @throws {PublishFailure} */
  deadTopic(channel: C): DeadLetterTopic
  readonly reusedIds: DeadLetterHost<C>['reusedIds']
  /** Where the channel's records go; undefined while that is being opened. @throws {PublishFailure} */
  recordLog(channel: C): RecordLog | undefined
  /** Cancels a message whose run was told to stop and has ended, if the message is still pending. */
  cancelStopped(channel: C, sequence: number): void
  /** Reads how some children have ended in a channel. None may be pending. @throws if a read fails. */
  judgeChildren(channel: C, children: Children): Steps<ChildrenVerdict>
  readonly logger: Logger
}

/** What all channels of a broker share. */
export interface ChannelContext {
  readonly clock: Clock
  readonly random: () => number
  readonly alarms: Alarms
  readonly turn: Turn
  readonly onDefect: OnDefect
  readonly limits: ChannelLimits
}

export interface ChannelLimits {
  readonly maxMsgTimeoutMs: number | undefined
  readonly maxReqTimeoutMs?: number | undefined
  /** 0 for no limit. */
  readonly maxChannelConsumers: number
  /** How many messages an ephemeral channel keeps waiting before it drops the oldest. */
  readonly memQueueSize: number
  /** The maximum number of waiting messages in the key index of one log. */
  readonly maxHeld: number
  readonly indexMemory: IndexMemory
  /** The window of the end-to-end latency statistics; absent if they are disabled. */
  readonly latencyWindowMs?: number | undefined
  /** Whether all holders of leases run in this process, and so end with it. */
  readonly hasLocalHolders?: boolean | undefined
  /** Whether nearby consumers go first while no messages are waiting. */
  readonly prefersNear?: boolean
  /** For `rate_scope=cluster`. The cluster layer sets it. */
  permits?: PermitSource | undefined
}
