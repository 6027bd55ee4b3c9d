import type { Message } from './message.ts'
import { ExpectedMessage } from './expected-message.ts'

/** The expected state of a channel. */
export class ChannelModel {
  readonly topic: string
  readonly name: string
  readonly tracked = new Map<Message, ExpectedMessage>()
  /** When it was last created or deleted on any node; 0 if that was during setup. */
  changedMs = 0
  /** When an operator last moved it with a seek. */
  lastSeekMs = -Infinity
  /** The times of its latest deliveries, as many as the `rate` check needs. */
  readonly deliveryTimes: number[] = []
  /** A crash may have undone its deletion or lost its start position, so it may have unexpected messages. */
  mayHaveExtraMessages = false

  constructor(topic: string, name: string) {
    this.topic = topic
    this.name = name
  }

  track(message: Message): ExpectedMessage {
    const tracked = this.tracked.get(message) ?? new ExpectedMessage(message)
    this.tracked.set(message, tracked)
    return tracked
  }

  /** Expects the message again, as if it had never been delivered. */
  trackAgain(message: Message): ExpectedMessage {
    const before = this.tracked.get(message)
    before?.release()
    const tracked = new ExpectedMessage(message)
    tracked.maxDeadLetters = before?.maxDeadLetters ?? 0
    tracked.earlierDeadLetters = tracked.maxDeadLetters
    for (const id of before?.deadLetters ?? []) tracked.deadLetters.add(id)
    this.tracked.set(message, tracked)
    return tracked
  }
}

/** The expected state of a topic on one node. */
export class TopicModel {
  readonly nodeId: number
  readonly topic: string
  isPaused = false
  /** Since when it is ordered by key; Infinity if it is not. */
  orderedMs = Infinity
  /** Its channels, and whether they are paused. */
  readonly channels = new Map<string, { isPaused: boolean }>()
  /** Messages that no channel has received, because the topic is paused or has none. The next new channel gets them too. */
  readonly unreleased = new Set<Message>()
  /** Messages that its channels may or may not have received, such as those being published when it was paused. */
  readonly maybeReleased = new Set<Message>()
  /** When an operator last changed it, or a consumer created a channel. */
  changedMs = -Infinity

  constructor(nodeId: number, topic: string) {
    this.nodeId = nodeId
    this.topic = topic
  }

  /** Counts the held-back messages that are addressed to other channels. */
  countForOthers(channel: string): number {
    const all = [...this.unreleased, ...this.maybeReleased]
    return all.filter(({ onlyFor = channel }) => onlyFor !== channel).length
  }

  get isHeldBack(): boolean {
    return this.isPaused || this.channels.size === 0
  }

  /** Passes the held-back messages to the channels, unless the topic is still paused or has none. */
  release(): void {
    if (this.isHeldBack) return
    this.unreleased.clear()
    this.maybeReleased.clear()
  }
}
