import os from 'node:os'

import { hostPort, HttpClient, tlsRequiredBy } from '@tsq/daemon'

import { gossipIdentity } from './gossip/identity.ts'
import { GossipTopicWatcher } from './gossip/topic-watcher.ts'
import type { HttpHost } from './http/host.ts'
import { foreignChannelsOf } from './lookup/host-channels.ts'
import { Lookupds } from './lookup/lookupds.ts'
import { SharedTopics } from './shared-topics/shared-topics.ts'
import { type Certificates, relayTlsOf } from './tls/certificates.ts'
import { NSQ_VERSION } from './version.ts'

type DiscoveredNode = Pick<
  HttpHost,
  | 'options'
  | 'logger'
  | 'broker'
  | 'gossip'
  | 'replication'
  | 'startedAt'
  | 'broadcastTcpPort'
  | 'broadcastHttpPort'
>

/** nsqlookupd's `/nodes` lists every topic of every node. */
const MAX_LOOKUP_BYTES = 64 * 1024 * 1024

/** Announces a node and its topics, to nsqlookupd and through gossip. */
export class Discovery {
  readonly lookupds: Lookupds
  readonly shared: SharedTopics
  readonly #node: DiscoveredNode
  readonly #client: HttpClient
  readonly #peerClient: HttpClient | undefined
  readonly #watcher: GossipTopicWatcher | undefined

  constructor(node: DiscoveredNode, tls: Certificates) {
    const { options, logger, broker, gossip, replication } = node
    this.#node = node
    const timeouts = {
      connectTimeoutMs: options.httpClientConnectTimeoutMs,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
    }
    this.#client = new HttpClient({
      ...timeouts,
      tls: tls.lookup ?? tls.httpClient,
      maxResponseBytes: MAX_LOOKUP_BYTES,
    })
    // Anyone can register as a node, so one that demands credentials for a change takes no settings from the others.
    const requiresTls = tlsRequiredBy(options) === 'true'
    const isGuarded = options.httpAuth || (requiresTls && options.tlsClientAuthPolicy !== '')
    this.#peerClient = isGuarded
      ? undefined
      : new HttpClient({ ...timeouts, tls: tls.httpClient, requiresTls })
    this.lookupds = new Lookupds({
      addresses: options.nsqlookupdTcpAddresses,
      clock: broker.clock,
      random: broker.random,
      logger,
      client: this.#client,
      peerClient: this.#peerClient,
      tls: tls.lookup,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
      gossip,
      foreignChannels: foreignChannelsOf(options.hostChannels, options.broadcastAddress),
      topics: () => broker.list(),
      // Keys in nsqd's order.
      identity: () => ({
        broadcast_address: options.broadcastAddress,
        hostname: os.hostname(),
        http_port: node.broadcastHttpPort,
        tcp_port: node.broadcastTcpPort,
        topology_region: options.topologyRegion,
        topology_zone: options.topologyZone,
        version: NSQ_VERSION,
      }),
    })
    this.#watcher = gossip && new GossipTopicWatcher(gossip, this.lookupds)
    this.shared = new SharedTopics({
      options,
      broker,
      replication,
      lookupds: this.lookupds,
      peerClient: this.#peerClient,
      next: this.#watcher ?? this.lookupds,
    })
    broker.watcher = this.shared
    if (gossip !== undefined) {
      gossip.tombstones.onAdd = (topic) => replication?.coordinator?.departure.tombstoned(topic)
      gossip.tombstones.relayTls = () => relayTlsOf(tls)
    }
  }

  /** Call once the node listens: the ports to announce are known only then. */
  async join(): Promise<void> {
    const { options, logger, broker, gossip, startedAt } = this.#node
    await gossip?.start(
      {
        startedAt: startedAt.getTime(),
        broadcastAddress: options.broadcastAddress,
        hostname: os.hostname(),
        tcpPort: this.#node.broadcastTcpPort,
        httpPort: this.#node.broadcastHttpPort,
        version: NSQ_VERSION,
        topologyZone: options.topologyZone,
        topologyRegion: options.topologyRegion,
        identity: gossipIdentity(options.dataPath, logger),
      },
      () =>
        new Map(
          broker
            .list()
            .filter(({ isUnlisted }) => !isUnlisted)
            .map(({ name, channels }) => [name, new Set(channels.keys())]),
        ),
    )
    for (const topic of broker.list()) if (topic.isUnlisted) this.#watcher?.announce(topic)
    this.lookupds.start()
    this.shared.start()
  }

  /**
   * Call before {@link leave} if a drain has left no message. Otherwise discovery remembers the node as
   * one that may return with messages, and calls that depend on it fail.
   * See docs/dev/calls-across-nodes.md#stopped-nodes.
   */
  async announceDrained(): Promise<void> {
    const { options, logger, gossip, broadcastHttpPort } = this.#node
    if (broadcastHttpPort === 0) return
    const self = hostPort(options.broadcastAddress, broadcastHttpPort)
    const [{ failed }] = await Promise.all([
      this.lookupds.forget(self),
      gossip?.announceDrained(self),
    ])
    for (const { lookupd, error } of failed) {
      logger.info(
        `DRAIN: could not tell nsqlookupd ${lookupd} that this node leaves empty - ${error}; if "tsq status" names it, run "tsq forget ${self}"`,
      )
    }
  }

  async leave(): Promise<void> {
    this.shared.stopAsking()
    this.lookupds.close()
    await this.#node.gossip?.leave()
    await this.#node.gossip?.close()
  }

  /** Call once no request can need nsqlookupd or change a topic any more. */
  close(): void {
    this.shared.names.close()
    this.#client.close()
    this.#peerClient?.close()
  }
}
