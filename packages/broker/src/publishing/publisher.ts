import type { ChannelName, TopicName } from '@tsq/protocol'

import type { Position } from '../history/positions.ts'
import type { Intake } from './intake.ts'

/** Where a connection's publishes go: a topic's own log, or the leaders of its partitions. */
export interface Publisher {
  readonly name: TopicName
  /** Whether it must be replaced before the next publish. */
  readonly isStale: boolean
  /** The next message's number. Its values before and after a publish delimit the messages published. */
  readonly endSequence: number
  readonly intake: Pick<
    Intake,
    | 'publish'
    | 'publishWithHeaders'
    | 'publishMany'
    | 'publishFor'
    | 'replace'
    | 'outcomeOf'
    | 'awaitAck'
  >
  /** Equal on all nodes that would have stored each of its messages in the same partition. Absent unless that is so. */
  readonly partitionTag?: number | undefined
  /** Where the message with this number is stored, once it is acknowledged. Undefined for a duplicate. */
  receiptOf(sequence: number): Receipt | undefined
}

export interface Receipt {
  /** 16 hex digits. */
  readonly id: string
  readonly sequence: number
}

/** The cluster's side of a partitioned topic. */
export interface TopicRouter {
  /** Whether it refuses publishes because an operator resizes or restores the topic. */
  readonly isPaused?: boolean
  /** For one connection or HTTP request. Its messages keep their order, and none is forwarded after one has failed. */
  openPublisher(): Publisher
  /**
   * Creates a durable channel in every partition.
   *
   * @param from where it begins if it is new.
   * @returns undefined if they all have it already, or it is ephemeral. Otherwise a promise, which may reject with a `PublishFailure`.
   */
  ensureChannel(name: ChannelName, from: Position | undefined): Promise<void> | undefined
  /** A consumer has subscribed. @param from where the channel begins, if that has created it. */
  subscribed(name: ChannelName, from: Position | undefined): void
}
