// Hot: sends a pool's publishes to partitioned topics through one node, the gateway.
//
// Any node forwards such a publish to its partition's leader. Spread over all nodes, awaited
// publishes reach a leader in many small batches, and each replicated record costs far more than
// the messages in it. On one connection they are answered together and come back together, so the
// records are full. See docs/dev/partitions.md#the-gateway-of-a-pool.
//
// A publish is "diverted" when it goes to the gateway instead of the node that the pool would
// otherwise use.

import { homeOf } from '@tsq/protocol'
import type { Link } from './link.ts'
import type { Pipeline } from './pipeline.ts'
import type { PoolSettings } from './pool-options.ts'
import type { Destination, Publish } from './publish.ts'

/**
 * With more in flight at the gateway, batches are large anyway, and the other nodes share the work.
 */
const MAX_MESSAGES = 1_024
const MAX_BYTES = 1024 * 1024
/**
 * How long the gateway's tag counts. The topic may since have been deleted, and created again
 * without partitions.
 */
const FRESH_MS = 1_000
/**
 * How long nothing is diverted after a publish has come back unacknowledged. A node may still be
 * forwarding it.
 */
const SUSPENDED_MS = 60_000
/** Per connection. Beyond it, the tags are forgotten and learned again. */
const MAX_TOPICS = 1_000

/** The last acknowledgement for a topic on a connection. */
interface Seen {
  tag: number
  atMs: number
}

export class PoolGateway {
  /** Undefined until a node has reported a partitioned topic. */
  link: Link | undefined
  /** Whether any node ever has. */
  hasSeenPartitions = false
  readonly #maxMessages: number
  readonly #maxBytes: number
  /** Makes different pools choose different gateways. */
  readonly #salt = String(Math.random())
  /** For each connection that has sent a tag, by topic. */
  readonly #seen = new Map<Link, Map<string, Seen>>()
  /**
   * By topic and key, the node at which a diverted publish went unacknowledged. That node keeps the
   * order of what it forwards, but a publish through another could overtake it. Only keys that were
   * in flight at the gateway are added, and no other is diverted until they have been removed.
   */
  readonly #pins = new Map<string, Destination>()
  #suspendedUntilMs = -Infinity

  constructor({ maxPendingMessages, maxPendingBytes }: PoolSettings) {
    this.#maxMessages = Math.min(MAX_MESSAGES, maxPendingMessages)
    this.#maxBytes = Math.min(MAX_BYTES, maxPendingBytes)
  }

  /**
   * The gateway, if it may send the publish now in place of `usual`, which is connected.
   *
   * @param links the pool's nodes.
   */
  insteadOf(usual: Link, publish: Publish, links: readonly Link[]): Link | undefined {
    const { link } = this
    if (link?.pipeline === undefined || link === usual) return undefined
    const seen = this.#seen.get(link)?.get(publish.topic)
    if (seen === undefined || !this.#hasRoom(link.pipeline, publish)) return undefined
    if (this.#seen.get(usual)?.get(publish.topic)?.tag !== seen.tag) return undefined
    const nowMs = performance.now()
    if (nowMs - seen.atMs > FRESH_MS || nowMs < this.#suspendedUntilMs) return undefined
    return links.includes(link) ? link : undefined
  }

  /** Whether a connected node has reported the topic as partitioned. */
  isPartitioned(topic: string): boolean {
    if (this.#seen.size === 0) return false
    for (const topics of this.#seen.values()) if (topics.has(topic)) return true
    return false
  }

  #hasRoom({ messages, bytes }: Pipeline, publish: Publish): boolean {
    if (messages + publish.messages > this.#maxMessages) return false
    return bytes + publish.bodyBytes <= this.#maxBytes
  }

  /**
   * The node to which the key of a publish is pinned. It may be connecting.
   *
   * @param links the nodes that can take the publish.
   */
  pinOf(publish: Publish, links: readonly Link[]): Link | undefined {
    const pins = this.#pins
    if (pins.size === 0) return undefined
    if (performance.now() >= this.#suspendedUntilMs) {
      // Publishes may be waiting for a node that is connecting, and later ones would overtake them.
      for (const [name, link] of pins) if (!isConnecting(link)) pins.delete(name)
    }
    const name = pinName(publish)
    const pinned = pins.get(name)
    if (pinned === undefined) return undefined
    for (const link of links) if (link === pinned && !link.isDown) return link
    pins.delete(name)
    return undefined
  }

  onAcknowledged(publish: Publish, link: Link): void {
    if (this.#pins.size > 0 && publish.key !== undefined) this.#pins.delete(pinName(publish))
    const tag = link.pipeline?.connection.partitionTag
    if (tag !== undefined) this.#learn(link, publish.topic, tag)
    else if (this.link !== undefined) this.#seen.get(link)?.delete(publish.topic)
  }

  /**
   * The publish has failed, or was handed back unread. nsqd may have forwarded even an unread one
   * to another partition.
   */
  onUnacknowledged(publish: Publish): void {
    this.#suspendedUntilMs = performance.now() + SUSPENDED_MS
    if (publish.divertedTo !== undefined) this.#pins.set(pinName(publish), publish.divertedTo)
  }

  /** The next connection to that address may lead to another process. */
  onDisconnected(link: Link): void {
    if (this.#seen.delete(link)) this.#choose()
  }

  #learn(link: Link, topic: string, tag: number): void {
    let topics = this.#seen.get(link)
    if (topics === undefined) {
      this.#seen.set(link, (topics = new Map()))
      this.hasSeenPartitions = true
      this.#choose()
    }
    const seen = topics.get(topic)
    if (seen === undefined) {
      if (topics.size >= MAX_TOPICS) topics.clear()
      topics.set(topic, { tag, atMs: performance.now() })
    } else {
      seen.tag = tag
      seen.atMs = performance.now()
    }
  }

  #choose(): void {
    this.link = homeOf(this.#salt, [...this.#seen.keys()])
  }
}

function pinName({ topic, key }: Publish): string {
  return `${topic} ${key!}`
}

function isConnecting(link: Destination): boolean {
  return link.pipeline === undefined && link.state !== 'closed' && !link.isDown
}
