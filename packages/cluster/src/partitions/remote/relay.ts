import {
  type Channel,
  isDeadLetterTopic,
  originOf,
  type Position,
  type Subscriber,
  type Topic,
} from '@tsq/broker'

import { allPartitions, type Layout } from '../catalog/entry.ts'
import { takesRequests } from '../peers/peers.ts'
import { type RelayContext, type RemoteLog, RemotePartition } from './remote-partition.ts'

/**
 * Lets this node's consumers receive from other nodes. For each channel with consumers here, this
 * class keeps a watch on every partition and earlier log that another node serves.
 */
export class Relay {
  readonly #context: RelayContext
  readonly #byWatch = new Map<number, RemotePartition>()
  readonly #byChannel = new WeakMap<Channel, Set<RemotePartition>>()
  /** The dead-letter topics with consumers here. They have no layout of their own. */
  readonly #deadTopics = new Set<Topic>()
  /** The position at which each channel began that the catalog does not have. */
  readonly #starts = new WeakMap<Channel, Position>()
  /** For each gapless subscriber, the {@link #servingTerms} when it subscribed. */
  readonly #terms = new WeakMap<Subscriber, ReadonlySet<string>>()
  #lastWatch = 0

  constructor(context: RelayContext) {
    this.#context = context
  }

  find(watch: number): RemotePartition | undefined {
    return this.#byWatch.get(watch)
  }

  subscribed(topic: Topic, channel: Channel, from: Position | undefined): void {
    const isDead = isDeadLetterTopic(topic.name)
    if (isDead) this.#deadTopics.add(topic)
    else if (topic.router === undefined) return
    this.#context.shards.prioritize(topic.name, 'consumer')
    if (from !== undefined && (channel.isEphemeral || isDead)) this.#starts.set(channel, from)
    for (const one of gaplessOf(channel))
      if (!this.#terms.has(one)) this.#terms.set(one, new Set(this.#servingTerms(topic)))
    for (const partition of this.#partitionsOf(topic, [channel])) partition.setWatching(true)
  }

  /** Updates the watches after a change of the leaders, the catalog or the consumers. */
  update(): void {
    const wanted = new Set<RemotePartition>()
    for (const topic of this.#deadTopics)
      if (topic.isExiting || !hasSubscribers(topic)) this.#deadTopics.delete(topic)
    for (const topic of this.#consumedTopics()) {
      this.#closeAtGaps(topic)
      const consumed = [...topic.channels.values()].filter((one) => one.subscribers.length > 0)
      for (const partition of this.#partitionsOf(topic, consumed)) wanted.add(partition)
    }
    for (const partition of this.#byWatch.values()) {
      partition.setWatching(wanted.has(partition))
      if (wanted.has(partition) || partition.inFlightCount > 0) continue
      partition.close()
      this.#byWatch.delete(partition.watch)
      this.#byChannel.get(partition.watched.channel)!.delete(partition)
    }
  }

  /** The topics in shards that have consumers here. */
  #consumedTopics(): Topic[] {
    const { broker, catalog } = this.#context
    const topics = [...this.#deadTopics].filter((one) => this.#layoutOf(one) !== undefined)
    for (const { name, layout } of catalog.entries) {
      const topic = layout && broker.find(name)
      if (topic !== undefined && hasSubscribers(topic)) topics.push(topic)
    }
    return topics
  }

  /** A dead letter is in the shard of its message. */
  #layoutOf({ name }: Topic): Layout | undefined {
    const { broker, catalog } = this.#context
    return catalog.get(originOf(broker, name)?.name ?? name)?.layout
  }

  /**
   * Disconnects gapless consumers after a change of leader. An ephemeral channel is not replicated,
   * so a partition's new leader starts the channel at the end of the log, and messages may be
   * missed.
   */
  #closeAtGaps(topic: Topic): void {
    const subscribers = [...topic.channels.values()].flatMap(gaplessOf)
    const terms = subscribers.length > 0 ? this.#servingTerms(topic) : []
    for (const one of subscribers)
      if (!terms.every((term) => this.#terms.get(one)?.has(term))) one.close()
  }

  /** `shard/term` of each partition that has a serving leader. */
  #servingTerms(topic: Topic): string[] {
    const { peers } = this.#context
    return allPartitions(this.#layoutOf(topic)).flatMap(({ shard }) => {
      const leader = peers.leaderOf(shard)
      return leader !== undefined && takesRequests(leader) ? `${shard}/${leader.term}` : []
    })
  }

  /** Disconnects the consumers of partitioned topics, so that they connect to another node. */
  closeConsumers(): void {
    const channels = this.#consumedTopics().flatMap((topic) => [...topic.channels.values()])
    for (const consumer of channels.flatMap(({ subscribers }) => subscribers)) {
      // Only a plain consumer needs this flag, because a holder's leases outlast its connection
      // anyway.
      consumer.isTurnedAway = consumer.holder === undefined
      consumer.close()
    }
  }

  #partitionsOf(topic: Topic, channels: readonly Channel[]): RemotePartition[] {
    if (channels.length === 0) return []
    return this.#logsOf(topic).flatMap((log) =>
      channels.map((channel) => this.#partitionOf(topic, channel, log)),
    )
  }

  #logsOf(topic: Topic): RemoteLog[] {
    const { peers } = this.#context
    const layout = this.#layoutOf(topic)
    if (layout === undefined) return []
    const earlier = peers.others.flatMap(({ id, earlierLogs = [] }) =>
      earlierLogs.map((log) => ({ node: id, log })),
    )
    const partitions = allPartitions(layout).flatMap(({ shard }) => {
      const leader = peers.leaderOf(shard)
      if (leader === undefined || !takesRequests(leader) || leader.node.id === peers.self.id)
        return []
      return { node: leader.node.id, shard }
    })
    return [...earlier, ...partitions]
  }

  #partitionOf(topic: Topic, channel: Channel, { node, shard, log }: RemoteLog): RemotePartition {
    const known = this.#byChannel.get(channel) ?? new Set()
    for (const one of known) {
      if (one.watched.shard === shard && one.watched.log === log && one.watched.node === node)
        return one
    }
    const watch = (this.#lastWatch = (this.#lastWatch + 1) >>> 0)
    const start = this.#starts.get(channel)
    const from = start && formatPosition(start)
    const fromMs = start?.kind === 'message' ? start.publishedMs : undefined
    const watched = { topic, channel, shard, log, node, from, fromMs }
    const partition = new RemotePartition(this.#context, watch, watched)
    this.#byChannel.set(channel, known.add(partition))
    this.#byWatch.set(watch, partition)
    return partition
  }
}

function hasSubscribers({ channels }: Topic): boolean {
  for (const { subscribers } of channels.values()) if (subscribers.length > 0) return true
  return false
}

function gaplessOf({ isEphemeral, subscribers }: Channel): Subscriber[] {
  return isEphemeral ? subscribers.filter(({ isGapless }) => isGapless) : []
}

function formatPosition(position: Position): string {
  if (position.kind === 'time') return new Date(Math.max(position.ms, 0)).toISOString()
  if (position.kind === 'channel') return `channel:${position.name}`
  return position.kind === 'message' ? position.id : position.kind
}
