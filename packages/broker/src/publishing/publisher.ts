import type { ChannelName, TopicName } from '@tsq/protocol'

import type { NamedMessage, Position } from '../history/positions.ts'
import type { Intake } from './intake.ts'

/** Where a connection's publishes go: a topic's own log, or the leaders of its partitions. */
export interface Publisher {
  readonly name: TopicName
  /** Whether the connection must open a new publisher before its next publish. */
  readonly isStale: boolean
  /** Whether the publisher is stale only because its topic has moved into partitions. */
  readonly isMoved?: boolean
  /**
   * The next message's sequence number. Its values before and after a publish delimit the messages
   * published.
   */
  readonly endSequence: number
  readonly intake: Pick<
    Intake,
    | 'publish'
    | 'publishWithHeaders'
    | 'publishMany'
    | 'publishNumbered'
    | 'publishFor'
    | 'replace'
    | 'outcomeOf'
    | 'awaitAck'
    | 'wasTaken'
  > &
    Partial<Pick<Intake, 'tracked' | 'fullFilters' | 'refuseIf' | 'sequenceFrom'>>
  /**
   * Identifies how this publisher's messages were assigned to partitions. Nodes that report the
   * same tag would have stored each of them in the same partition. Absent if that is not certain.
   */
  readonly partitionTag?: number | undefined
  /** Whether {@link isTaken} has ever been true. */
  readonly hasTakenIds?: boolean
  /**
   * Whether a leader has refused an acknowledged message, because its id belongs to other content.
   * Only a publisher that forwards its messages has this. `TakenIds` works with both kinds.
   */
  isTaken?(sequence: number): boolean
  /** Where an acknowledged message is stored. Undefined if the message was a duplicate. */
  receiptOf(sequence: number): Receipt | undefined
}

/**
 * The sequence number of the message that the last publish stored, for {@link Publisher.receiptOf}.
 * A retry with a `##once` token gets the number of its first attempt, so that a publisher whose
 * response was lost does not mistake its own message for another publisher's. Undefined for any
 * other duplicate.
 *
 * @param next the publisher's `endSequence` before the publish.
 */
export function storedSequenceOf(
  { endSequence, intake }: Pick<Publisher, 'endSequence' | 'intake'>,
  next: number,
): number | undefined {
  if (endSequence > next) return intake.sequenceFrom?.(next) ?? next
  return intake.tracked?.firstAttempt || undefined
}

export interface Receipt {
  /** The message id, as 16 hex digits. */
  readonly id: string
  readonly sequence: number
}

/** The cluster's side of a partitioned topic. */
export interface TopicRouter {
  /** Whether the string `"7"` selects the partition of the number `7`. */
  readonly joinsNumbers: boolean
  /**
   * Opens a publisher for one connection or HTTP request. The publisher keeps its messages in
   * order, so it forwards no more messages after one has failed.
   */
  openPublisher(): Publisher
  /**
   * Finds the message at which a new channel begins, on any node.
   *
   * @returns a promise while other nodes are being asked. The caller must repeat the call once the
   * promise resolves. The promise may reject with a `PublishFailure`.
   */
  locate(message: NamedMessage): Position | Promise<void>
  /**
   * Creates a durable channel in every partition.
   *
   * @param from where the channel begins if it is new.
   * @param isOfTool whether one of tsq's tools asks for it.
   * @returns undefined if every partition has the channel already, or the channel is ephemeral.
   * Otherwise a promise, which may reject with a `PublishFailure`.
   */
  ensureChannel(
    name: ChannelName,
    from: Position | undefined,
    isOfTool?: boolean,
  ): Promise<void> | undefined
}
