import os from 'node:os'
import type { SecureContextOptions } from 'node:tls'

import type { HttpClient } from '@tsq/daemon'

import { gossipIdentity } from './gossip/identity.ts'
import { GossipTopicWatcher } from './gossip/topic-watcher.ts'
import type { HttpHost } from './http/host.ts'
import { Lookupds } from './lookup/lookupds.ts'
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

/** Announces a node and its topics, to nsqlookupd and through gossip. */
export class Discovery {
  readonly lookupds: Lookupds
  readonly #node: DiscoveredNode

  constructor(node: DiscoveredNode, client: HttpClient, tls: SecureContextOptions | undefined) {
    const { options, logger, broker, gossip, replication } = node
    this.#node = node
    this.lookupds = new Lookupds({
      addresses: options.nsqlookupdTcpAddresses,
      clock: broker.clock,
      logger,
      client,
      tls,
      requestTimeoutMs: options.httpClientRequestTimeoutMs,
      gossip,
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
    broker.watcher = gossip ? new GossipTopicWatcher(gossip, this.lookupds) : this.lookupds
    if (gossip !== undefined) {
      gossip.tombstones.onAdd = (topic) => replication?.coordinator?.departure.tombstoned(topic)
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
      () => new Map(broker.list().map(({ name, channels }) => [name, new Set(channels.keys())])),
    )
    this.lookupds.start()
  }

  async leave(): Promise<void> {
    this.lookupds.close()
    await this.#node.gossip?.leave()
    await this.#node.gossip?.close()
  }
}
