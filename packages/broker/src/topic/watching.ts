// Lets nsqd follow one message. See docs/dev/results.md#watching.

import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { Confirmation } from '../channel/leases/confirmation.ts'
import type { MessageListener } from '../channel/runs/watches.ts'
import { checkedSequenceOf } from '../history/positions.ts'
import type { TopicPart } from './part.ts'
import type { Topic } from './topic.ts'

/** How long an ending may take to become durable. The watcher is then told that nsqd cannot tell. */
const SAVE_AT_ONCE = { limitMs: 2_000, delayMs: 0 }

/** A message in one channel, whose listener is told of each change until {@link close}. */
export class WatchedMessage {
  readonly #part: TopicPart
  readonly #channel: ChannelLog
  readonly #sequence: number
  readonly #timesMoved: number
  /** Ends the watch. */
  readonly close: () => void

  /** Undefined if no log on this node has given out the id. @throws if a read fails. */
  static open(
    topic: Topic,
    name: ChannelName,
    id: string,
    listener: MessageListener,
  ): WatchedMessage | undefined {
    for (const part of topic.parts) {
      const channel = part.channels.get(name)
      const sequence = channel && checkedSequenceOf(part, id)
      if (sequence !== undefined) return new WatchedMessage(part, channel!, sequence, listener)
    }
    return undefined
  }

  private constructor(
    part: TopicPart,
    channel: ChannelLog,
    sequence: number,
    listener: MessageListener,
  ) {
    this.#part = part
    this.#channel = channel
    this.#sequence = sequence
    this.#timesMoved = part.timesMoved
    this.close = channel.watch(sequence, listener)
  }

  /** Whether the log has left this node or become a partition, or the channel was deleted. No change is reported after that. */
  get isGone(): boolean {
    const part = this.#part
    return this.#channel.isExiting || part.isExiting || part.timesMoved !== this.#timesMoved
  }

  /** Whether what is written now reaches the replica stream, but perhaps not this node's disk. */
  get isOnlyReplicated(): boolean {
    return this.#part.isReplicated && this.#part.log.failure !== undefined
  }

  /** Whether the message is known to be pending, without reading it. */
  get isPending(): boolean {
    const { log } = this.#part
    const { admin } = this.#channel
    const sequence = this.#sequence
    if (this.isGone || sequence < log.firstSequence || !log.exists(sequence)) return false
    admin.scanBelow(sequence + 1)
    return admin.isPending(sequence) && !admin.isDying(sequence)
  }

  /**
   * Resolves to whether the end of the message is as durable as a publish.
   *
   * @param mayBeUnsaved whether to save the channel in any case. The log itself knows only of the
   * unsaved ends that a lease's response has caused.
   */
  confirmEnd(mayBeUnsaved: boolean): Promise<boolean> {
    const confirmation = new Confirmation()
    const { leases, admin } = this.#channel
    leases.awaitEnd(this.#sequence, mayBeUnsaved || admin.isDying(this.#sequence), confirmation)
    return new Promise((resolve) => confirmation.wait(SAVE_AT_ONCE, resolve))
  }
}
