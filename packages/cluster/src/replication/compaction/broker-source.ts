import { batchesBetween, encodeForReplica, type Steps, type TopicPart } from '@tsq/broker'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import type { ReplicationSource, SourceTopic } from '../stream/source.ts'

/** Presents a broker's replicated topics as a {@link ReplicationSource}. */
export class BrokerSource implements ReplicationSource {
  readonly #list: () => readonly TopicPart[]
  #byEpoch = new Map<number, TopicPart>()

  /** @param list returns the current topics. */
  constructor(list: () => readonly TopicPart[]) {
    this.#list = list
  }

  *topics(): Iterable<SourceTopic> {
    for (const topic of this.#list()) if (topic.isReplicated) yield new SourcePart(topic)
  }

  find(epoch: number): SourceTopic | undefined {
    let topic = this.#byEpoch.get(epoch)
    if (topic === undefined || topic.isExiting) {
      const replicated = this.#list().filter(({ isReplicated }) => isReplicated)
      this.#byEpoch = new Map(replicated.map((each) => [each.epoch, each]))
      topic = this.#byEpoch.get(epoch)
    }
    return topic && new SourcePart(topic)
  }
}

/** A class, because an object literal with getters is slow to create, and compaction makes one for each topic in each purge range. */
class SourcePart implements SourceTopic {
  readonly epoch: number
  readonly name: string
  readonly end: number
  readonly #part: TopicPart

  constructor(part: TopicPart) {
    this.epoch = part.epoch
    this.name = part.name
    this.end = part.log.committedSequence
    this.#part = part
  }

  get channels(): string[] {
    return [...this.#part.channels.keys()].filter((name) => !isEphemeralName(name))
  }

  get holes(): SourceTopic['holes'] {
    return this.#part.log.holes.ranges()
  }

  get unsyncedSinceMs(): number {
    return this.#part.log.unsyncedSinceMs((from, to) => this.hasPending(from, to))
  }

  get pendingFrom(): number {
    return this.#part.cleaner.pendingFrom
  }

  hasPending(from: number, to: number): boolean {
    return this.#part.hasPending(from, to)
  }

  count(from: number, to: number): number {
    return this.#part.log.countBetween(from, to)
  }

  state(): Buffer {
    return this.#part.saver.encodedState()
  }

  settings(): Buffer | undefined {
    const { settings } = this.#part
    return settings.hasOverrides ? settings.encode() : undefined
  }

  *checkpoint(name: string): Steps<readonly Uint8Array[] | undefined> {
    const channel = this.#part.channels.get(name as ChannelName)
    return channel && (yield* encodeForReplica(channel))
  }

  bytes(from: number, to: number): number {
    return this.#part.log.diskBytesBetween(from, to)
  }

  batches(from: number, to: number): ReturnType<SourceTopic['batches']> {
    return batchesBetween(this.#part.log, from, to)
  }
}
