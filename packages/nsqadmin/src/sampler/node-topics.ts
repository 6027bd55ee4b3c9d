// Hot: goes over every topic and channel of every node for each sample, and keeps counters from one to the next.

import {
  type ChannelSnapshot,
  countersIn,
  type Json,
  type NodeReport,
  reportOf,
  type RequestTimes,
  type TopicSnapshot,
} from '@tsq/admin'
import { lowestLevel } from '@tsq/admin/responses'
import { isRecordTopic } from '@tsq/protocol'

import { type ChannelCounts, channelGrowth, growth } from './counters.ts'
import { QueueStats } from './queue-stats.ts'
import type { ChannelState, ClusterState, TopicState } from './cluster-state.ts'

/** A node's last reported counters for a channel. */
class NodeChannel implements ChannelCounts {
  /** Replaced if no node had the channel for a while. */
  state: ChannelState
  round = 0
  messages = 0
  depth = 0
  inFlight = 0
  deferred = 0
  requeued = 0
  timedOut = 0

  constructor(state: ChannelState) {
    this.state = state
  }
}

/** A node's last reported counters for a topic. */
class NodeTopic {
  /** Replaced if no node had the topic for a while. */
  state: TopicState
  round = 0
  messages = 0
  readonly channels = new Map<string, NodeChannel>()

  constructor(state: TopicState) {
    this.state = state
  }
}

/** The topics of one node, from sample to sample. */
export class NodeTopics {
  readonly #cluster: ClusterState
  readonly #address: string
  #topics = new Map<string, NodeTopic>()
  #startTime: number | undefined
  /** When counters were last read, by the clock of `take`. */
  #respondedAt: number | undefined
  /** Whether this sample's counters become the baseline for the next rates. */
  #isCounting = false
  /** This node's totals in its last sample. */
  totals = new QueueStats()
  /** Undefined until the node has responded. */
  report: NodeReport | undefined
  /** The resident size, or with NSQ's nsqd the heap. */
  memoryBytes: number | undefined

  constructor(cluster: ClusterState, address = '') {
    this.#cluster = cluster
    this.#address = address
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  /**
   * Adds a `/stats?format=json` response to the current round.
   *
   * @param now monotonic milliseconds.
   * @throws {ShapeError} before anything was added.
   */
  take(json: Json, now: number, times: RequestTimes = { sentMs: 0, receivedMs: 0 }): void {
    const stats = countersIn(json)
    const { topics, start_time: startTime } = stats
    this.report = reportOf(this.#address, stats, times)
    this.memoryBytes = stats.node?.memory_bytes ?? stats.memory?.heap_in_use_bytes
    const isFirst = this.#startTime !== startTime || this.#respondedAt === undefined
    if (isFirst) this.#topics = new Map()
    this.#isCounting = isFirst || !this.#cluster.isEarly
    const seconds = (now - (this.#respondedAt ?? now)) / 1_000
    const perMessage = isFirst || !this.#isCounting ? 0 : 1 / Math.max(seconds, 0.001)
    this.#startTime = startTime
    if (this.#isCounting) this.#respondedAt = now
    const totals = new QueueStats()
    for (const topic of topics ?? []) {
      // The records of finished jobs are neither backlog nor traffic.
      if (!isRecordTopic(topic.topic_name)) this.#takeTopic(topic, perMessage, totals)
    }
    this.#forgetGone()
    if (!this.#isCounting) totals.keepRates(this.totals)
    this.totals = totals
  }

  #takeTopic(json: TopicSnapshot, perMessage: number, node: QueueStats): void {
    const { round } = this.#cluster
    const name = json.topic_name
    let topic = this.#topics.get(name)
    if (topic === undefined) {
      topic = new NodeTopic(this.#cluster.topic(name))
      this.#topics.set(name, topic)
    } else if (topic.state.isGone) {
      topic.state = this.#cluster.topic(name)
    }
    topic.round = round
    const publish = growth(json.message_count, topic.messages) * perMessage
    if (this.#isCounting) topic.messages = json.message_count
    const { state } = topic
    state.touch(round)
    const sums = state.sums
    sums.nodes += 1
    sums.depth += json.depth
    sums.backendDepth += json.backend_depth
    sums.messages += json.message_count
    sums.publish += publish
    if (json.paused) sums.isPaused = true
    if (json.replicated === true) sums.replicatedNodes += 1
    sums.durability =
      sums.nodes === 1 ? json.durability : lowestLevel([sums.durability, json.durability])
    if (json.durability_gap !== undefined) sums.hasDurabilityGap = true
    sums.oldestMs = Math.max(sums.oldestMs, json.lag.oldest_ms ?? -1)
    state.addLatency(json.e2e_processing_latency)

    let fullest = json.depth
    let fullestOnDisk = json.backend_depth
    for (const channel of json.channels) {
      this.#takeChannel(topic, channel, perMessage, node)
      if (channel.depth > fullest) {
        fullest = channel.depth
        fullestOnDisk = channel.backend_depth
      }
    }
    node.depth += fullest
    node.backendDepth += fullestOnDisk
    node.messages += json.message_count
    node.publish += publish
    node.nodes = 1
  }

  #takeChannel(
    topic: NodeTopic,
    json: ChannelSnapshot,
    perMessage: number,
    node: QueueStats,
  ): void {
    const { round } = this.#cluster
    const name = json.channel_name
    let channel = topic.channels.get(name)
    const before = channel
    if (channel === undefined) {
      channel = new NodeChannel(topic.state.channel(name))
      topic.channels.set(name, channel)
    } else if (channel.state.isGone || topic.state.channels.get(name) !== channel.state) {
      channel.state = topic.state.channel(name)
    }
    channel.round = round
    const now: ChannelCounts = {
      messages: json.message_count,
      depth: json.depth,
      inFlight: json.in_flight_count,
      deferred: json.deferred_count,
      requeued: json.requeue_count,
      timedOut: json.timeout_count,
    }
    const grown = channelGrowth(now, before)
    const { state } = channel
    state.touch(round)
    const { sums } = state
    sums.nodes += 1
    sums.depth += now.depth
    sums.backendDepth += json.backend_depth
    sums.inFlight += now.inFlight
    sums.deferred += now.deferred
    sums.messages += now.messages
    sums.clients += json.client_count
    sums.publish += before === undefined ? 0 : growth(now.messages, before.messages) * perMessage
    sums.deliver += grown.deliver * perMessage
    sums.finish += grown.finish * perMessage
    sums.requeue += grown.requeue * perMessage
    sums.timeout += grown.timeout * perMessage
    if (json.paused) sums.isPaused = true
    sums.oldestMs = Math.max(sums.oldestMs, json.lag.oldest_ms ?? -1)
    state.addLatency(json.e2e_processing_latency)

    node.channels += 1
    node.clients += json.client_count
    node.inFlight += now.inFlight
    node.deferred += now.deferred
    node.deliver += grown.deliver * perMessage
    node.finish += grown.finish * perMessage
    node.requeue += grown.requeue * perMessage
    node.timeout += grown.timeout * perMessage

    if (!this.#isCounting) return
    channel.messages = now.messages
    channel.depth = now.depth
    channel.inFlight = now.inFlight
    channel.deferred = now.deferred
    channel.requeued = now.requeued
    channel.timedOut = now.timedOut
  }

  #forgetGone(): void {
    const { round } = this.#cluster
    for (const [name, topic] of this.#topics) {
      if (topic.round !== round) this.#topics.delete(name)
      else {
        for (const [channelName, channel] of topic.channels) {
          if (channel.round !== round) topic.channels.delete(channelName)
        }
      }
    }
  }
}
