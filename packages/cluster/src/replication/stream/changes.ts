import type { Steps } from '@tsq/broker'

import { channelHead } from '../record/entries.ts'
import type { ReplicationSource, EntrySink } from './source.ts'
import { ENTRY } from '../record/record.ts'

/** The topics and channels that must be rewritten. Holds only their names, and reads their state when it writes them. */
export class Changes {
  /** The channels by their topic's epoch. */
  readonly #topics = new Map<number, Set<string>>()

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  addTopic(epoch: number): Set<string> {
    let channels = this.#topics.get(epoch)
    if (channels === undefined) this.#topics.set(epoch, (channels = new Set()))
    return channels
  }

  addChannel(epoch: number, name: string): void {
    this.addTopic(epoch).add(name)
  }

  /** Adds all topics with all their channels. */
  addAll(source: ReplicationSource): void {
    for (const { epoch, channels } of source.topics()) {
      const added = this.addTopic(epoch)
      for (const name of channels) added.add(name)
    }
  }

  /** Writes all of them, including those added meanwhile. Deleted ones are written as deletions. */
  *writeAll(source: ReplicationSource, outgoing: EntrySink): Steps<void> {
    for (const [epoch, channels] of this.#topics) {
      this.#topics.delete(epoch)
      const topic = source.find(epoch)
      if (topic === undefined) {
        outgoing.add(ENTRY.topicGone, epoch, [])
        continue
      }
      for (const name of channels) {
        if ([...topic.channels].includes(name)) {
          const checkpoint = yield* topic.checkpoint(name)
          // Undefined means that the channel has just replicated a newer checkpoint.
          if (checkpoint !== undefined) {
            outgoing.add(ENTRY.channel, epoch, [channelHead(name), ...checkpoint])
          }
        } else {
          outgoing.add(ENTRY.channelGone, epoch, [Buffer.from(name)])
        }
        yield
      }
      // A topic that was deleted meanwhile has written its deletion, and this would bring it back.
      if (source.find(epoch) === undefined) continue
      const settings = topic.settings()
      if (settings !== undefined) outgoing.add(ENTRY.settings, epoch, [settings])
      // Written last, because it lists the channels: a listed channel without a checkpoint would start at the oldest message.
      outgoing.add(ENTRY.topic, epoch, [topic.state()])
      yield
    }
  }
}
