import type { NodeAbout } from './about.ts'
import { type Change, Directory, KnownNode, sizeOf, type Topics } from './directory.ts'
import {
  decodeMessage,
  decodeState,
  encodeChange,
  encodeMessage,
  encodeState,
  type Message,
} from './messages.ts'
import { Names, type NameTimes } from './names.ts'

/** More changes at once aren't sent; the others then ask for the whole list. */
const MAX_CHANGES = 256
/** More topics and channels than this, of all nodes together, aren't believed. They need some 600 MB at most. */
const MAX_LISTED = 2_000_000
const ASK_AGAIN_AFTER_MS = 1_000
/** How long the list of a dead node is kept, in case that it comes back. */
const KEEP_DEAD_MS = 600_000
/** Clocks may be wrong, even at 1970. Times that are further ahead than this would be followed until there are no later ones. */
const MAX_AHEAD_MS = 100 * 365 * 24 * 3_600_000
/** Besides the node's name. */
const CHANGES_HEADER_BYTES = 7

/** How a node reaches the others. */
export interface GossipWorld {
  /** Milliseconds since 1970. */
  now(): number
  /** Runs something when what is being done now is over. */
  soon(run: () => void): void
  /** The most bytes that `tellAll` takes. */
  packetBytes(): number
  /** Tells every other node at once. Some may miss it. */
  tellAll(bytes: Uint8Array): void
  /** Tells one node something of any length, when its turn comes. One of a kind is enough. It may fail. */
  tell(node: string, kind: string, write: () => Uint8Array): void
}

/**
 * Keeps the directory of one node like that of all others. Each node has a list of its topics and channels, whose version counts its
 * changes. Changes are told at once; who missed some sees it by the version, and asks for the list.
 */
export class Gossip {
  readonly directory = new Directory()
  readonly #world: GossipWorld
  readonly #maxListed: number
  #self: KnownNode | undefined
  /** The latest time that was seen here or elsewhere. Who changes something is always later than what it knows of. */
  #latest = 0
  #untold: Change[] = []

  constructor(world: GossipWorld, maxListed = MAX_LISTED) {
    this.#world = world
    this.#maxListed = maxListed
  }

  /** @param topics those of this node */
  start(name: string, about: NodeAbout, remoteAddress: string, topics: Topics): void {
    const self = new KnownNode(name, about, remoteAddress)
    self.version = 1
    self.topics = new Map([...topics].map(([topic, channels]) => [topic, new Set(channels)]))
    this.#self = self
    this.directory.nodes.set(name, self)
    this.#remember(self.topics, this.#time())
  }

  // ---- What happens here ----------------------------------------------------------------------------------------

  /**
   * Tells the others of a change here: this node has a topic or channel now (`had`), or deleted one (`gone`), which deletes the
   * name everywhere, or somebody wants its name to be known.
   */
  change(kind: Change['kind'], topic: string, channel = ''): void {
    const self = this.#self
    // It will start with what there is then.
    if (self === undefined) return
    const change = { kind, topic, channel, at: this.#time() }
    self.apply(change)
    self.version++
    this.#learn(change)
    this.#untold.push(change)
    if (this.#untold.length === 1) this.#world.soon(() => this.#tellChanges(self))
  }

  #tellChanges(self: KnownNode): void {
    const untold = this.#untold
    this.#untold = []
    let version = self.version - untold.length
    for (const changes of untold.length > MAX_CHANGES ? [[]] : this.#inPackets(untold, self)) {
      version = changes.length === 0 ? self.version : version + changes.length
      this.#world.tellAll(encodeMessage({ kind: 'changes', node: self.name, version, changes }))
    }
  }

  #inPackets(changes: readonly Change[], { name }: KnownNode): Change[][] {
    const room = this.#world.packetBytes() - CHANGES_HEADER_BYTES - Buffer.byteLength(name)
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

  // ---- Who is there ---------------------------------------------------------------------------------------------

  /** A node came, is back, or says something else about itself. */
  nodeCame(name: string, about: NodeAbout, remoteAddress: string): void {
    const node = new KnownNode(name, about, remoteAddress)
    const before = this.directory.nodes.get(name)
    if (before !== undefined) {
      node.topics = before.topics
      node.version = before.version
    }
    this.directory.nodes.set(name, node)
    // Its own list comes in return.
    if (before?.isHere !== true) this.#tellList(node)
  }

  nodeDied(name: string): void {
    const node = this.directory.nodes.get(name)
    if (node === undefined) return
    node.isHere = false
    node.goneAt = this.#world.now()
  }

  nodeLeft(name: string): void {
    this.directory.nodes.delete(name)
  }

  // ---- What others tell -----------------------------------------------------------------------------------------

  /** @throws {RangeError} for what no node sends; nothing has changed then */
  hear(bytes: Uint8Array): void {
    const message = decodeMessage(bytes, this.#world.now() + MAX_AHEAD_MS)
    switch (message.kind) {
      case 'changes':
        return this.#hearChanges(message)
      case 'ask':
        return this.#answer(message)
      case 'list':
        return this.#hearList(message)
      case 'names':
        return this.#merge(message.names)
    }
  }

  /** What this node tells when it compares notes with another. @param join whether one of the two is just joining */
  state(join: boolean): Uint8Array {
    this.#sweep()
    const { names, nodes } = this.directory
    const here = [...nodes.values()].filter(({ isHere, version }) => isHere && version > 0)
    return encodeState({
      node: this.#self?.name ?? '',
      digest: names.digest,
      versions: new Map(here.map(({ name, version }) => [name, version])),
      names: join ? names.all() : [],
    })
  }

  /** @throws {RangeError} for what no node sends; nothing has changed then */
  hearState(bytes: Uint8Array, join: boolean): void {
    const { node, digest, versions, names } = decodeState(bytes, this.#world.now() + MAX_AHEAD_MS)
    this.#merge(names)
    if (!join && digest !== this.directory.names.digest) this.#ask(node, true)
    for (const [name, version] of versions) {
      const known = this.directory.nodes.get(name)
      if (known !== undefined && version > known.version) this.#askForList(known)
    }
  }

  #hearChanges({ node, version, changes }: Message & { readonly kind: 'changes' }): void {
    const known = this.directory.nodes.get(node)
    if (known === this.#self) return
    // Each may be a new topic with a channel.
    this.#checkRoom(2 * changes.length)
    for (const change of changes) this.#learn(change)
    if (known === undefined || version <= known.version) return
    known.latestVersion = Math.max(known.latestVersion, version)
    const missing = version - known.version
    if (known.version === 0 || missing > changes.length) return this.#askForList(known)
    for (const change of changes.slice(-missing)) known.apply(change)
    known.version = version
  }

  #hearList({ node, version, at, known, topics }: Message & { readonly kind: 'list' }): void {
    const from = this.directory.nodes.get(node)
    const self = this.#self
    if (from === undefined || self === undefined || from === self) return
    const isNews = version > from.version
    if (version >= from.version) {
      this.#checkRoom(sizeOf(topics) - from.size)
      from.version = version
      from.topics = topics
    }
    if (isNews) {
      // It answers, so it may be asked again at once: changes that overtook this list may be missing already.
      from.askedAt = 0
      if (version < from.latestVersion) this.#askForList(from)
    }
    this.#see(at)
    this.#remember(topics, at)
    // A higher one is forged. Answering that would never end, should the other one be fooled likewise.
    if (known < self.version) this.#tellList(from)
  }

  /** @throws {RangeError} */
  #checkRoom(more: number): void {
    let size = more
    for (const node of this.directory.nodes.values()) size += node.size
    if (size <= this.#maxListed) return
    throw new RangeError(`over ${this.#maxListed} topics and channels in the cluster`)
  }

  #answer({ node, wantsNames }: Message & { readonly kind: 'ask' }): void {
    const { nodes, names } = this.directory
    const from = nodes.get(node)
    if (from === undefined) return
    if (!wantsNames) return this.#tellList(from)
    this.#world.tell(node, 'names', () => encodeMessage({ kind: 'names', names: names.all() }))
  }

  #tellList({ name }: KnownNode): void {
    const self = this.#self
    if (self === undefined) return
    this.#world.tell(name, 'list', () => {
      const { name: node, version, topics } = self
      const known = this.directory.nodes.get(name)?.version ?? 0
      return encodeMessage({ kind: 'list', node, version, at: this.#time(), known, topics })
    })
  }

  #askForList(node: KnownNode): void {
    const now = this.#world.now()
    if (!node.isHere || now - node.askedAt < ASK_AGAIN_AFTER_MS) return
    node.askedAt = now
    this.#ask(node.name, false)
  }

  #ask(whom: string, wantsNames: boolean): void {
    const node = this.#self?.name
    if (node === undefined) return
    const kind = wantsNames ? 'ask for names' : 'ask for list'
    this.#world.tell(whom, kind, () => encodeMessage({ kind: 'ask', node, wantsNames }))
  }

  // ---- Names ----------------------------------------------------------------------------------------------------

  #learn({ kind, topic, channel, at }: Change): void {
    const { names } = this.directory
    this.#see(at)
    if (kind !== 'gone') return names.had(topic, channel, at)
    names.deleted(topic, channel, at)
    const channels = this.#self?.topics.get(topic)
    if (channels !== undefined) this.#insistOn(topic, channels)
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
      this.#see(Math.max(times.had, times.deleted))
      this.directory.names.merge(times)
    }
    for (const [topic, channels] of this.#self?.topics ?? []) this.#insistOn(topic, channels)
  }

  /** Somebody may have deleted names elsewhere that this node still has. */
  #insistOn(topic: string, channels: ReadonlySet<string>): void {
    const { names } = this.directory
    if (names.isFull) return
    for (const channel of ['', ...channels]) {
      if (Names.has(topic, channel) && !names.isKnown(topic, channel)) {
        this.change('had', topic, channel)
      }
    }
  }

  // ---- Time -----------------------------------------------------------------------------------------------------

  #time(): number {
    this.#latest = Math.max(this.#world.now(), this.#latest + 1)
    return this.#latest
  }

  #see(at: number): void {
    this.#latest = Math.max(this.#latest, at)
  }

  #sweep(): void {
    const { names, nodes } = this.directory
    const now = this.#world.now()
    names.sweep(now)
    for (const node of nodes.values()) {
      if (!node.isHere && now - node.goneAt > KEEP_DEAD_MS) nodes.delete(node.name)
    }
  }
}
