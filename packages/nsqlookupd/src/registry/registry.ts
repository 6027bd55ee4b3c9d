import assert from 'node:assert/strict'

import { hostPort } from '@tsq/daemon'
import { type Departure, Departures, MAX_DEPARTED, type NodeAddress } from '@tsq/gossip'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import { type NodeIdentity, NodeList, RegisteredNode, TopicRecord } from './records.ts'

/** How often an nsqd pings. */
const PING_INTERVAL_MS = 15_000

/** The part of `performance` that the registry reads. Tests supply their own. */
export type Clock = Pick<typeof performance, 'now' | 'timeOrigin'>

export interface RegistryOptions {
  /** A node whose last ping is older is hidden. */
  readonly inactiveProducerTimeoutMs: number
  /** How long a tombstone hides a node from a topic. */
  readonly tombstoneLifetimeMs: number
  readonly maxRegistrationsPerPeer: number
  /** Limit on topics, channels and registrations of nodes together. */
  readonly maxRegistrations: number
}

/** Another registration would exceed a limit. Nothing was changed. */
export class RegistryFullError extends Error {
  override readonly name = 'RegistryFullError'
  readonly code = 'ERR_REGISTRY_FULL'
}

/** What a call has newly registered or unregistered. */
interface Change {
  readonly topic: boolean
  /** How many channels. */
  readonly channels: number
}

/**
 * Which nodes are registered for each topic and channel. A plain synchronous object: sockets, HTTP and time are elsewhere.
 *
 * Names stay when their nodes leave, so that the topology is remembered while a node is away. Ephemeral names go
 * with their last node.
 */
export class Registry {
  readonly #options: RegistryOptions
  readonly #clock: Clock
  readonly #onName: (topic: string, channel?: string) => void
  readonly #nodes = new Set<RegisteredNode>()
  readonly #departures = new Departures()
  readonly #topics = new Map<string, TopicRecord>()
  /** All topics, sorted; undefined after a topic was added or removed. */
  #sortedTopics: readonly TopicRecord[] | undefined
  #channelCount = 0
  #registrationCount = 0

  /** @param onName called for each topic and channel that is registered or created. */
  constructor(
    options: RegistryOptions,
    clock: Clock,
    onName: (topic: string, channel?: string) => void = () => undefined,
  ) {
    this.#options = options
    this.#clock = clock
    this.#onName = onName
  }

  get clock(): Clock {
    return this.#clock
  }

  get nodes(): ReadonlySet<RegisteredNode> {
    return this.#nodes
  }

  get topicCount(): number {
    return this.#topics.size
  }

  get channelCount(): number {
    return this.#channelCount
  }

  /** Pairs of a node and a topic or channel. */
  get registrationCount(): number {
    return this.#registrationCount
  }

  // ---- TCP commands ----

  addNode(identity: NodeIdentity): RegisteredNode {
    const node = new RegisteredNode(identity, this.#clock.now())
    this.#nodes.add(node)
    return node
  }

  /** Call when the node's connection has ended. */
  removeNode(node: RegisteredNode): void {
    if (!this.#nodes.delete(node)) return
    // The connection of a crashed machine lingers, so a node that came after its missed ping may be its successor.
    const concurrent = [...this.#nodes]
      .filter(({ connectedAt }) => connectedAt <= node.lastUpdate + PING_INTERVAL_MS)
      .map(({ identity }) => identity)
    this.#departures.add(node.identity, this.#clock.now(), concurrent, this.#topicsOf(node))
    for (const topic of node.topics()) this.#unregisterTopic(node, topic)
    assert.equal(node.registrations, 0)
  }

  /** Leaves out the topics from which a tombstone is retiring the node. */
  #topicsOf(node: RegisteredNode): string[] {
    return node
      .topics()
      .filter((topic) => !this.isTombstoned(topic.tombstonedAt(node)))
      .map(({ name }) => name)
  }

  ping(node: RegisteredNode): void {
    node.lastUpdate = this.#clock.now()
  }

  /**
   * Registers a node under a topic, and under a channel of it. If it is registered already, nothing changes,
   * tombstones included.
   *
   * @throws {RegistryFullError}
   */
  register(node: RegisteredNode, topicName: TopicName, channelName?: ChannelName): Change {
    assert.ok(this.#nodes.has(node), 'a node that left cannot register')
    const known = this.#topics.get(topicName)
    const nodes = channelName === undefined ? undefined : known?.channels.get(channelName)
    const isNewToTopic = known?.nodes.has(node) !== true
    const isNewToChannel = channelName !== undefined && nodes?.has(node) !== true
    const added = Number(isNewToTopic) + Number(isNewToChannel)
    if (added === 0) return { topic: false, channels: 0 }
    const isNewChannel = channelName !== undefined && nodes === undefined
    this.#checkNodeCapacity(node, added)
    this.#checkCapacity(added + Number(known === undefined) + Number(isNewChannel))

    const topic = known ?? this.#addTopic(topicName)
    if (isNewToChannel) (nodes ?? this.#addChannel(topic, channelName)).add(node)
    if (isNewToTopic) {
      topic.nodes.add(node)
      node.remember(topic)
    }
    this.#count(node, added)
    this.#onName(topicName, channelName)
    return { topic: isNewToTopic, channels: Number(isNewToChannel) }
  }

  /**
   * Removes a node from a channel, or from a topic and all its channels. An ephemeral name without nodes is
   * dropped.
   */
  unregister(node: RegisteredNode, topicName: TopicName, channelName?: ChannelName): Change {
    const topic = this.#topics.get(topicName)
    if (topic === undefined) return { topic: false, channels: 0 }
    if (channelName === undefined) return this.#unregisterTopic(node, topic)
    const nodes = topic.channels.get(channelName)
    if (nodes === undefined) return { topic: false, channels: 0 }
    return { topic: false, channels: this.#unregisterChannel(node, topic, channelName, nodes) }
  }

  #unregisterTopic(node: RegisteredNode, topic: TopicRecord): Change {
    let channels = 0
    for (const [name, nodes] of topic.channels) {
      if (nodes.has(node)) channels += this.#unregisterChannel(node, topic, name, nodes)
    }
    const wasRegistered = topic.nodes.delete(node)
    if (wasRegistered) {
      topic.forgetTombstone(node)
      node.topicCount -= 1
      this.#count(node, -1)
    }
    if (topic.nodes.size === 0 && isEphemeralName(topic.name)) this.#dropTopic(topic)
    return { topic: wasRegistered, channels }
  }

  #unregisterChannel(
    node: RegisteredNode,
    topic: TopicRecord,
    name: string,
    nodes: NodeList,
  ): number {
    const wasRegistered = nodes.delete(node)
    if (wasRegistered) this.#count(node, -1)
    if (nodes.size === 0 && isEphemeralName(name)) this.#dropChannel(topic, name, nodes)
    return Number(wasRegistered)
  }

  // ---- HTTP writes ----

  /** @throws {RegistryFullError} */
  createTopic(name: TopicName): void {
    if (!this.#topics.has(name)) {
      this.#checkCapacity(1)
      this.#addTopic(name)
    }
    this.#onName(name)
  }

  /** @throws {RegistryFullError} */
  createChannel(topicName: TopicName, channelName: ChannelName): void {
    const known = this.#topics.get(topicName)
    if (known?.channels.has(channelName) !== true) {
      this.#checkCapacity(known === undefined ? 2 : 1)
      this.#addChannel(known ?? this.#addTopic(topicName), channelName)
    }
    this.#onName(topicName, channelName)
  }

  /** Removes a topic, its channels and their registrations. The nodes are not notified. */
  deleteTopic(name: string): boolean {
    const topic = this.#topics.get(name)
    if (topic === undefined) return false
    this.#dropTopic(topic)
    return true
  }

  deleteChannel(topicName: string, channelName: string): boolean {
    const topic = this.#topics.get(topicName)
    const nodes = topic?.channels.get(channelName)
    if (topic === undefined || nodes === undefined) return false
    this.#dropChannel(topic, channelName, nodes)
    return true
  }

  /**
   * Hides the nodes with this HTTP address from one topic for a while. Another call restarts the time.
   *
   * @returns how many nodes were hidden.
   */
  tombstone(topicName: string, httpAddress: string): number {
    const topic = this.#topics.get(topicName)
    if (topic === undefined) return 0
    let count = 0
    for (const node of topic.nodes) {
      if (!node.hasHttpAddress(httpAddress)) continue
      topic.tombstone(node, this.#clock.now())
      count += 1
    }
    return count
  }

  // ---- Queries ----

  topic(name: string): TopicRecord | undefined {
    return this.#topics.get(name)
  }

  /** All topics, sorted by name. */
  topics(): readonly TopicRecord[] {
    return (this.#sortedTopics ??= [...this.#topics.values()].toSorted((a, b) =>
      a.name < b.name ? -1 : 1,
    ))
  }

  /**
   * The nodes that have disconnected recently, and have not returned here or among `others`. Also
   * the inactive ones, which lookups omit although they are connected.
   *
   * @param topic leaves out the nodes that did not have it.
   */
  departed(others: readonly NodeAddress[] = [], topic?: string): Departure[] {
    const now = this.#clock.now()
    const nodes = [...this.#nodes]
    const active = nodes.filter((node) => this.isActive(node)).map(({ identity }) => identity)
    const responding = new Set(
      [...active, ...others].map(({ broadcastAddress, httpPort }) =>
        hostPort(broadcastAddress, httpPort),
      ),
    )
    const silent = nodes
      .filter((node) => !this.isActive(node))
      .filter((node) => topic === undefined || this.#topicsOf(node).includes(topic))
      .flatMap(({ identity, lastUpdate }) =>
        this.#departures.ofSilent(identity, now - lastUpdate, topic),
      )
      .filter(({ node }) => !responding.has(node))
    const present = [...nodes.map(({ identity }) => identity), ...others]
    return [...this.#departures.list(present, now, topic), ...silent].slice(-MAX_DEPARTED)
  }

  /** Records that the node with this HTTP address is gone for good. Returns whether it was known. */
  forget(node: string): boolean {
    return this.#departures.forget(
      node,
      Array.from(this.#nodes, ({ identity }) => identity),
    )
  }

  isActive(node: RegisteredNode): boolean {
    return this.#clock.now() - node.lastUpdate <= this.#options.inactiveProducerTimeoutMs
  }

  /** Whether a tombstone set at this moment still hides its node. */
  isTombstoned(tombstonedAt: number): boolean {
    return this.#clock.now() - tombstonedAt < this.#options.tombstoneLifetimeMs
  }

  // ---- Bookkeeping ----

  #addTopic(name: string): TopicRecord {
    const topic = new TopicRecord(name)
    this.#topics.set(name, topic)
    this.#sortedTopics = undefined
    return topic
  }

  #addChannel(topic: TopicRecord, name: string): NodeList {
    const nodes = new NodeList()
    topic.channels.set(name, nodes)
    this.#channelCount += 1
    return nodes
  }

  #dropTopic(topic: TopicRecord): void {
    for (const [name, nodes] of topic.channels) this.#dropChannel(topic, name, nodes)
    for (const node of topic.nodes) {
      node.topicCount -= 1
      this.#count(node, -1)
    }
    topic.nodes.clear()
    this.#topics.delete(topic.name)
    this.#sortedTopics = undefined
  }

  #dropChannel(topic: TopicRecord, name: string, nodes: NodeList): void {
    for (const node of nodes) this.#count(node, -1)
    topic.channels.delete(name)
    this.#channelCount -= 1
  }

  #count(node: RegisteredNode, change: number): void {
    node.registrations += change
    this.#registrationCount += change
  }

  #checkNodeCapacity(node: RegisteredNode, more: number): void {
    const { maxRegistrationsPerPeer } = this.#options
    if (node.registrations + more <= maxRegistrationsPerPeer) return
    throw new RegistryFullError(
      `too many registrations for one peer, the limit is ${maxRegistrationsPerPeer}`,
    )
  }

  #checkCapacity(more: number): void {
    const { maxRegistrations } = this.#options
    const used = this.#topics.size + this.#channelCount + this.#registrationCount
    if (used + more <= maxRegistrations) return
    throw new RegistryFullError(`too many registrations, the limit is ${maxRegistrations}`)
  }
}
