import type { NodeMeta } from './node-meta.ts'
import { type Change, Directory, KnownNode, sizeOf, type Topics } from './directory.ts'
import {
  decodeMessage,
  decodeState,
  encodeChange,
  encodeMessage,
  encodeState,
  isDrained,
  type Message,
} from './messages.ts'
import { Names, type NameTimes } from './names.ts'

/** A node may have died this long before it is declared dead, and may have returned meanwhile at a new address. */
const MAX_DETECTION_MS = 60_000

/** Larger batches of changes are not sent; the other nodes request the whole list instead. */
const MAX_CHANGES = 256
/** Maximum number of topics and channels over all nodes. That many take about 600 MB. */
const MAX_LISTED = 2_000_000
const REQUEST_INTERVAL_MS = 1_000
/** How long the list of a dead node is kept, in case it returns. */
const KEEP_DEAD_MS = 600_000
/**
 * Timestamps further ahead are rejected, because the logical clock would follow them and overflow. The limit is
 * generous, since a node's clock may still be at 1970.
 */
const MAX_AHEAD_MS = 100 * 365 * 24 * 3_600_000
/** Excludes the node's name. */
const CHANGES_HEADER_BYTES = 7

/** The clock and the transport. */
export interface GossipContext {
  /** Unix milliseconds. */
  now(): number
  /** Runs a callback after the current task. */
  soon(run: () => void): void
  /** Maximum size of a broadcast. */
  packetBytes(): number
  /** Best-effort delivery to all other nodes. */
  broadcast(bytes: Uint8Array): void
  /** Queues a message of any size for one node, replacing a queued one of the same kind. Delivery may fail. */
  send(node: string, kind: string, write: () => Uint8Array): void
}

/**
 * Synchronizes this node's directory with the others. Each node owns a versioned list of its topics and channels, and
 * broadcasts every change. A node that sees a gap in the versions requests the whole list.
 */
export class Gossip {
  readonly directory = new Directory()
  readonly #context: GossipContext
  readonly #maxListed: number
  #self: KnownNode | undefined
  /** Hybrid logical clock: the highest timestamp seen. A local change is stamped later than everything this node knows. */
  #latest = 0
  #pending: Change[] = []

  constructor(context: GossipContext, maxListed = MAX_LISTED) {
    this.#context = context
    this.#maxListed = maxListed
  }

  /** @param topics those of this node */
  start(name: string, about: NodeMeta, remoteAddress: string, topics: Topics): void {
    const self = new KnownNode(name, about, remoteAddress)
    self.version = 1
    self.topics = new Map([...topics].map(([topic, channels]) => [topic, new Set(channels)]))
    this.#self = self
    this.directory.nodes.set(name, self)
    this.#remember(self.topics, this.#time())
  }

  // ---- Local changes ----

  /**
   * Applies and broadcasts a local change: this node now has a topic or channel (`had`), has deleted one (`gone`),
   * which deletes the name everywhere, or a client has registered a name (`known`).
   */
  change(kind: Change['kind'], topic: string, channel = ''): void {
    const self = this.#self
    // Not started yet: `start` receives the current topics.
    if (self === undefined) return
    const change = { kind, topic, channel, at: this.#time() }
    self.apply(change)
    self.version++
    this.#learn(change)
    this.#pending.push(change)
    if (this.#pending.length === 1) this.#context.soon(() => this.#broadcastChanges(self))
  }

  #broadcastChanges(self: KnownNode): void {
    const pending = this.#pending
    this.#pending = []
    let version = self.version - pending.length
    for (const changes of pending.length > MAX_CHANGES ? [[]] : this.#inPackets(pending, self)) {
      version = changes.length === 0 ? self.version : version + changes.length
      this.#context.broadcast(encodeMessage({ kind: 'changes', node: self.name, version, changes }))
    }
  }

  #inPackets(changes: readonly Change[], { name }: KnownNode): Change[][] {
    const room = this.#context.packetBytes() - CHANGES_HEADER_BYTES - Buffer.byteLength(name)
    const packets: Change[][] = []
    let left = 0
    for (const change of changes) {
      const { length } = encodeChange(change)
      if (length > left) {
        packets.push([])
        left = room
      }
      packets.at(-1)!.push(change)
      left -= length
    }
    return packets
  }

  // ---- Membership ----

  /** A node joined, returned or updated its metadata. */
  nodeJoined(name: string, about: NodeMeta, remoteAddress: string): void {
    const node = new KnownNode(name, about, remoteAddress)
    const before = this.directory.nodes.get(name)
    if (before !== undefined) {
      node.topics = before.topics
      node.version = before.version
    }
    this.directory.nodes.set(name, node)
    // The node replies with its own list.
    if (before?.isAlive !== true) this.#sendList(node)
  }

  nodeDied(name: string): void {
    const node = this.directory.nodes.get(name)
    if (node === undefined) return
    node.isAlive = false
    node.goneAt = this.#context.now()
    const aliveAt = Math.max(node.about.startedAt, node.goneAt - MAX_DETECTION_MS)
    const concurrent = this.#present.filter(({ startedAt }) => startedAt <= aliveAt)
    this.directory.departures.add(node.about, node.goneAt, concurrent, topicsOf(node))
  }

  nodeLeft(name: string): void {
    const { nodes, departures } = this.directory
    const node = nodes.get(name)
    if (node !== undefined)
      departures.add(node.about, this.#context.now(), this.#present, topicsOf(node))
    nodes.delete(name)
  }

  get #present(): NodeMeta[] {
    return this.directory.listed().map(({ about }) => about)
  }

  // ---- Incoming messages ----

  /** @throws {RangeError} for an invalid message, without changing any state. */
  receive(bytes: Uint8Array): void {
    const message = decodeMessage(bytes, this.#context.now() + MAX_AHEAD_MS)
    switch (message.kind) {
      case 'changes':
        if (isDrained(message)) return this.directory.retire(message.node)
        return this.#receiveChanges(message)
      case 'ask':
        return this.#respond(message)
      case 'list':
        return this.#receiveList(message)
      case 'names':
        return this.#merge(message.names)
    }
  }

  /** This node's state for a push/pull sync. @param join whether either node is joining. */
  state(join: boolean): Uint8Array {
    this.#sweep()
    const { names, nodes } = this.directory
    const here = [...nodes.values()].filter(({ isAlive, version }) => isAlive && version > 0)
    return encodeState({
      node: this.#self?.name ?? '',
      digest: names.digest,
      versions: new Map(here.map(({ name, version }) => [name, version])),
      names: join ? names.all() : [],
    })
  }

  /** @throws {RangeError} for an invalid message, without changing any state. */
  receiveState(bytes: Uint8Array, join: boolean): void {
    const { node, digest, versions, names } = decodeState(bytes, this.#context.now() + MAX_AHEAD_MS)
    this.#merge(names)
    if (!join && digest !== this.directory.names.digest) this.#request(node, true)
    for (const [name, version] of versions) {
      const known = this.directory.nodes.get(name)
      if (known !== undefined && version > known.version) this.#requestList(known)
    }
  }

  #receiveChanges({ node, version, changes }: Message & { readonly kind: 'changes' }): void {
    const known = this.directory.nodes.get(node)
    if (known === this.#self) return
    // Each may be a new topic with a channel.
    this.#checkCapacity(2 * changes.length)
    for (const change of changes) this.#learn(change)
    if (known === undefined || version <= known.version) return
    known.latestVersion = Math.max(known.latestVersion, version)
    const missing = version - known.version
    if (known.version === 0 || missing > changes.length) return this.#requestList(known)
    for (const change of changes.slice(-missing)) known.apply(change)
    known.version = version
  }

  #receiveList({ node, version, at, known, topics }: Message & { readonly kind: 'list' }): void {
    const from = this.directory.nodes.get(node)
    const self = this.#self
    if (from === undefined || self === undefined || from === self) return
    const isNewer = version > from.version
    if (version >= from.version) {
      this.#checkCapacity(sizeOf(topics) - from.size)
      from.version = version
      from.topics = topics
    }
    if (isNewer) {
      // The node responds, so allow another request at once: changes that overtook this list may be missing.
      from.requestedAt = 0
      if (version < from.latestVersion) this.#requestList(from)
    }
    this.#observeTime(at)
    this.#remember(topics, at)
    // A higher version is forged. Replying to it could loop forever if the other node was deceived too.
    if (known < self.version) this.#sendList(from)
  }

  /** @throws {RangeError} */
  #checkCapacity(more: number): void {
    let size = more
    for (const node of this.directory.nodes.values()) size += node.size
    if (size <= this.#maxListed) return
    throw new RangeError(`over ${this.#maxListed} topics and channels in the cluster`)
  }

  #respond({ node, wantsNames }: Message & { readonly kind: 'ask' }): void {
    const { nodes, names } = this.directory
    const from = nodes.get(node)
    if (from === undefined) return
    if (!wantsNames) return this.#sendList(from)
    this.#context.send(node, 'names', () => encodeMessage({ kind: 'names', names: names.all() }))
  }

  #sendList({ name }: KnownNode): void {
    const self = this.#self
    if (self === undefined) return
    this.#context.send(name, 'list', () => {
      const { name: node, version, topics } = self
      const known = this.directory.nodes.get(name)?.version ?? 0
      return encodeMessage({ kind: 'list', node, version, at: this.#time(), known, topics })
    })
  }

  #requestList(node: KnownNode): void {
    const now = this.#context.now()
    if (!node.isAlive || now - node.requestedAt < REQUEST_INTERVAL_MS) return
    node.requestedAt = now
    this.#request(node.name, false)
  }

  #request(target: string, wantsNames: boolean): void {
    const node = this.#self?.name
    if (node === undefined) return
    const kind = wantsNames ? 'ask for names' : 'ask for list'
    this.#context.send(target, kind, () => encodeMessage({ kind: 'ask', node, wantsNames }))
  }

  // ---- Names ----

  #learn({ kind, topic, channel, at }: Change): void {
    const { names } = this.directory
    this.#observeTime(at)
    if (kind !== 'gone') return names.had(topic, channel, at)
    names.deleted(topic, channel, at)
    const channels = this.#self?.topics.get(topic)
    if (channels !== undefined) this.#reassert(topic, channels)
  }

  #remember(topics: Topics, at: number): void {
    const { names } = this.directory
    for (const [topic, channels] of topics) {
      names.had(topic, '', at)
      for (const channel of channels) names.had(topic, channel, at)
    }
  }

  #merge(all: Iterable<NameTimes>): void {
    for (const times of all) {
      this.#observeTime(Math.max(times.had, times.deleted))
      this.directory.names.merge(times)
    }
    for (const [topic, channels] of this.#self?.topics ?? []) this.#reassert(topic, channels)
  }

  /** Announces again any names that this node still has but another node has deleted. */
  #reassert(topic: string, channels: ReadonlySet<string>): void {
    const { names } = this.directory
    if (names.isFull) return
    for (const channel of ['', ...channels]) {
      if (Names.has(topic, channel) && !names.isKnown(topic, channel)) {
        this.change('had', topic, channel)
      }
    }
  }

  // ---- Time ----

  #time(): number {
    this.#latest = Math.max(this.#context.now(), this.#latest + 1)
    return this.#latest
  }

  #observeTime(at: number): void {
    this.#latest = Math.max(this.#latest, at)
  }

  #sweep(): void {
    const { names, nodes } = this.directory
    const now = this.#context.now()
    names.sweep(now)
    for (const node of nodes.values()) {
      if (!node.isAlive && now - node.goneAt > KEEP_DEAD_MS) nodes.delete(node.name)
    }
  }
}

/** Undefined unless the node's latest list has arrived. */
function topicsOf({ version, latestVersion, topics }: KnownNode): string[] | undefined {
  return version > 0 && version >= latestVersion ? [...topics.keys()] : undefined
}
