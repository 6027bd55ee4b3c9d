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
    for (const topic of this.#list()) if (topic.isReplicated) yield sourceTopic(topic)
  }

  find(epoch: number): SourceTopic | undefined {
    let topic = this.#byEpoch.get(epoch)
    if (topic === undefined || topic.isExiting) {
      const replicated = this.#list().filter(({ isReplicated }) => isReplicated)
      this.#byEpoch = new Map(replicated.map((each) => [each.epoch, each]))
      topic = this.#byEpoch.get(epoch)
    }
    return topic && sourceTopic(topic)
  }
}

function sourceTopic(topic: TopicPart): SourceTopic {
  return {
    epoch: topic.epoch,
    name: topic.name,
    get channels() {
      return [...topic.channels.keys()].filter((name) => !isEphemeralName(name))
    },
    end: topic.log.committedSequence,
    get holes() {
      return topic.log.holes.ranges()
    },
    get unsyncedSinceMs() {
      return topic.log.unsyncedSinceMs((from, to) => topic.hasPending(from, to))
    },
    hasPending: (from, to) => topic.hasPending(from, to),
    get pendingFrom() {
      return topic.cleaner.pendingFrom
    },
    count: (from, to) => topic.log.countBetween(from, to),
    state: () => topic.saver.encodedState(),
    settings: () => (topic.settings.hasOverrides ? topic.settings.encode() : undefined),
    checkpoint: (name) => checkpointOf(topic, name as ChannelName),
    bytes: (from, to) => topic.log.diskBytesBetween(from, to),
    batches: (from, to) => batchesBetween(topic.log, from, to),
  }
}

function* checkpointOf(
  topic: TopicPart,
  name: ChannelName,
): Steps<readonly Uint8Array[] | undefined> {
  const channel = topic.channels.get(name)
  return channel && (yield* encodeForReplica(channel))
}
