import type { TimeSlicer } from '@tsq/broker'

import type { EntrySink, ReplicationSource, SourceTopic } from '../stream/source.ts'
import type { Messages, StreamIndex } from '../stream/stream-index.ts'
import { PendingMessages } from './pending-messages.ts'

/**
 * Writes the pending messages of a topic that becomes replicated in the middle of a term. It does for
 * that topic what `InitialSync` does for the others, and new publishes do not wait for it either.
 */
export class BacklogCopy {
  readonly #epoch: number
  readonly #streamIndex: StreamIndex
  readonly #pending: PendingMessages
  readonly #missing: readonly Messages[]

  constructor(
    topic: SourceTopic,
    source: ReplicationSource,
    streamIndex: StreamIndex,
    outgoing: EntrySink,
    slicer: TimeSlicer,
  ) {
    this.#epoch = topic.epoch
    this.#streamIndex = streamIndex
    this.#pending = new PendingMessages(source, outgoing, slicer)
    this.#missing = streamIndex
      .missing(topic, topic.end)
      .map(([from, to]) => ({ from, to, bytes: topic.bytes(from, to) }))
      .filter(({ bytes }) => bytes > 0)
    streamIndex.incomplete.add(topic.epoch)
  }

  /** Bytes that exist only on this node's disk. */
  get unreplicatedBytes(): number {
    const total = this.#missing.reduce((sum, { bytes }) => sum + bytes, 0)
    return Math.max(total - this.#pending.sentBytes, 0)
  }

  /** Returns whether the stream now has every message; false if some were unreadable. @throws {StreamLost} */
  async run(): Promise<boolean> {
    let hasAll = true
    for (const messages of this.#missing) {
      const unread = await this.#pending.send(this.#epoch, messages)
      if (unread.length > 0) hasAll = false
    }
    await this.#pending.settled()
    if (!hasAll) return false
    this.#streamIndex.incomplete.delete(this.#epoch)
    this.#streamIndex.revision += 1
    return true
  }
}
