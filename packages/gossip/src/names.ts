import { crc32 } from 'node:zlib'

import { isEphemeralName } from '@tsq/protocol'

/** More topics and channels than this aren't remembered. */
const MAX_NAMES = 250_000
/** How long a deletion is remembered. By then no node should still be announcing the old name. */
const FORGET_AFTER_MS = 24 * 3_600_000

/** When a name was last present on any node, and last deleted, in Unix milliseconds; 0 for never. */
interface Times {
  had: number
  deleted: number
}

interface TopicTimes extends Times {
  readonly channels: Map<string, Times>
}

/** A name with its timestamps, as sent to other nodes. `channel` is empty for the topic itself. */
export interface NameTimes extends Readonly<Times> {
  readonly topic: string
  readonly channel: string
}

/**
 * The cluster's topic and channel names, as a last-writer-wins set: all nodes converge even if changes are reordered or
 * duplicated. A name outlives the nodes that had it, until it is deleted.
 *
 * Ephemeral names are not stored here; they disappear with their nodes.
 */
export class Names {
  readonly #topics = new Map<string, TopicTimes>()
  #size = 0
  #digest: number | undefined

  static has(topic: string, channel: string): boolean {
    return !isEphemeralName(topic) && !isEphemeralName(channel)
  }

  /** Whether further names are ignored. */
  get isFull(): boolean {
    return this.#size >= MAX_NAMES
  }

  /**
   * Records that a node has a topic or channel.
   *
   * @param channel empty for the topic itself
   */
  had(topic: string, channel: string, at: number): void {
    this.merge({ topic, channel, had: at, deleted: 0 })
  }

  /** Records the deletion of a channel, or of a topic with all its channels. */
  deleted(topic: string, channel: string, at: number): void {
    this.merge({ topic, channel, had: 0, deleted: at })
  }

  merge({ topic, channel, had, deleted }: NameTimes): void {
    if (!Names.has(topic, channel)) return
    const known = this.#topic(topic)
    if (known === undefined) return
    if (channel === '') return this.#update(known, had, deleted)
    const times = known.channels.get(channel) ?? this.#add(known.channels, channel)
    if (times === undefined) return
    this.#update(times, had, deleted)
    // A channel implies its topic.
    this.#update(known, had, 0)
  }

  isKnown(topic: string, channel = ''): boolean {
    const known = this.#topics.get(topic)
    if (known === undefined || !isPresent(known)) return false
    const times = known.channels.get(channel)
    return channel === '' || (times !== undefined && isPresent(times, known))
  }

  topics(): string[] {
    return [...this.#topics].filter(([, topic]) => isPresent(topic)).map(([name]) => name)
  }

  channels(name: string): string[] {
    const topic = this.#topics.get(name)
    if (topic === undefined) return []
    return [...topic.channels]
      .filter(([, times]) => isPresent(times, topic))
      .map(([channel]) => channel)
  }

  /** The full state, including deleted names. */
  *all(): Iterable<NameTimes> {
    for (const [name, topic] of this.#topics) {
      yield { topic: name, channel: '', had: topic.had, deleted: topic.deleted }
      for (const [channel, { had, deleted }] of topic.channels) {
        yield { topic: name, channel, had, deleted }
      }
    }
  }

  /** An order-independent 32-bit checksum of the known names. */
  get digest(): number {
    return (this.#digest ??= this.#checksum())
  }

  /** Forgets what was deleted long ago. */
  sweep(now: number): void {
    const isOld = (times: Times, topic?: Times): boolean =>
      !isPresent(times, topic) && deletedAt(times, topic) < now - FORGET_AFTER_MS
    for (const [name, topic] of this.#topics) {
      for (const [channel, times] of topic.channels) {
        if (isOld(times, topic)) this.#size -= Number(topic.channels.delete(channel))
      }
      if (isOld(topic) && topic.channels.size === 0) this.#size -= Number(this.#topics.delete(name))
    }
  }

  #checksum(): number {
    let sum = 0
    for (const name of this.topics()) {
      sum = (sum + crc32(name)) >>> 0
      // No name has a space.
      for (const channel of this.channels(name)) sum = (sum + crc32(`${name} ${channel}`)) >>> 0
    }
    return sum
  }

  #update(times: Times, had: number, deleted: number): void {
    if (had <= times.had && deleted <= times.deleted) return
    times.had = Math.max(times.had, had)
    times.deleted = Math.max(times.deleted, deleted)
    this.#digest = undefined
  }

  #topic(name: string): TopicTimes | undefined {
    const known = this.#topics.get(name)
    if (known !== undefined || this.isFull) return known
    const topic = { had: 0, deleted: 0, channels: new Map<string, Times>() }
    this.#topics.set(name, topic)
    this.#size++
    return topic
  }

  #add(channels: Map<string, Times>, name: string): Times | undefined {
    if (this.isFull) return undefined
    const times = { had: 0, deleted: 0 }
    channels.set(name, times)
    this.#size++
    return times
  }
}

/** Whether the name was present after its last deletion and that of its topic. */
function isPresent(times: Times, topic?: Times): boolean {
  return times.had > deletedAt(times, topic)
}

function deletedAt({ deleted }: Times, topic?: Times): number {
  return Math.max(deleted, topic?.deleted ?? 0)
}
