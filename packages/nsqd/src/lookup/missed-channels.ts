import { groupBy } from '@tsq/admin'
import type { Clock, Topic } from '@tsq/broker'
import { backoffMs, type Logger, timeoutSignal } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, parseChannelName } from '@tsq/protocol'

import { MAX_CHANNELS, MAX_KEPT_BYTES, MAX_KEPT_MS } from './new-topics.ts'
import type { PeerSettings } from './peer-settings.ts'
import type { Answer } from './settings-query.ts'
import { BACKOFF, sleep } from './waiting.ts'

/** A channel on another running node. */
export interface LiveChannel {
  readonly topic: string
  readonly channel: string
  /** `host:port` of its HTTP API. */
  readonly node: string
}

export interface MissedChannelsOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly requestTimeoutMs: number
  readonly settings: Pick<PeerSettings, 'ask'> | undefined
  /** Aborted on shutdown. */
  readonly signal: AbortSignal
  isDiskFull(): boolean
  /** `isComplete` is false while discovery may not know the channels of every running node. */
  query(
    signal: AbortSignal,
    isRepeated: boolean,
  ): Promise<{ channels: readonly LiveChannel[]; isComplete: boolean }>
}

/**
 * Gives the topics that a node finds on its disk the channels that were created while it was down,
 * or after its backup. The topics deliver meanwhile, and keep their new messages for those channels.
 */
export class MissedChannels {
  readonly #options: MissedChannelsOptions
  /** The topics that are waiting, each with the channels that were deleted here meanwhile. */
  readonly #waiting = new Map<Topic, Set<string>>()
  /** Each would delay every further channel by a timeout. */
  readonly #unreachable = new Set<string>()

  /** Call before the topics can take a publish. */
  constructor(topics: readonly Topic[], options: MissedChannelsOptions) {
    this.#options = options
    for (const topic of topics) {
      // These ask like new topics, when they are listed or opened.
      if (topic.isUnlisted || topic.isReplicated || topic.settings.isPartitioned) continue
      topic.own.keepForLateChannels(true, topic.own.releasedSequence)
      this.#waiting.set(topic, new Set())
    }
  }

  channelDeleted(topic: Topic, name: ChannelName): void {
    this.#waiting.get(topic)?.add(name)
  }

  async learn(): Promise<void> {
    try {
      if (this.#waiting.size === 0) return
      const durable = (await this.#askUntilKnown()).filter(
        ({ channel }) => !isEphemeralName(channel),
      )
      const byTopic = groupBy(durable, ({ topic }) => topic)
      for (const topic of this.#waiting.keys())
        await this.#catchUp(topic, byTopic.get(topic.name) ?? [])
    } finally {
      for (const { own } of this.#waiting.keys()) own.keepForLateChannels(false)
      this.#waiting.clear()
    }
  }

  /** In a partial answer, one node's own channel could look like one that all have. */
  async #askUntilKnown(): Promise<readonly LiveChannel[]> {
    const { clock, logger, requestTimeoutMs, signal } = this.#options
    const endMs = clock.now() + MAX_KEPT_MS
    for (let retries = 0; !signal.aborted; retries++) {
      const timeout = timeoutSignal(requestTimeoutMs, signal)
      const { channels, isComplete } = await this.#options.query(timeout, retries > 0)
      if (isComplete) return channels
      if (clock.now() >= endMs || this.#keepsTooMuch()) {
        logger.warn(
          'discovery could not tell the channels of all other nodes; any that were created while this node was away may miss its messages',
        )
        return channels
      }
      await sleep(clock, backoffMs(BACKOFF, retries), signal)
    }
    return []
  }

  #keepsTooMuch(): boolean {
    const bytes = [...this.#waiting.keys()].reduce((sum, one) => sum + one.stats().messageBytes, 0)
    return bytes >= MAX_KEPT_BYTES || this.#options.isDiskFull()
  }

  async #catchUp(topic: Topic, all: readonly LiveChannel[]): Promise<void> {
    const nodeCount = new Set(all.map(({ node }) => node)).size
    for (const [text, copies] of groupBy(all, ({ channel }) => channel)) {
      const name = parseChannelName(text)
      const holders = new Set(copies.map(({ node }) => node)).size
      // A channel that only one of several nodes has is that node's own.
      if (name === undefined || !this.#lacks(topic, name) || (holders === 1 && nodeCount > 1))
        continue
      const answer = await this.#ask(copies, topic)
      const values = answer?.copy?.channels[name]
      const isShared = holders > 1 && holders === nodeCount
      if (values?.['alert_after'] === 'never' && !isShared) continue
      if (this.#lacks(topic, name)) create(topic, name, answer)
    }
  }

  #lacks(topic: Topic, name: ChannelName): boolean {
    if (this.#options.signal.aborted || topic.isExiting || topic.channels.size >= MAX_CHANNELS)
      return false
    return !topic.channels.has(name) && this.#waiting.get(topic)?.has(name) === false
  }

  /** The settings and pauses on the first of these nodes that responds. */
  async #ask(copies: readonly LiveChannel[], topic: Topic): Promise<Answer | undefined> {
    for (const { node } of copies) {
      if (this.#unreachable.has(node) || this.#options.signal.aborted) continue
      try {
        return await this.#options.settings?.ask(node, topic)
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

/** Takes only this channel's settings and pause, since nodes may be meant to differ in the others. */
function create(topic: Topic, name: ChannelName, answer: Answer | undefined): void {
  const values = answer?.copy?.channels[name]
  if (values !== undefined && !topic.settings.isDamaged) {
    const own = topic.settings.copy()
    topic.takeSettings({ ...own, channels: { [name]: values, ...own.channels } })
  }
  topic.logger.info(`creating channel(${name}), which other nodes have`)
  topic.channel(name)
  if (answer?.pauses?.channels.includes(name) === true)
    topic.takePauses({ topic: false, channels: [name] })
}
