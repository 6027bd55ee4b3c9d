// Totals over all nodes, updated by each sample.

import type { LatencySnapshot } from '@tsq/admin'
import { DepthTrend } from '@tsq/daemon'

import { QueueStats, LatencySum, NO_LATENCY } from './queue-stats.ts'
import { Spark } from './spark.ts'

/** One pass over all nodes. */
interface Round {
  readonly round: number
  readonly isEarly: boolean
  /** When it ended, in milliseconds. */
  readonly endedAt: number
}

/** The sums of the current round, and of the last complete one. */
class Aggregate {
  readonly name: string
  /** The result of the last complete round, which users see. */
  shown = new QueueStats()
  /** The sums of the current round. */
  sums = new QueueStats()
  /** The trend of depth plus in-flight messages, because messages constantly move between the two. */
  trend = new DepthTrend()
  /** Whether no node has it any more. */
  isGone = false
  #nodes = 0
  #round = 0
  #latency: LatencySum | undefined

  constructor(name: string) {
    this.name = name
  }

  /** Starts from zero in a new round. */
  touch(round: number): void {
    if (this.#round === round) return
    this.#round = round
    this.sums = new QueueStats()
    this.#latency = undefined
  }

  addLatency({ count, percentiles }: LatencySnapshot): void {
    if (percentiles === null) return
    this.#latency ??= new LatencySum()
    for (const { quantile, value } of percentiles) this.#latency.add(quantile, value, count)
  }

  protected watchDepth({ endedAt }: Round, depth: number): void {
    // A node that joins or leaves changes the depth by all its messages.
    if (this.shown.nodes !== this.#nodes) this.trend = new DepthTrend()
    this.#nodes = this.shown.nodes
    this.trend.add(endedAt, depth)
  }

  /** Publishes the sums of the round. Returns false if no node reported it. */
  show({ round, isEarly }: Round): boolean {
    this.isGone = this.#round !== round
    if (this.isGone) return false
    if (isEarly) this.sums.keepRates(this.shown)
    this.sums.latency = this.#latency?.means ?? NO_LATENCY
    this.shown = this.sums
    return true
  }
}

export class ChannelState extends Aggregate {
  /** Consecutive samples with timeouts and no finished message. Stays 0 while no consumer is connected. */
  stalledSamples = 0
  /** How long it has been growing without a pause. */
  growingMs = 0

  override show(round: Round): boolean {
    if (!super.show(round)) return false
    this.watchDepth(round, this.shown.depth + this.shown.inFlight)
    this.growingMs = round.endedAt - (this.trend.growingSinceMs ?? round.endedAt)
    if (round.isEarly) return true
    const { clients, finish, timeout } = this.shown
    if (clients === 0 || finish > 0) this.stalledSamples = 0
    else if (timeout > 0) this.stalledSamples += 1
    return true
  }
}

export class TopicState extends Aggregate {
  readonly channels = new Map<string, ChannelState>()
  readonly spark = new Spark()
  /** The depth of the topic itself, without its channels. */
  ownDepth = 0
  /** The topic or channel whose depth is shown for the topic. */
  fullest: Aggregate = this

  channel(name: string): ChannelState {
    return this.channels.getOrInsertComputed(name, () => new ChannelState(name))
  }

  /** Also publishes the sums of its channels. */
  override show(round: Round): boolean {
    if (!super.show(round)) return false
    const { shown } = this
    shown.deliver = 0
    shown.finish = 0
    shown.requeue = 0
    shown.timeout = 0
    this.ownDepth = shown.depth
    this.watchDepth(round, shown.depth)
    this.fullest = this
    for (const [name, channel] of this.channels) {
      if (!channel.show(round)) {
        this.channels.delete(name)
        continue
      }
      shown.channels += 1
      shown.addTraffic(channel.shown)
      if (channel.shown.depth > shown.depth) {
        shown.depth = channel.shown.depth
        shown.backendDepth = channel.shown.backendDepth
        this.fullest = channel
      }
      shown.oldestMs = Math.max(shown.oldestMs, channel.shown.oldestMs)
    }
    return true
  }
}

/** Every topic of the cluster. */
export class ClusterState implements Round {
  readonly topics = new Map<string, TopicState>()
  /** The whole cluster at the last complete round. */
  totals = new QueueStats()
  round = 0
  isEarly = false
  endedAt = 0

  topic(name: string): TopicState {
    return this.topics.getOrInsertComputed(name, () => new TopicState(name))
  }

  /** @param isEarly whether it is too soon for new rates; only depths and the like are updated. */
  beginRound(isEarly: boolean): void {
    this.round += 1
    this.isEarly = isEarly
  }

  /** Publishes what the nodes reported in this round. */
  endRound(now: number, nodeCount: number): void {
    this.endedAt = now
    const all = new QueueStats()
    const latency = new LatencySum()
    for (const [name, topic] of this.topics) {
      if (!topic.show(this)) {
        this.topics.delete(name)
        continue
      }
      const { shown } = topic
      topic.spark.add(now, shown.depth)
      all.depth += shown.depth
      all.backendDepth += shown.backendDepth
      all.messages += shown.messages
      all.channels += shown.channels
      all.publish += shown.publish
      all.addTraffic(shown)
      for (const [quantile, value] of shown.latency) latency.add(quantile, value, 1)
    }
    all.nodes = nodeCount
    all.latency = latency.means
    this.totals = all
  }
}
