// What a broker's clients have observed, and may therefore rely on after a crash.

/** A durable channel. */
export class KnownChannel {
  readonly name: string
  isPaused = false
  /** Bodies that were acknowledged, and not finished or dropped. */
  readonly owed = new Set<string>()
  /** Bodies that were finished or dropped, in this order. */
  settled: string[] = []
  /** How many of them are settled in the newest checkpoint. */
  written = 0
  /** The same for the newest checkpoint that is on the device. */
  synced = 0

  constructor(name: string) {
    this.name = name
  }

  settle(body: string): void {
    this.owed.delete(body)
    this.settled.push(body)
  }

  /**
   * Called when a new process has opened the channel.
   *
   * @param settled how many stay settled.
   * @param isKept whether everything else that was acknowledged is there.
   */
  restart(settled: number, isKept: boolean): void {
    this.settled.length = settled
    this.written = settled
    this.synced = settled
    if (!isKept) this.owed.clear()
  }
}

/** A durable topic. Recreating it under the same name makes a new instance. */
export class KnownTopic {
  readonly name: string
  isPaused = false
  readonly channels = new Map<string, KnownChannel>()
  /** Everything that was ever published to it. */
  bodies = new Set<string>()

  constructor(name: string) {
    this.name = name
  }

  add(channel: string): KnownChannel {
    const known = new KnownChannel(channel)
    this.channels.set(channel, known)
    return known
  }
}

/** Messages that were published together. */
export interface Publish {
  readonly topic: KnownTopic
  /** Those that the topic had by then. */
  readonly channels: readonly KnownChannel[]
  readonly bodies: readonly string[]
}

export class Known {
  readonly topics = new Map<string, KnownTopic>()
  /** Topics with a change in progress, for which both the old and the new state are valid. */
  readonly changing = new Set<string>()
  /** The damage that the broker logged after the last crash. */
  damages: readonly string[] = []
  /** A power cut has left gaps in segments, which a start notices only where an index is missing. */
  hasGaps = false
  /** Bodies by the id that a consumer saw. */
  readonly ids = new Map<string, string>()
  /** Everything that was ever published to a name. */
  readonly bodies = new Map<string, Set<string>>()

  addTopic(name: string): KnownTopic {
    const topic = new KnownTopic(name)
    this.topics.set(name, topic)
    return topic
  }

  published({ topic, bodies }: Publish): void {
    let all = this.bodies.get(topic.name)
    if (all === undefined) this.bodies.set(topic.name, (all = new Set()))
    for (const body of bodies) {
      all.add(body)
      topic.bodies.add(body)
    }
  }

  acknowledged({ channels, bodies }: Publish): void {
    for (const channel of channels) {
      for (const body of bodies) if (!channel.settled.includes(body)) channel.owed.add(body)
    }
  }
}
