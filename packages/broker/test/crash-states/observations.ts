// What a broker's clients have observed, and may therefore rely on after a crash.

/** A durable channel. */
export class ObservedChannel {
  readonly name: string
  isPaused = false
  /** Bodies that were acknowledged, and not finished or dropped. */
  readonly pending = new Set<string>()
  /** Bodies that were finished or dropped, in this order. */
  settled: string[] = []
  /** How many of them are settled in the newest checkpoint. */
  written = 0
  /** The same for the newest checkpoint that is on the device. */
  synced = 0
  /** The same for the content that a sync of the folder would leave in the file. Appended changes need their own sync. */
  stable = 0
  /** Whether this process has synced the content of some checkpoint, and whether its name too. */
  hasStableFile = false
  hasSyncedFile = false
  /** The same as `written` for the changes that are being appended, if any. */
  appending: number | undefined

  constructor(name: string) {
    this.name = name
  }

  settle(body: string): void {
    this.pending.delete(body)
    this.settled.push(body)
  }

  /** The changes that were being appended are complete. */
  endAppend(): void {
    this.written = this.appending ?? this.written
    this.appending = undefined
  }

  /**
   * Called when a new process has opened the channel.
   *
   * @param settled how many stay settled.
   * @param isKept whether another acknowledged message must have survived.
   */
  restart(settled: number, isKept: (body: string) => boolean): void {
    this.settled.length = settled
    this.written = settled
    this.synced = settled
    this.stable = settled
    this.appending = undefined
    for (const body of this.pending) if (!isKept(body)) this.pending.delete(body)
  }
}

/** A durable topic. Recreating it under the same name makes a new instance. */
export class ObservedTopic {
  readonly name: string
  isPaused = false
  readonly channels = new Map<string, ObservedChannel>()
  /** All bodies published to this instance. */
  bodies = new Set<string>()

  constructor(name: string) {
    this.name = name
  }

  add(channel: string): ObservedChannel {
    const observed = new ObservedChannel(channel)
    this.channels.set(channel, observed)
    return observed
  }
}

/** Messages that were published together. */
export interface Publish {
  readonly topic: ObservedTopic
  /** The topic's channels at publish time. */
  readonly channels: readonly ObservedChannel[]
  readonly bodies: readonly string[]
}

export class Observations {
  readonly topics = new Map<string, ObservedTopic>()
  /** Topics with a change in progress, for which both the old and the new state are valid. */
  readonly changing = new Set<string>()
  /** The damage that the broker logged after the last crash. */
  damageWarnings: readonly string[] = []
  /** A power cut has left gaps in segments, which a start notices only where an index is missing. */
  hasGaps = false
  /** Bodies by the id that a consumer saw. */
  readonly ids = new Map<string, string>()
  /** All bodies ever published, by topic name. */
  readonly bodies = new Map<string, Set<string>>()
  /** For each acknowledged body, the Unix ms after which `--sync-timeout` has put it on the device. */
  readonly syncedMs = new Map<string, number>()

  addTopic(name: string): ObservedTopic {
    const topic = new ObservedTopic(name)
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

  acknowledged({ channels, bodies }: Publish, syncedMs: number): void {
    for (const body of bodies) this.syncedMs.set(body, syncedMs)
    for (const channel of channels) {
      for (const body of bodies) if (!channel.settled.includes(body)) channel.pending.add(body)
    }
  }
}
