import { doAll, type TimeSlicer } from '@tsq/broker'

import { Changes } from '../stream/changes.ts'
import { channelHead } from '../record/entries.ts'
import { ENTRY } from '../record/record.ts'
import type { ReplicationSource, EntrySink } from '../stream/source.ts'
import type { StreamIndex, Messages } from '../stream/stream-index.ts'
import { PendingMessages } from './pending-messages.ts'

/**
 * At the start of a term, writes everything that the stream lacks: the state of topics and channels, their deletions, and
 * messages that were never replicated. For a new stream that is everything. New publishes do not wait for it.
 */
export class InitialSync {
  readonly #source: ReplicationSource
  readonly #streamIndex: StreamIndex
  readonly #outgoing: EntrySink
  readonly #slicer: TimeSlicer
  readonly #changes = new Changes()
  readonly #missing: (readonly [epoch: number, messages: Messages])[] = []
  readonly #pending: PendingMessages
  #missingBytes = 0

  /**
   * @param ends by epoch, where each topic's log ended before the first publish of the term. Later
   *   messages are replicated by the normal write path. Without it, nothing may have been published yet.
   */
  constructor(
    source: ReplicationSource,
    streamIndex: StreamIndex,
    outgoing: EntrySink,
    slicer: TimeSlicer,
    ends?: ReadonlyMap<number, number>,
  ) {
    this.#source = source
    this.#streamIndex = streamIndex
    this.#outgoing = outgoing
    this.#slicer = slicer
    this.#pending = new PendingMessages(source, outgoing, slicer)
    this.#changes.addAll(source)
    for (const [epoch, { channels }] of streamIndex.topics) {
      for (const name of channels.keys()) this.#changes.addChannel(epoch, name)
      this.#changes.addTopic(epoch)
    }
    for (const topic of source.topics()) {
      const end = ends === undefined ? topic.end : (ends.get(topic.epoch) ?? 1)
      for (const [from, to] of streamIndex.missing(topic, end)) {
        const bytes = topic.bytes(from, to)
        if (bytes === 0) continue
        this.#missing.push([topic.epoch, { from, to, bytes }])
        this.#missingBytes += bytes
      }
    }
    streamIndex.hasAll = this.#missing.length === 0
  }

  /**
   * Writes the channels that were created just before a crash and never reached the stream. Must run before another channel can
   * be created: a topic's first channel receives the topic's backlog, which would be lost if the stream had only a later channel.
   */
  writeNewChannels(): void {
    for (const topic of this.#source.topics()) {
      const known = this.#streamIndex.topics.get(topic.epoch)
      if (known === undefined) continue
      for (const name of topic.channels) {
        if (known.channels.has(name)) continue
        const checkpoint = doAll(topic.checkpoint(name))
        if (checkpoint === undefined) continue
        this.#outgoing.add(ENTRY.channel, topic.epoch, [channelHead(name), ...checkpoint])
      }
    }
  }

  /** Bytes that exist only on this node's disk. */
  get unreplicatedBytes(): number {
    return Math.max(this.#missingBytes - this.#pending.sentBytes, 0)
  }

  /** Returns whether the stream now has every message; false if some were unreadable. @throws {StreamLost} */
  async run(): Promise<boolean> {
    await this.#slicer.run(this.#changes.writeAll(this.#source, this.#outgoing))
    let hasAll = true
    for (const [epoch, messages] of this.#missing) {
      const unread = await this.#pending.send(epoch, messages)
      if (unread.length > 0) hasAll = false
    }
    await this.#pending.settled()
    this.#missingBytes = 0
    if (hasAll !== this.#streamIndex.hasAll) this.#streamIndex.revision += 1
    this.#streamIndex.hasAll = hasAll
    return hasAll
  }
}
