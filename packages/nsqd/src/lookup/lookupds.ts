import type { SecureContextOptions } from 'node:tls'

import type { ResponseBody } from '@tsq/admin/responses'
import type { Channel, Clock, Topic, TopicWatcher } from '@tsq/broker'
import type { GossipMember } from '@tsq/gossip'
import { hostPort, type HttpClient, type Logger, untilAborted } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import {
  deleteName,
  forgetNode,
  type ListedNode,
  type LiveChannel,
  type LookupdApi,
  type Names,
  queryChannels,
  queryDeparted,
  queryFormerTombstones,
  queryLiveChannels,
  queryNodes,
  queryRegistrations,
  type Registrant,
  type Registration,
} from './queries.ts'
import { type Endpoint, Endpoints, type Resolve, systemResolve } from './endpoints.ts'
import { LookupdPeer, MAX_RECONNECT_MS } from './lookupd-peer.ts'
import { NewTopics } from './new-topics.ts'
import { type Peers, PeerSettings } from './peer-settings.ts'
import type { Answer } from './settings-query.ts'
import { untilOrAborted } from './waiting.ts'

/** Shorter than the request timeout of NSQ's nsqadmin, whose request waits for it. */
const REGISTRATION_MS = 2_000
/** nsqlookupd's default. */
const TOMBSTONE_LIFETIME_MS = 45_000
/** How long a script's request may follow a tombstone that a lost connection has removed. As long as one lasts with gossip. */
const LOST_TOMBSTONE_MS = 3_600_000

/** A restarted nsqlookupd has all nodes' channels again after this long. NSQ's nsqd needs up to two pings, 15 s apart, to reconnect. */
const REGISTERED_AGAIN_MS = 35_000

export interface Registrations {
  readonly registrations: readonly Registration[]
  /** For each nsqlookupd that may have or have had a tombstone which is not among them, the reason. */
  readonly doubts: readonly string[]
  /** Whether one of them may have lost a tombstone, which asking again would not bring back. */
  readonly mayBeLost?: boolean
}

export interface LookupdsOptions {
  readonly addresses: readonly string[]
  readonly clock: Clock
  /** Returns numbers in [0, 1). */
  readonly random: () => number
  readonly logger: Logger
  readonly client: HttpClient
  /** For requests to other nsqds. Without it, new topics do not ask them for settings. */
  readonly peerClient?: HttpClient | undefined
  /** The longest time a new topic waits for its channels. */
  readonly requestTimeoutMs: number
  /** Undefined to connect without TLS. */
  readonly tls?: SecureContextOptions | undefined
  readonly resolve?: Resolve
  /** A second source of other nodes' channels. */
  readonly gossip?: Pick<GossipMember, 'directory' | 'joined'> | undefined
  /** The channels of other hosts, as `topic/channel`. This node does not take them from discovery. */
  readonly foreignChannels?: ReadonlySet<string>
  /** The body of IDENTIFY. */
  identity(): object
  topics(): readonly Topic[]
}

/**
 * Keeps all nsqlookupds informed about this nsqd. Each has its own connection, so one that is slow or unreachable does not delay the
 * others.
 */
export class Lookupds implements TopicWatcher {
  readonly #options: LookupdsOptions
  readonly #peers = new Map<string, LookupdPeer>()
  readonly #closing = new AbortController()
  readonly #endpoints: Endpoints
  readonly #newTopics: NewTopics
  readonly #settings: PeerSettings | undefined
  /** Requests for `/nodes` in progress. Topics that are created together share one. */
  readonly #nodeQueries = new Map<LookupdPeer, Promise<readonly ListedNode[]>>()
  /** When an nsqlookupd that had been reached was last removed, as when its name resolves to another address. */
  #removedMs = -Infinity
  /** Whether the node has started with topics, so that it rejoins a fleet rather than founding one. */
  readonly #hasRunBefore: boolean
  #isStarted = false

  constructor(options: LookupdsOptions) {
    this.#options = options
    this.#hasRunBefore = options.topics().length > 0
    this.#endpoints = new Endpoints({
      clock: options.clock,
      logger: options.logger,
      resolve: options.resolve ?? systemResolve,
      onChange: (endpoints) => this.#setEndpoints(endpoints),
    })
    this.#settings =
      options.peerClient &&
      new PeerSettings({
        ...options,
        client: options.peerClient,
        signal: this.#closing.signal,
        peersOf: (topic, signal) => this.peersOf(topic.name, signal),
      })
    this.#newTopics = new NewTopics({
      ...options,
      settings: this.#settings,
      signal: this.#closing.signal,
      query: (...args) => this.#queryChannels(...args),
    })
    this.addresses = options.addresses
  }

  start(): void {
    this.#isStarted = true
    for (const peer of this.#peers.values()) peer.start()
    this.#endpoints.start()
  }

  get addresses(): readonly string[] {
    return this.#endpoints.addresses
  }

  /** Each is `host:port`. Connections to all other addresses are closed. */
  set addresses(addresses: readonly string[]) {
    this.#endpoints.addresses = addresses
  }

  #setEndpoints(endpoints: readonly Endpoint[]): void {
    const wanted = new Set(endpoints.map(({ address }) => address))
    for (const [address, peer] of this.#peers) {
      if (wanted.has(address)) continue
      this.#peers.delete(address)
      if (peer.info !== undefined) this.#removedMs = this.#options.clock.now()
      peer.close()
    }
    const { clock, logger, tls } = this.#options
    const identity = (): object => this.#options.identity()
    const registrations = (): string[] => this.#registrations()
    for (const endpoint of endpoints) {
      if (this.#peers.has(endpoint.address)) continue
      const peer = new LookupdPeer(endpoint, { clock, logger, identity, registrations, tls })
      this.#peers.set(endpoint.address, peer)
      if (this.#isStarted) peer.start()
    }
  }

  close(): void {
    this.#closing.abort(new Error('nsqd is shutting down'))
    this.#endpoints.close()
    for (const peer of this.#peers.values()) peer.close()
    this.#peers.clear()
  }

  // ---- Topic and channel events ---------------------------------------------------------------------------------

  /** Announces a topic with its channels. Repeating that is harmless. */
  register(topic: Topic): void {
    for (const command of registrationsFor(topic)) this.#announce(command)
  }

  topicCreated(topic: Topic, isReopened = false): void {
    this.register(topic)
    // Discovery also lists the channels that belong to other hosts. The catalog has those that all nodes should get.
    if (isReopened) return
    if (topic.isUnlisted || !this.hasDiscovery || this.#closing.signal.aborted) return
    this.#newTopics.createChannels(topic).catch((error: unknown) => {
      topic.logger.error(
        `failed to create the channels known to other nodes - ${(error as Error).message}`,
      )
    })
  }

  /** Channels first: an nsqlookupd logs a warning if the topic is unregistered before them. */
  topicDeleted(topic: Topic): void {
    for (const name of topic.channels.keys()) this.#announce(`UNREGISTER ${topic.name} ${name}`)
    this.#announce(`UNREGISTER ${topic.name}`)
  }

  channelCreated(topic: Topic, channel: Channel): void {
    for (const command of registrationsFor(topic, [channel.name])) this.#announce(command)
  }

  channelDeleted(topic: Topic, channel: Channel): void {
    this.#newTopics.channelDeleted(topic, channel.name)
    this.#announce(`UNREGISTER ${topic.name} ${channel.name}`)
  }

  /** Deletes a name from every nsqlookupd. `UNREGISTER` would only withdraw this node from it. */
  unregister(names: Names, isDryRun: boolean): Promise<ResponseBody<'Unregistered'>> {
    return this.#removeFromAll((api) => deleteName(api, names, isDryRun))
  }

  /** Tells every nsqlookupd, and this node's gossip directory, that a node is gone for good. */
  async forget(node: string): Promise<ResponseBody<'Unregistered'>> {
    const wasMember = this.#options.gossip?.directory.forget(node) === true
    const { found, failed } = await this.#removeFromAll((api) => forgetNode(api, node))
    return { found: found || wasMember, failed }
  }

  /** @param remove returns whether the nsqlookupd had the entry. */
  async #removeFromAll(
    remove: (api: LookupdApi) => Promise<boolean>,
  ): Promise<ResponseBody<'Unregistered'>> {
    const signal = AbortSignal.timeout(REGISTRATION_MS)
    const failed: { lookupd: string; error: string }[] = []
    const ask = async (peer: LookupdPeer): Promise<boolean> => remove(this.#apiOf(peer, signal))
    const found = [...this.#peers.values()].map((peer) =>
      ask(peer).catch(({ message }: Error) => {
        failed.push({ lookupd: peer.address, error: message })
        return false
      }),
    )
    return { found: (await Promise.all(found)).includes(true), failed }
  }

  #announce(command: string): void {
    for (const peer of this.#peers.values()) peer.announce(command)
  }

  #registrations(): string[] {
    return this.#options.topics().flatMap((topic) => registrationsFor(topic))
  }

  get foreignChannels(): ReadonlySet<string> | undefined {
    return this.#options.foreignChannels
  }

  get hasDiscovery(): boolean {
    return this.addresses.length > 0 || this.#options.gossip !== undefined
  }

  /**
   * How many nsqlookupds this node has only just reached again. Each may have restarted, and may not
   * list the other nodes yet. An nsqlookupd cannot tell that itself, since it stores nothing.
   */
  get reconnectedCount(): number {
    const sinceMs = (peer: LookupdPeer): number => {
      // In a container, an nsqlookupd returns at another address.
      if (this.#removedMs > -Infinity) return peer.sinceConnectMs
      return Math.min(peer.sinceReconnectMs, this.#hasRunBefore ? peer.sinceRecoveryMs : Infinity)
    }
    return [...this.#peers.values()].filter(
      (peer) => peer.isLive && sinceMs(peer) < MAX_RECONNECT_MS,
    ).length
  }

  /** The HTTP addresses of the other nodes that have a topic or have left with it, or of all. */
  async otherNodes(
    topic: string | undefined,
  ): Promise<{ running: string[]; departed: string[]; isComplete: boolean }> {
    if (!this.hasDiscovery) return { running: [], departed: [], isComplete: true }
    const signal = AbortSignal.timeout(REGISTRATION_MS)
    const directory = this.#options.gossip?.directory
    const present = directory?.listed().map(({ about }) => about) ?? []
    const departed = new Set(
      directory?.departures.list(present, Date.now(), topic).map(({ node }) => node),
    )
    const [{ peers, isComplete }, knowsDeparted] = await Promise.all([
      this.peersOf(topic ?? '', signal),
      this.#askEach(signal, false, async (peer) => {
        for (const node of await queryDeparted(this.#apiOf(peer, signal), topic)) departed.add(node)
      }),
    ])
    const having = peers.filter(({ isListed }) => isListed || topic === undefined)
    return {
      running: having.map(({ address }) => address),
      departed: [...departed],
      isComplete: isComplete && knowsDeparted,
    }
  }

  /** How the nsqlookupds list a topic for this node. */
  async registrationsOf(topic: Topic): Promise<Registrations> {
    const self = this.#options.identity() as Registrant
    const signal = AbortSignal.timeout(REGISTRATION_MS)
    const peers = [...this.#peers.values()]
    const doubts: string[] = []
    const mayBeLost = this.#mayHaveLostTombstone
    if (peers.length === 0 && this.addresses.length > 0)
      doubts.push('no address of an nsqlookupd has been resolved')

    const query = async (peer: LookupdPeer): Promise<Registration[]> => {
      const api = this.#apiOf(peer, signal)
      const found = await queryRegistrations(api, self, topic.name)
      if (found.includes('tombstoned')) return found
      if (found.length === 0) throw new Error('it does not list this node')
      if (peer.sinceReconnectMs < TOMBSTONE_LIFETIME_MS)
        throw new Error('this node has just registered again, which removes a tombstone')
      if (!found.includes('listed')) return found
      const expired = await queryFormerTombstones(api, self, [topic.name])
      if (expired.length > 0) throw new Error('it has an expired one')
      return found
    }

    const found = peers.map((peer) =>
      query(peer).catch(({ message }: Error) => {
        doubts.push(`nsqlookupd ${peer.address} cannot rule out a tombstone: ${message}`)
        return []
      }),
    )
    return {
      registrations: (await Promise.all(found)).flat(),
      doubts,
      ...(mayBeLost && { mayBeLost }),
    }
  }

  /** The topics, of these, for which an nsqlookupd has a tombstone of this node, and whether there is certainly no other. */
  async tombstonesOf(
    topics: readonly TopicName[],
  ): Promise<{ topics: TopicName[]; isComplete: boolean }> {
    const self = this.#options.identity() as Registrant
    const signal = AbortSignal.timeout(REGISTRATION_MS)
    const peers = [...this.#peers.values()]
    const results = await Promise.allSettled(
      peers.map(async (peer) => queryFormerTombstones(this.#apiOf(peer, signal), self, topics)),
    )
    const isAnswered =
      (peers.length > 0 || this.addresses.length === 0) &&
      peers.every(({ isLive }, i) => isLive && results[i]!.status === 'fulfilled')
    return {
      topics: results.flatMap((one) => (one.status === 'fulfilled' ? one.value : [])),
      isComplete: isAnswered && !this.#mayHaveLostTombstone,
    }
  }

  get #mayHaveLostTombstone(): boolean {
    const sinceMs = [...this.#peers.values()].flatMap((peer) =>
      peer.isLive ? peer.sinceReconnectMs : [],
    )
    return Math.min(this.#options.clock.now() - this.#removedMs, ...sinceMs) < LOST_TOMBSTONE_MS
  }

  /** @throws {Error} if the nsqlookupd's HTTP address is unknown. */
  #apiOf({ info }: LookupdPeer, signal: AbortSignal): LookupdApi {
    const { client, tls } = this.#options
    if (info === undefined) throw new Error('it has never been reached')
    if (info.broadcastAddress === '') throw new Error('it has no broadcast address')
    return { client, info, wantsTls: tls !== undefined, signal }
  }

  // ---- Settings that other nodes have ---------------------------------------------------------------------------

  get asksForSettings(): boolean {
    return this.#settings !== undefined && this.hasDiscovery
  }

  /** Set while a new topic asks other nodes for its settings. A change waits for it, so that it is made on top of theirs. */
  pendingSettings(topic: Topic): Promise<void> | undefined {
    return this.#settings?.pending(topic)
  }

  /** Undefined if this node takes no settings from others. @throws {Error} */
  settingsOn(node: string, topic: Topic): Promise<Answer> | undefined {
    return this.#settings?.ask(node, topic)
  }

  /** All other running nodes, each with whether it is listed for a topic. */
  async peersOf(name: string, signal: AbortSignal, isRepeated = false): Promise<Peers> {
    const { gossip } = this.#options
    const found = new Map<string, boolean>()
    const self = this.#options.identity() as Registrant
    const add = (host: string, tcpPort: number, httpPort: number, isListed: boolean): void => {
      if (!(httpPort > 0) || (host === self.broadcast_address && tcpPort === self.tcp_port)) return
      const address = hostPort(host, httpPort)
      found.set(address, isListed || found.get(address) === true)
    }
    const isComplete = await this.#askEach(signal, isRepeated, async (peer) => {
      for (const node of await untilAborted(this.#nodesOf(peer), signal))
        add(node.broadcast_address, node.tcp_port, node.http_port, node.topics.includes(name))
    })
    if (gossip !== undefined) await untilOrAborted(gossip.joined, signal)
    for (const { about, topics } of gossip?.directory.listed() ?? [])
      add(about.broadcastAddress, about.tcpPort, about.httpPort, topics.has(name))
    return {
      peers: Array.from(found, ([address, isListed]) => ({ address, isListed })),
      isComplete,
    }
  }

  #nodesOf(peer: LookupdPeer): Promise<readonly ListedNode[]> {
    let query = this.#nodeQueries.get(peer)
    if (query === undefined) {
      query = queryNodes(this.#apiOf(peer, this.#closing.signal))
      query = query.finally(() => this.#nodeQueries.delete(peer))
      this.#nodeQueries.set(peer, query)
    }
    return query
  }

  // ---- Channels that other nodes have ---------------------------------------------------------------------------

  /** The channels of the other running nodes. */
  async liveChannels(
    signal: AbortSignal,
    isRepeated: boolean,
  ): Promise<{ channels: LiveChannel[]; isComplete: boolean }> {
    const { gossip } = this.#options
    const found: LiveChannel[][] = []
    const isComplete = await this.#askEach(signal, isRepeated, async (peer) => {
      found.push(await queryLiveChannels(this.#apiOf(peer, signal)))
    })
    if (gossip !== undefined) await untilOrAborted(gossip.joined, signal)
    const members = gossip?.directory.listed() ?? []
    // Each member sends its own list after the join.
    const hasAllLists = members.every(({ version }) => version > 0)
    for (const { about, topics } of members) {
      const node = hostPort(about.broadcastAddress, about.httpPort)
      for (const [topic, names] of topics)
        found.push(Array.from(names, (channel) => ({ topic, channel, node })))
    }
    const identity = this.#options.identity() as Registrant & { readonly http_port: number }
    const self = hostPort(identity.broadcast_address, identity.http_port)
    return {
      channels: found.flat().filter(({ node }) => node !== self),
      isComplete: isComplete && hasAllLists,
    }
  }

  #queryChannels(
    topic: Topic,
    signal: AbortSignal,
    onNames: (names: readonly ChannelName[]) => void,
    isRepeated: boolean,
  ): Promise<boolean> {
    return this.#askEach(signal, isRepeated, async (peer) => {
      try {
        onNames(await queryChannels(this.#apiOf(peer, signal), topic.name))
      } catch (error) {
        const reason = (error as Error).message
        topic.logger.warn(`failed to query channels from nsqlookupd ${peer.address} - ${reason}`, {
          about: 'discovery',
        })
        throw error
      }
    })
  }

  /**
   * Returns whether an nsqlookupd has responded that knows all nodes, or none can be asked at all. Every node registers with each, so
   * one is enough, unless it may have restarted too recently for that.
   */
  async #askEach(
    signal: AbortSignal,
    isRepeated: boolean,
    query: (peer: LookupdPeer) => Promise<void>,
  ): Promise<boolean> {
    if (this.addresses.length === 0) return true
    // Right after the start, names may not have been looked up yet, and peers may still be connecting.
    await untilOrAborted(this.#endpoints.resolved, signal)
    const peers = [...this.#peers.values()]
    const ask = async (peer: LookupdPeer): Promise<boolean> => {
      await untilOrAborted(peer.firstAttempt, signal)
      if (peer.info === undefined || peer.info.broadcastAddress === '') return false
      // A node that merely started before its nsqlookupd does not make every new topic wait.
      const upMs = isRepeated ? peer.sinceRecoveryMs : peer.sinceReconnectMs
      return query(peer).then(
        () => upMs >= REGISTERED_AGAIN_MS,
        () => false,
      )
    }
    if ((await Promise.all(peers.map(ask))).includes(true)) return true
    return peers.length > 0 && peers.every(({ info }) => info?.broadcastAddress === '')
  }
}

/** An unlisted topic withdraws at once. That leaves its names with nsqlookupd, for nodes that get the topic later. */
function registrationsFor(
  { name, isUnlisted, channels: all }: Topic,
  channels: readonly ChannelName[] = [...all.keys()],
): string[] {
  const names = channels
    .filter((channel) => !isUnlisted || !isEphemeralName(channel))
    .map((channel) => `${name} ${channel}`)
  const registered = (names.length === 0 ? [name] : names).map((one) => `REGISTER ${one}`)
  return isUnlisted
    ? [...registered, ...[...names, name].map((one) => `UNREGISTER ${one}`)]
    : registered
}
