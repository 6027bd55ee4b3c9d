import { goJson, hostPort } from '@tsq/daemon'
import { isEphemeralName } from '@tsq/protocol'

import { Departures } from './departures.ts'
import type { NodeMeta } from './node-meta.ts'
import { Names } from './names.ts'

/** The topics of a node, each with its channels. */
export type Topics = ReadonlyMap<string, ReadonlySet<string>>

/** A change of one topic or channel. `channel` is empty for the topic itself. */
export interface Change {
  readonly topic: string
  readonly channel: string
  /** `had`: the node has it. `gone`: the node deleted it, and the name too. `known`: only registers the name. */
  readonly kind: 'had' | 'gone' | 'known'
  readonly at: number
}

/** A node with its list of topics and channels. */
export class KnownNode {
  readonly name: string
  readonly about: NodeMeta
  /** Its fields as `/lookup` and `/nodes` show them, without the braces. */
  readonly jsonFields: string
  /** `host:port` of its TCP listener. */
  readonly address: string
  /** Alive or suspected. */
  isAlive = true
  /** When its list was last requested, and when it was declared dead, in Unix milliseconds. */
  requestedAt = 0
  goneAt = 0
  /** Incremented by every change to its list; 0 until the list is received. */
  version = 0
  /** The highest version announced. It may be ahead of the list. */
  latestVersion = 0
  #topics = new Map<string, Set<string>>()
  #size = 0

  /** @param remoteAddress `ip:port` of its member */
  constructor(name: string, about: NodeMeta, remoteAddress: string) {
    this.name = name
    this.about = about
    this.address = hostPort(about.broadcastAddress, about.tcpPort)
    this.jsonFields = goJson({
      remote_address: remoteAddress,
      hostname: about.hostname,
      broadcast_address: about.broadcastAddress,
      tcp_port: about.tcpPort,
      http_port: about.httpPort,
      version: about.version,
      topology_zone: about.topologyZone,
      topology_region: about.topologyRegion,
    }).slice(1, -1)
  }

  get topics(): Map<string, Set<string>> {
    return this.#topics
  }

  set topics(topics: Map<string, Set<string>>) {
    this.#topics = topics
    this.#size = sizeOf(topics)
  }

  /** How many topics and channels it has. */
  get size(): number {
    return this.#size
  }

  apply({ topic, channel, kind }: Change): void {
    if (kind === 'known') return
    const channels = this.#topics.get(topic)
    const before = channels === undefined ? 0 : 1 + channels.size
    if (kind === 'had') {
      const all = channels ?? new Set()
      if (channel !== '') all.add(channel)
      this.#topics.set(topic, all)
      this.#size += 1 + all.size - before
    } else if (channel === '') {
      this.#topics.delete(topic)
      this.#size -= before
    } else if (channels?.delete(channel) === true) this.#size--
  }
}

/** How many topics and channels a node has. */
export function sizeOf(topics: Topics): number {
  let size = topics.size
  for (const channels of topics.values()) size += channels.size
  return size
}

/** All gossiping nodes with their topics and channels, and the names that outlive them. Serves nsqlookupd's queries. */
export class Directory {
  readonly names = new Names()
  readonly nodes = new Map<string, KnownNode>()
  /** In Unix time. */
  readonly departures = new Departures()

  /** The nodes to return to clients. Of two with the same address, the older must be gone and is omitted. */
  listed(): KnownNode[] {
    const byAddress = new Map<string, KnownNode>()
    for (const node of this.nodes.values()) {
      if (!node.isAlive || node.about.tcpPort === 0) continue
      const other = byAddress.get(node.address)
      if (other === undefined || other.about.startedAt < node.about.startedAt) {
        byAddress.set(node.address, node)
      }
    }
    return [...byAddress.values()]
  }

  /** Records that the node with this HTTP address is gone for good. Returns whether it was known. */
  forget(node: string): boolean {
    return this.departures.forget(
      node,
      this.listed().map(({ about }) => about),
    )
  }

  /** Records that the node with this HTTP address has said that it leaves empty. */
  retire(node: string): void {
    this.departures.retire(
      node,
      this.listed().map(({ about }) => about),
    )
  }

  isKnown(topic: string): boolean {
    return this.names.isKnown(topic) || this.listed().some(({ topics }) => topics.has(topic))
  }

  /** Sorted. */
  topics(): string[] {
    const names = new Set(this.names.topics())
    for (const { topics } of this.listed()) for (const name of topics.keys()) names.add(name)
    return [...names].toSorted()
  }

  /** Sorted. */
  channels(topic: string): string[] {
    const names = new Set(this.names.channels(topic))
    for (const { topics } of this.listed()) {
      for (const name of topics.get(topic) ?? []) names.add(name)
    }
    return [...names].toSorted()
  }

  /** The durable channels to create with a new topic, so that they miss none of its messages. */
  durableChannels(topic: string): string[] {
    return this.channels(topic).filter((name) => !isEphemeralName(name))
  }
}
