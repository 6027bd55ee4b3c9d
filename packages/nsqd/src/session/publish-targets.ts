// Hot: runs for every PUB, MPUB and DPUB.

import type { Publisher } from '@tsq/broker'
import { parseTopicName, ProtocolError, quoteBytes, type TopicName } from '@tsq/protocol'

import type { Input } from './input.ts'

/**
 * A topic that a connection publishes to, and the number of messages that it has published there.
 */
interface PublishTarget {
  readonly name: Buffer
  topic: Publisher
  count: number
}

/**
 * The topics that a connection publishes to, with a count of messages for each. Usually there is
 * only one topic, so a command's topic name is compared with the last one as bytes, without
 * creating a string.
 */
export class PublishTargets {
  readonly #open: (name: TopicName, isAgain?: boolean) => Publisher
  readonly #checkTopic: (name: TopicName) => void
  readonly #all = new Map<string, PublishTarget>()
  #last: PublishTarget | undefined

  /**
   * @param open finds a topic, or creates it.
   * @param checkTopic is called before every publish, and throws to refuse or delay it.
   */
  constructor(
    open: (name: TopicName, isAgain?: boolean) => Publisher,
    checkTopic: (name: TopicName) => void,
  ) {
    this.#open = open
    this.#checkTopic = checkTopic
  }

  get counts(): [topic: string, count: number][] {
    const counts: [string, number][] = []
    for (const [name, { count }] of this.#all) if (count > 0) counts.push([name, count])
    return counts
  }

  /** The topic that {@link topicFor} last returned. */
  get lastTopic(): Publisher {
    return this.#last!.topic
  }

  /** @throws {ProtocolError} `E_BAD_TOPIC` if the token is not a valid topic name. */
  check(input: Input, token: number, command: string): void {
    if (this.#isLast(input, token)) return
    if (parseTopicName(input.text(token)) !== undefined) return
    const quoted = quoteBytes(input.token(token))
    throw new ProtocolError('E_BAD_TOPIC', `${command} topic name ${quoted} is not valid`)
  }

  /** The topic named by a token, which must have been checked. Counts `count` publishes to it. */
  topicFor(input: Input, token: number, count: number): Publisher {
    if (!this.#isLast(input, token)) {
      const name = input.text(token) as TopicName
      const known = this.#all.get(name)
      this.#last = known ?? { name: Buffer.from(name), topic: this.#open(name), count: 0 }
      if (known === undefined) this.#all.set(name, this.#last)
    }
    const target = this.#last!
    if (target.topic.isStale) target.topic = this.#open(target.topic.name, !target.topic.isMoved)
    this.#checkTopic(target.topic.name)
    target.count += count
    return target.topic
  }

  /** The topic name in a token. Allocates nothing if it equals the last topic's name. */
  nameAt(input: Input, token: number): string {
    return this.#isLast(input, token) ? this.#last!.topic.name : input.text(token)
  }

  #isLast(input: Input, token: number): boolean {
    const last = this.#last?.name
    const from = input.from(token)
    if (last === undefined || input.to(token) - from !== last.length) return false
    for (let i = 0; i < last.length; i++) if (input.bytes[from + i] !== last[i]) return false
    return true
  }

  /** Removes the connection from the statistics of producers. */
  clear(): void {
    this.#all.clear()
    this.#last = undefined
  }
}
