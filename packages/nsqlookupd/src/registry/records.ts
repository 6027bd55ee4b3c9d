// The registry's node and topic records, which refer to each other.

import { goJson } from '@tsq/daemon'

/** The fields of an nsqd's IDENTIFY, and its remote address. */
export interface NodeIdentity {
  /** The socket's `ip:port`. */
  readonly remoteAddress: string
  readonly hostname: string
  readonly broadcastAddress: string
  readonly tcpPort: number
  readonly httpPort: number
  readonly version: string
  readonly topologyZone: string
  readonly topologyRegion: string
}

const SWEEP_SLACK = 32

/** An nsqd known to nsqlookupd, that is one identified connection. An nsqd with two connections is two of these. */
export class RegisteredNode {
  readonly identity: NodeIdentity
  /** Every topic it is registered under, and some it no longer is: see `remember`. */
  #topics: TopicRecord[] = []
  /** How many topics it is registered under. */
  topicCount = 0
  /** Topics and channels it is registered under. */
  registrations = 0
  /** When it last sent IDENTIFY or PING, by the registry's clock. */
  lastUpdate: number
  readonly connectedAt: number
  /**
   * Its fields as `/lookup` and `/nodes` show them, without the braces. They never change, and `/lookup` is
   * requested all the time (bench/lookup.ts).
   */
  readonly jsonFields: string

  constructor(identity: NodeIdentity, now: number) {
    this.identity = identity
    this.lastUpdate = now
    this.connectedAt = now
    this.jsonFields = goJson({
      remote_address: identity.remoteAddress,
      hostname: identity.hostname,
      broadcast_address: identity.broadcastAddress,
      tcp_port: identity.tcpPort,
      http_port: identity.httpPort,
      version: identity.version,
      topology_zone: identity.topologyZone,
      topology_region: identity.topologyRegion,
    }).slice(1, -1)
  }

  /**
   * Adds a topic to the list. Unregistered topics are removed lazily, once they make up half of the list, because
   * removing each would take linear time.
   */
  remember(topic: TopicRecord): void {
    this.#topics.push(topic)
    this.topicCount += 1
    if (this.#topics.length < 2 * this.topicCount + SWEEP_SLACK) return
    this.#topics = this.topics()
  }

  /** Every topic it is registered under. Its channels all belong to these topics. */
  topics(): TopicRecord[] {
    return [...new Set(this.#topics)].filter((topic) => topic.nodes.has(this))
  }

  /** Whether `address`, as in `/topic/tombstone`, is its `broadcast_address:http_port`, with brackets or without. */
  hasHttpAddress(address: string): boolean {
    const { broadcastAddress, httpPort } = this.identity
    const host = broadcastAddress.replace(/^\[(.*)\]$/, '$1')
    return address === `${host}:${httpPort}` || address === `[${host}]:${httpPort}`
  }
}

/** Stands for a tombstone that was never set. */
export const NO_TOMBSTONE = Number.NEGATIVE_INFINITY

/**
 * Nodes in the order they came. It is an array, because a hundred nodes with a thousand topics need 100,000
 * entries: each takes 8 bytes here, and 40 or more in a Set or Map (bench/lookup.ts). Searching a few hundred is
 * fast.
 */
export class NodeList {
  #nodes: RegisteredNode[] = []

  get size(): number {
    return this.#nodes.length
  }

  has(node: RegisteredNode): boolean {
    return this.#nodes.includes(node)
  }

  /** @param node must not be in the list. */
  add(node: RegisteredNode): void {
    this.#nodes.push(node)
  }

  /** @returns whether it was in the list. */
  delete(node: RegisteredNode): boolean {
    const at = this.#nodes.indexOf(node)
    if (at === -1) return false
    this.#nodes.splice(at, 1)
    return true
  }

  clear(): void {
    this.#nodes = []
  }

  [Symbol.iterator](): Iterator<RegisteredNode> {
    return this.#nodes[Symbol.iterator]()
  }
}

/** A topic as nsqlookupd remembers it, with or without nodes. */
export class TopicRecord {
  readonly name: string
  /** The nodes that carry it. */
  readonly nodes = new NodeList()
  /** Its channels, each with the nodes that carry it. All of them carry the topic too. */
  readonly channels = new Map<string, NodeList>()
  /** When its nodes were tombstoned; most topics never have any. */
  #tombstones: Map<RegisteredNode, number> | undefined

  constructor(name: string) {
    this.name = name
  }

  tombstone(node: RegisteredNode, at: number): void {
    this.#tombstones ??= new Map()
    this.#tombstones.set(node, at)
  }

  forgetTombstone(node: RegisteredNode): void {
    this.#tombstones?.delete(node)
    if (this.#tombstones?.size === 0) this.#tombstones = undefined
  }

  /** {@link NO_TOMBSTONE} where there is none. */
  tombstonedAt(node: RegisteredNode): number {
    return this.#tombstones?.get(node) ?? NO_TOMBSTONE
  }
}
