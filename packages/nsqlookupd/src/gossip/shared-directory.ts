import { type Departure, type GossipMember, nodeFields } from '@tsq/gossip'
import { goJson, hostPort, type HttpRequest } from '@tsq/daemon'

import type { RegisteredNode, TopicRecord } from '../registry/records.ts'
import type { Registry } from '../registry/registry.ts'
import { registeredNodes } from '../registry/views.ts'

/**
 * The directory of an nsqlookupd that gossips: gossip members, plus nodes that are only registered here. A name without
 * a registered node is listed only while gossip knows it, because a member may have deleted it.
 */
export class SharedDirectory {
  readonly #registry: Registry
  readonly #gossip: GossipMember

  constructor(registry: Registry, gossip: GossipMember) {
    this.#registry = registry
    this.#gossip = gossip
  }

  topics(): string[] {
    const registered = this.#registry.topics().filter(({ nodes }) => nodes.size > 0)
    const names = new Set([
      ...registered.map(({ name }) => name),
      ...this.#gossip.directory.topics(),
    ])
    return [...names].toSorted()
  }

  channels(topic: string): string[] {
    const names = new Set(this.#gossip.directory.channels(topic))
    for (const [name, nodes] of this.#registry.topic(topic)?.channels ?? []) {
      if (nodes.size > 0) names.add(name)
    }
    return [...names].toSorted()
  }

  /** Undefined for an unknown topic. */
  lookupJson(name: string): string | undefined {
    const { directory } = this.#gossip
    const topic = this.#registry.topic(name)
    const isRegistered = topic !== undefined && topic.nodes.size > 0
    if (!isRegistered && !directory.isKnown(name)) return undefined
    const members = directory.listed().filter(({ topics }) => topics.has(name))
    const nodes = [...members, ...(isRegistered ? this.#registeredOnly(topic) : [])]
    const producers = nodes.map(({ jsonFields }) => `{${jsonFields}}`)
    return `{"channels":${goJson(this.channels(name))},"producers":[${producers.join(',')}]}`
  }

  nodesJson(onlyTopic?: string): string {
    const members = this.#gossip.directory
      .listed()
      .map((node) => `{${nodeFields(node, onlyTopic)}}`)
    const others = registeredNodes(this.#registry, this.#isMember(), onlyTopic)
    return `{"producers":[${[...members, ...others].join(',')}]}`
  }

  /** A node that is still a member, or still registered, has not left. */
  departed(topic?: string): Departure[] {
    const { directory } = this.#gossip
    const members = directory.listed().map(({ about }) => about)
    const registered = Array.from(this.#registry.nodes, ({ identity }) => identity)
    const all = [
      ...this.#registry.departed(members, topic),
      ...directory.departures.list([...members, ...registered], Date.now(), topic),
    ]
    return [...new Map(all.map((one) => [one.node, one])).values()]
  }

  /** Records that a member is gone for good. Returns whether it was known. */
  forget(node: string): boolean {
    return this.#gossip.directory.forget(node)
  }

  /** Registers a name throughout the cluster. */
  add(topic: string, channel = ''): void {
    if (!this.#gossip.directory.names.isKnown(topic, channel)) {
      this.#gossip.change('known', topic, channel)
    }
  }

  /** Deletes a name throughout the cluster. Returns whether it was listed. */
  delete(topic: string, channel = ''): boolean {
    const names = channel === '' ? this.topics() : this.channels(topic)
    if (this.#gossip.directory.names.isKnown(topic, channel)) {
      this.#gossip.change('gone', topic, channel)
    }
    return names.includes(channel || topic)
  }

  /** Relays a tombstone to a gossip member. */
  tombstone(topic: string, node: string, sender?: HttpRequest): Promise<void> {
    return this.#gossip.tombstones.add(topic, node, true, sender)
  }

  #registeredOnly(topic: TopicRecord): RegisteredNode[] {
    const registry = this.#registry
    const isMember = this.#isMember()
    return [...topic.nodes].filter(
      (node) =>
        registry.isActive(node) &&
        !registry.isTombstoned(topic.tombstonedAt(node)) &&
        !isMember(node),
    )
  }

  /** Returns a predicate: whether a registered node is also a gossip member. */
  #isMember(): (node: RegisteredNode) => boolean {
    const addresses = new Set(this.#gossip.directory.listed().map(({ address }) => address))
    return ({ identity }) => addresses.has(hostPort(identity.broadcastAddress, identity.tcpPort))
  }
}
