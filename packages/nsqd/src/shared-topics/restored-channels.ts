// A restored node cannot know which channels it has had since its backup. Missing one would lose
// messages, so it also takes those that consumers have created on the other nodes.

import type { Topic } from '@tsq/broker'
import { type ChannelName, isEphemeralName, parseChannelName } from '@tsq/protocol'

import type { LiveChannel } from '../lookup/queries.ts'
import type { Answer } from '../lookup/settings-query.ts'

/** An empty file. A restore creates it, and the node removes it once it has asked the others. */
export const RESTORED_MARKER = 'topics/.just-restored'

export interface RestoredChannelsOptions {
  /** `isComplete` is false while discovery may not know the channels of every running node. */
  query(
    signal: AbortSignal,
    isRepeated: boolean,
  ): Promise<{ channels: readonly LiveChannel[]; isComplete: boolean }>
  /** Those of other hosts, as `topic/channel`. */
  readonly foreignChannels?: ReadonlySet<string> | undefined
  /** A node's settings and pauses; undefined if this node takes none from others. @throws {Error} */
  ask(node: string, topic: Topic): Promise<Answer> | undefined
}

export class RestoredChannels {
  readonly #options: RestoredChannelsOptions
  #byTopic = new Map<string, LiveChannel[]>()
  /** Each would delay every further channel by a timeout. */
  readonly #unreachable = new Set<string>()

  constructor(options: RestoredChannelsOptions) {
    this.#options = options
  }

  /** Returns whether the answer is complete. In a partial one, a node's own channel could look like one that all have. */
  async query(signal: AbortSignal, isRepeated: boolean): Promise<boolean> {
    const { channels, isComplete } = await this.#options.query(signal, isRepeated)
    const durable = channels.filter(({ channel }) => !isEphemeralName(channel))
    this.#byTopic = Map.groupBy(durable, ({ topic }) => topic)
    return isComplete
  }

  /** The channels that the topic should get, each with the settings and pauses of a node that has it. */
  async *missedBy(
    topic: Topic,
    lacks: (name: ChannelName) => boolean,
  ): AsyncGenerator<[ChannelName, Answer | undefined]> {
    const all = this.#byTopic.get(topic.name) ?? []
    const nodeCount = new Set(all.map(({ node }) => node)).size
    for (const [text, copies] of Map.groupBy(all, ({ channel }) => channel)) {
      if (this.#options.foreignChannels?.has(`${topic.name}/${text}`) === true) continue
      const name = parseChannelName(text)
      const holders = new Set(copies.map(({ node }) => node)).size
      // A channel that only one of several nodes has is that node's own.
      if (name === undefined || !lacks(name) || (holders === 1 && nodeCount > 1)) continue
      const answer = await this.#ask(copies, topic)
      const isOnAll = holders > 1 && holders === nodeCount
      if (answer?.copy?.channels[name]?.['alert_after'] === 'never' && !isOnAll) continue
      if (lacks(name)) yield [name, answer]
    }
  }

  /** Asks the first of these nodes that responds. */
  async #ask(copies: readonly LiveChannel[], topic: Topic): Promise<Answer | undefined> {
    for (const { node } of copies) {
      if (this.#unreachable.has(node)) continue
      try {
        return await this.#options.ask(node, topic)
      } catch (error) {
        this.#unreachable.add(node)
        topic.logger.warn(
          `cannot fetch the settings of new channels from ${node} - ${(error as Error).message}`,
        )
      }
    }
    return undefined
  }
}
