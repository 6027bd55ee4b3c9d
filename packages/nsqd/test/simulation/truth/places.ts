import type { Message } from './message.ts'
import { Owed } from './owed.ts'

/** The expected state of a channel, across all nodes. */
export class ChannelTruth {
  readonly topic: string
  readonly name: string
  readonly owed = new Map<Message, Owed>()
  /** When it was last created or deleted on any node; 0 if that was during setup. */
  changedMs = 0
  /** When an operator last moved it with a seek. */
  soughtMs = -Infinity
  /** The times of its latest deliveries, as many as the `rate` check needs. */
  readonly handedOut: number[] = []
  /** A crash may have undone its deletion or lost its start position, so it may have unexpected messages. */
  isDoubtful = false

  constructor(topic: string, name: string) {
    this.topic = topic
    this.name = name
  }

  owe(message: Message): Owed {
    const owed = this.owed.get(message) ?? new Owed(message)
    this.owed.set(message, owed)
    return owed
  }

  /** Expects the message again, as if it had never been delivered. */
  oweAgain(message: Message): Owed {
    const before = this.owed.get(message)
    before?.release()
    const owed = new Owed(message)
    owed.deaths = before?.deaths ?? 0
    owed.earlierDeaths = owed.deaths
    for (const id of before?.letters ?? []) owed.letters.add(id)
    this.owed.set(message, owed)
    return owed
  }
}

/** The expected state of a topic on one node. */
export class TopicPlace {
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
  readonly between = new Set<Message>()
  /** When an operator last changed it, or a consumer created a channel. */
  changedMs = -Infinity

  constructor(nodeId: number, topic: string) {
    this.nodeId = nodeId
    this.topic = topic
  }

  /** Counts the held-back messages that are addressed to other channels. */
  countForOthers(channel: string): number {
    const all = [...this.unreleased, ...this.between]
    return all.filter(({ onlyFor = channel }) => onlyFor !== channel).length
  }

  get isHeldBack(): boolean {
    return this.isPaused || this.channels.size === 0
  }

  /** Passes the held-back messages to the channels, unless the topic is still paused or has none. */
  release(): void {
    if (this.isHeldBack) return
    this.unreleased.clear()
    this.between.clear()
  }
}
