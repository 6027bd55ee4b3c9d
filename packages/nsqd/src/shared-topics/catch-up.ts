import { type Broker, compareCopies, PublishFailure, type Topic } from '@tsq/broker'
import { backoffMs, timeoutSignal } from '@tsq/daemon'
import type { ChannelName } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { MAX_CHANNELS, MAX_KEPT_BYTES, MAX_KEPT_MS } from '../lookup/new-topics.ts'
import { BACKOFF, sleep } from '../lookup/waiting.ts'
import type { Offer } from './offers.ts'
import type { RestoredChannels } from './restored-channels.ts'
import type { SharedNames } from './shared-names.ts'
import type { OtherNode, Source } from './sources.ts'

/** How many nodes are asked at a time. */
const MAX_ASKED_AT_ONCE = 16
const CONSEQUENCE = 'this node may lack topics and channels that were created while it was away'

export interface CatchUpOptions {
  readonly broker: Broker
  readonly names: SharedNames
  /** Undefined if this node trusts no other. */
  readonly source: Source | undefined
  /** Defined at the first start after a restore. */
  readonly restored: RestoredChannels | undefined
  readonly requestTimeoutMs: number
  /** Aborted on shutdown. */
  readonly signal: AbortSignal
}

/**
 * Gives a starting node the local topics and channels that were created for all nodes while it was
 * down, or before it existed. Its topics deliver meanwhile, and keep their new messages for those channels.
 */
export class CatchUp {
  readonly #options: CatchUpOptions
  /** The topics that keep their messages, each with the channels that were deleted here meanwhile. */
  readonly #waiting = new Map<Topic, Set<string>>()

  /** Call before the topics can take a publish. */
  constructor(options: CatchUpOptions) {
    this.#options = options
    for (const topic of options.broker.list()) {
      // An unlisted topic asks when it is listed, and the others follow the catalog.
      if (topic.isUnlisted || topic.isReplicated || topic.settings.isPartitioned) continue
      topic.own.keepForLateChannels(true, topic.own.releasedSequence)
      this.#waiting.set(topic, new Set())
    }
  }

  channelDeleted(topic: Topic, name: ChannelName): void {
    this.#waiting.get(topic)?.add(name)
  }

  async run(): Promise<void> {
    try {
      await this.#askUntilKnown()
      for (const topic of this.#waiting.keys()) {
        const missed = this.#options.restored?.missedBy(topic, (name) => this.#lacks(topic, name))
        for await (const [name, answer] of missed ?? []) createChannel(topic, name, answer)
      }
    } finally {
      for (const { own } of this.#waiting.keys()) own.keepForLateChannels(false)
      this.#waiting.clear()
    }
  }

  async #askUntilKnown(): Promise<void> {
    const { broker, source, restored, requestTimeoutMs, signal } = this.#options
    const { clock, logger } = broker
    const endMs = clock.now() + MAX_KEPT_MS
    const asked = new Set<string>()
    for (let retries = 0; !signal.aborted; retries++) {
      const timeout = timeoutSignal(requestTimeoutMs, signal)
      const [found, knowsChannels = true] = await Promise.all([
        source?.(timeout, retries > 0),
        restored?.query(timeout, retries > 0),
      ])
      const { nodes = [], isComplete = true } = found ?? {}
      const unasked = nodes.filter(({ address }) => !asked.has(address))
      for (const { address } of unasked) asked.add(address)
      await this.#askAll(unasked)
      if (isComplete && knowsChannels) return
      if (clock.now() >= endMs || this.#keepsTooMuch()) {
        // Otherwise it has missed nothing that its first publish would not bring.
        if (this.#waiting.size > 0 || !broker.autoCreatesTopics)
          logger.warn(`could not list the other nodes; ${CONSEQUENCE}`)
        return
      }
      await sleep(clock, backoffMs(BACKOFF, retries), signal)
    }
  }

  #keepsTooMuch(): boolean {
    const bytes = this.#waiting.keys().reduce((sum, one) => sum + one.stats().messageBytes, 0)
    return bytes >= MAX_KEPT_BYTES || isFull(this.#options.broker.failure())
  }

  /** A node is asked only once. NSQ needs no connections between nodes, so a firewall may block them for good. */
  async #askAll(nodes: readonly OtherNode[]): Promise<void> {
    const { broker, signal } = this.#options
    const queue = nodes.values()
    const failures: string[] = []
    const askEach = async (): Promise<void> => {
      for (const node of queue) {
        const offers = await node.ask(signal).catch(({ message }: Error) => {
          failures.push(`${node.address} (${message})`)
          return []
        })
        if (signal.aborted) return
        for (const offer of offers) this.#take(offer)
      }
    }
    await Promise.all(Array.from({ length: MAX_ASKED_AT_ONCE }, askEach))
    if (failures.length === 0 || signal.aborted) return
    const text = `could not ask ${failures.length} of ${nodes.length} other nodes, such as ${failures[0]}`
    // "tsq status" reports what is really missing.
    broker.logger.info(`${text}; ${CONSEQUENCE}`)
  }

  #take(offer: Offer): void {
    const { broker, names } = this.#options
    if (broker.replicator?.isReplicated(offer.topic) === true) return
    const topic = broker.find(offer.topic) ?? this.#createTopic(offer)
    if (topic === undefined || topic.settings.isPartitioned) return
    if (offer.isShared) names.add(topic)
    // The first node that answered may have missed a change.
    if (topic.isUnlisted && offer.copy !== undefined && !topic.settings.isDamaged) {
      if (compareCopies(offer.copy, topic.settings.copy()) > 0) topic.takeSettings(offer.copy)
    }
    // The channels must begin with the same message.
    const missing = offer.channels.filter((name) => this.#lacks(topic, name))
    const suspends = missing.length > 1 && !topic.own.fanout.isSuspended
    if (suspends) topic.suspendFanout()
    try {
      for (const name of missing) if (this.#lacks(topic, name)) createChannel(topic, name, offer)
    } finally {
      if (suspends) topic.resumeFanout()
    }
    for (const name of offer.channels) names.add(topic, name)
  }

  /** The topic is unlisted, so that consumers come only once this node has a message. */
  #createTopic({ topic: name, isShared, pauses }: Offer): Topic | undefined {
    const { broker, names } = this.#options
    if (!isShared || names.wasDeleted(name)) return undefined
    try {
      const topic = broker.topic(name, true)
      if (pauses?.topic === true) topic.takePauses({ topic: true, channels: [] })
      return topic
    } catch (error) {
      // The node is draining, or the broker has logged the disk's error.
      if (error instanceof PublishFailure) return undefined
      throw error
    }
  }

  #lacks(topic: Topic, name: ChannelName): boolean {
    const { names, signal } = this.#options
    if (signal.aborted || topic.isExiting || topic.channels.size >= MAX_CHANNELS) return false
    if (topic.channels.has(name) || names.wasDeleted(topic.name, name)) return false
    return this.#waiting.get(topic)?.has(name) !== true
  }
}

/** Takes only this channel's settings and pause, since nodes may be meant to differ in the others. */
function createChannel(
  topic: Topic,
  name: ChannelName,
  other: Partial<Pick<Offer, 'copy' | 'pauses'>> | undefined,
): void {
  const values = other?.copy?.channels[name]
  if (values !== undefined && !topic.settings.isDamaged) {
    const own = topic.settings.copy()
    topic.takeSettings({ ...own, channels: { [name]: values, ...own.channels } })
  }
  topic.logger.info(`creating channel(${name}), which other nodes have`)
  topic.channel(name)
  if (other?.pauses?.channels.includes(name) === true)
    topic.takePauses({ topic: false, channels: [name] })
}
