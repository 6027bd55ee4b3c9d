import { type ChannelName, HEADERS_LENGTH_BYTES } from '@tsq/protocol'

import { sequenceOf } from '../history/positions.ts'
import { Partitioner } from '../publishing/partitioner.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'
import type { Message } from '../channel/dead/format.ts'

/** Chooses where the messages of one return of dead letters are published. */
export class ReturnTargets {
  readonly #topic: Topic
  readonly #publisher: Publisher
  readonly #partitioner: Partitioner
  readonly #byPartition = new Map<number, Publisher>()

  constructor(topic: Topic) {
    const { partitions, dedupeBy } = topic.settings.forTopic()
    this.#topic = topic
    this.#publisher = topic.openPublisher()
    const { orderBy } = topic.settings.forChannel()
    const joinsNumbers = topic.router?.joinsNumbers === true
    this.#partitioner = new Partitioner(partitions, orderBy, dedupeBy, joinsNumbers)
  }

  /**
   * The log on this node that a message goes back to. Undefined if it must be routed, because its dead letter predates the
   * topic's partitions.
   */
  partFor(dead: TopicPart, messageId = ''): TopicPart | undefined {
    const { own, parts } = this.#topic
    const part = dead.leadership && parts.find(({ leadership }) => leadership === dead.leadership)
    if (part !== undefined && sequenceOf(part, messageId) !== undefined) return part
    return this.#publisher.intake === own.intake ? own : undefined
  }

  /**
   * After one refusal a publisher reports all later messages as failed, even those that other partitions have stored. They would
   * be returned twice, so no publisher serves two partitions.
   */
  publisherFor({ bytes, hasHeaders }: Message): Publisher {
    const headers = hasHeaders ? HEADERS_LENGTH_BYTES : 0
    const body = hasHeaders ? headers + bytes.readUInt16BE(0) : 0
    const partition = this.#partitioner.partitionOf(bytes, headers, body, bytes.length)
    const publisher = this.#byPartition.get(partition) ?? this.#topic.openPublisher()
    if (partition !== -1) this.#byPartition.set(partition, publisher)
    return publisher
  }
}

/** With `track_ids`: whether another message with a dead letter's publish id may still run in the channel. */
export function isIdTaken(
  topic: Topic,
  channel: ChannelName,
  { bytes, hasHeaders }: Message,
): boolean {
  const headers = hasHeaders ? HEADERS_LENGTH_BYTES : 0
  const body = hasHeaders ? headers + bytes.readUInt16BE(0) : 0
  return topic.parts.some(
    ({ intake }) => intake.tracked?.pending.isTakenIn(channel, bytes, headers, body) === true,
  )
}

/**
 * With `track_ids`, lets a lookup by publish id follow a dead job to its retry, also once that has ended.
 *
 * @param deadId the id that the message had when it died.
 * @param retry the returned message, which must be stored.
 */
export function noteRetry(
  part: TopicPart,
  channel: ChannelName,
  deadId: string,
  retry: number,
): void {
  const dead = part.intake.tracked && sequenceOf(part, deadId)
  if (dead !== undefined && dead < retry) part.channels.get(channel)?.admin.noteRetry(dead, retry)
}
