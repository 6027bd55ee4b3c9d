import type { SecureContextOptions } from 'node:tls'

import type { Channel, Clock, Topic, TopicWatcher } from '@tsq/broker'
import type { GossipMember } from '@tsq/clusterinfo/gossip'
import type { HttpClient, Logger } from '@tsq/daemon'
import { type ChannelName, parseChannelName } from '@tsq/protocol'

import {
  queryChannels,
  queryFormerTombstone,
  queryRegistrations,
  type Registrant,
  type Registration,
} from './queries.ts'
import { type Endpoint, Endpoints, type Resolve, systemResolve } from './endpoints.ts'
import { LookupdPeer } from './lookupd-peer.ts'

/** The most channels that a new topic gets, however many an nsqlookupd returns. */
const MAX_CHANNELS = 1_000
/** How long gossip takes to report a channel that another node has just created. */
const GOSSIP_DELAY_MS = 50
/** Shorter than the request timeout of NSQ's nsqadmin, whose request waits for it. */
const REGISTRATION_MS = 2_000
/** nsqlookupd's default. */
const TOMBSTONE_LIFETIME_MS = 45_000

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
  readonly logger: Logger
  readonly client: HttpClient
  /** The longest time a new topic waits for its channels. */
  readonly requestTimeoutMs: number
  /** Undefined to connect without TLS. */
  readonly tls?: SecureContextOptions | undefined
  readonly resolve?: Resolve
  /** A second source of other nodes' channels. */
  readonly gossip?: Pick<GossipMember, 'directory' | 'joined'> | undefined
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
  /** Channels deleted locally while their new topic is still querying other nodes' channels. */
  readonly #deleted = new Map<Topic, Set<string>>()
  #isStarted = false

  constructor(options: LookupdsOptions) {
    this.#options = options
    this.#endpoints = new Endpoints({
      clock: options.clock,
      logger: options.logger,
      resolve: options.resolve ?? systemResolve,
      onChange: (endpoints) => this.#setEndpoints(endpoints),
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

  topicCreated(topic: Topic): void {
    this.#announce(`REGISTER ${topic.name}`)
    const hasNoDiscovery = this.addresses.length === 0 && this.#options.gossip === undefined
    if (hasNoDiscovery || this.#closing.signal.aborted) return
    this.#createChannels(topic).catch((error: unknown) => {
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
    this.#announce(`REGISTER ${topic.name} ${channel.name}`)
  }

  channelDeleted(topic: Topic, channel: Channel): void {
    this.#deleted.get(topic)?.add(channel.name)
    this.#announce(`UNREGISTER ${topic.name} ${channel.name}`)
  }

  #announce(command: string): void {
    for (const peer of this.#peers.values()) peer.announce(command)
  }

  #registrations(): string[] {
    return this.#options.topics().flatMap((topic) => {
      const channels = [...topic.channels.keys()]
      if (channels.length === 0) return [`REGISTER ${topic.name}`]
      return channels.map((name) => `REGISTER ${topic.name} ${name}`)
    })
  }

  /** How the nsqlookupds list a topic for this node. */
  async registrationsOf(topic: Topic): Promise<Registrations> {
    const { client, tls } = this.#options
    const self = this.#options.identity() as Registrant
    const signal = AbortSignal.timeout(REGISTRATION_MS)
    const peers = [...this.#peers.values()]
    const doubts: string[] = []
    const mayBeLost = peers.some(
      ({ isLive, sinceReconnectMs }) => isLive && sinceReconnectMs < TOMBSTONE_LIFETIME_MS,
    )
    if (peers.length === 0 && this.addresses.length > 0)
      doubts.push('no address of an nsqlookupd has been resolved')

    async function query(peer: LookupdPeer): Promise<Registration[]> {
      const { info } = peer
      if (info === undefined) throw new Error('it has never been reached')
      if (info.broadcastAddress === '') throw new Error('it has no broadcast address')
      const api = { client, info, wantsTls: tls !== undefined, signal }
      const found = await queryRegistrations(api, self, topic.name)
      if (found.includes('tombstoned')) return found
      if (found.length === 0) throw new Error('it does not list this node')
      if (peer.sinceReconnectMs < TOMBSTONE_LIFETIME_MS)
        throw new Error('this node has just registered again, which removes a tombstone')
      if (found.includes('listed') && (await queryFormerTombstone(api, self, topic.name)))
        throw new Error('it has an expired one')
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

  // ---- Channels that other nodes have ---------------------------------------------------------------------------

  /**
   * Creates the channels that a new topic has on other nodes, so that they get its messages even before a consumer connects here. Until
   * then the topic holds its messages back, so every channel gets all of them.
   */
  async #createChannels(topic: Topic): Promise<void> {
    topic.hold()
    this.#deleted.set(topic, new Set())
    const timeout = AbortSignal.timeout(Math.ceil(this.#options.requestTimeoutMs))
    const signal = AbortSignal.any([timeout, this.#closing.signal])
    try {
      await Promise.all([
        this.#createChannelsOfMembers(topic, signal),
        this.#createChannelsOfLookupds(topic, signal),
      ])
    } finally {
      this.#deleted.delete(topic)
      topic.release()
    }
  }

  async #createChannelsOfMembers(topic: Topic, signal: AbortSignal): Promise<void> {
    const { gossip, clock } = this.#options
    if (gossip === undefined) return
    await Promise.race([gossip.joined, aborted(signal)])
    const gossipDelay = new Promise<void>((resolve) => void clock.after(GOSSIP_DELAY_MS, resolve))
    await Promise.race([gossipDelay, aborted(signal)])
    const names = gossip.directory.durableChannels(topic.name)
    this.#createEach(topic, names.map(parseChannelName))
  }

  async #createChannelsOfLookupds(topic: Topic, signal: AbortSignal): Promise<void> {
    if (this.addresses.length === 0) return
    // Right after the start, names may not have been looked up yet.
    await Promise.race([this.#endpoints.resolved, aborted(signal)])
    const peers = [...this.#peers.values()]
    await Promise.all(peers.map((peer) => this.#createChannelsKnownTo(peer, topic, signal)))
    if (peers.every((peer) => peer.info === undefined)) {
      topic.logger.error('no nsqlookupd has responded yet; starting without channels')
    }
  }

  async #createChannelsKnownTo(
    peer: LookupdPeer,
    topic: Topic,
    signal: AbortSignal,
  ): Promise<void> {
    // Right after the start, peers may still be connecting.
    await Promise.race([peer.firstAttempt, aborted(signal)])
    if (peer.info === undefined || peer.info.broadcastAddress === '') return
    try {
      const { client, tls } = this.#options
      const api = { client, info: peer.info, wantsTls: tls !== undefined, signal }
      this.#createEach(topic, await queryChannels(api, topic.name))
    } catch (error) {
      const reason = (error as Error).message
      topic.logger.warn(`failed to query channels from nsqlookupd ${peer.address} - ${reason}`)
    }
  }

  /** Skips channels that were deleted locally after the query was sent. */
  #createEach(topic: Topic, names: readonly (ChannelName | undefined)[]): void {
    for (const name of names) {
      // A partitioned topic gets its channels from the catalog alone.
      if (topic.isExiting || topic.router !== undefined) return
      if (name === undefined || this.#deleted.get(topic)?.has(name) === true) continue
      if (topic.channels.size < MAX_CHANNELS) topic.channel(name)
    }
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
