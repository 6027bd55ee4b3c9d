import { HARSHEST_CUT } from '@tsq/broker/testing'
import { emptyDisk } from '@tsq/cluster/testing'
import { type HttpResponse, silentLogger, withDefaults } from '@tsq/daemon'

import { Discovery } from '../../src/discovery.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import type { Transport } from '../../src/session/transport.ts'
import { loadCertificates } from '../../src/tls/certificates.ts'
import type { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'
import { PlainNode } from './plain-node.ts'
import { SimulatedApi } from './simulated-api.ts'

const PORTS = { tcpPort: 1, broadcastTcpPort: 1, httpPort: 2, broadcastHttpPort: 2 }

export interface MachineOptions {
  readonly nodeId: number
  readonly host: string
  readonly isReplicated: boolean
  /** The TCP addresses of nsqlookupd. The caller must simulate the sockets. */
  readonly lookupds: readonly string[]
}

/**
 * An nsqd with its whole HTTP API and its discovery, as an application sees it. It keeps its address
 * and its disk through restarts.
 */
export class SimulatedMachine {
  readonly host: string
  readonly tcpAddress: string
  readonly httpAddress: string
  readonly #cluster: SimulatedCluster
  #options: NsqdOptions
  #node: SimulatedNode | PlainNode | undefined
  #api: SimulatedApi | undefined
  #discovery: Discovery | undefined
  #hasLostPower = false

  /** @param cluster supplies the time and the randomness, and NATS if the node replicates. */
  constructor(cluster: SimulatedCluster, { nodeId, host, isReplicated, lookupds }: MachineOptions) {
    this.host = host
    this.tcpAddress = `${host}:${PORTS.tcpPort}`
    this.httpAddress = `${host}:${PORTS.httpPort}`
    this.#cluster = cluster
    const given = {
      nodeId,
      ackAfter: 'write' as const,
      dataPath: '/data',
      broadcastAddress: host,
      httpAddress: this.httpAddress,
      nsqlookupdTcpAddresses: lookupds,
      replicateTo: isReplicated ? 'nats://simulated' : '',
    }
    this.#options = withDefaults(nsqdOptions, given, nsqdRules)
  }

  get isListening(): boolean {
    return this.#node?.isListening === true
  }

  /** Resolves when it listens. The caller must let simulated time pass. */
  async start(): Promise<void> {
    await this.leaveDiscovery()
    const options = this.#options
    const node = (this.#node = this.#newProcess())
    const { broker, replication, sessions } = node
    const host = { ...PORTS, options, broker, replication, gossip: undefined }
    const discovery = new Discovery(
      { ...host, logger: silentLogger(), startedAt: new Date(0) },
      loadCertificates(options),
    )
    this.#discovery = discovery
    this.#api = new SimulatedApi(node, {
      ...host,
      sessions,
      lookupds: discovery.lookupds,
      addresses: { http: this.httpAddress },
    })
    while (!node.isListening) await new Promise<void>((resolve) => node.clock.after(50, resolve))
    await discovery.join()
  }

  /** From its next start on, the node replicates, under another id. */
  joinCluster(nodeId: number): void {
    this.#options = { ...this.#options, nodeId, replicateTo: 'nats://simulated' }
  }

  #newProcess(): SimulatedNode | PlainNode {
    const cluster = this.#cluster
    const { nodeId, replicateTo, msgTimeoutMs, httpAddress: address } = this.#options
    const left = this.#node?.files
    const files =
      (this.#hasLostPower ? left?.afterPowerCut(HARSHEST_CUT) : left?.afterKill()) ?? emptyDisk()
    this.#hasLostPower = false
    return replicateTo === ''
      ? new PlainNode(cluster.timeline, cluster.random, this.#options, files)
      : cluster.add(nodeId, files, { address, msgTimeoutMs, maxSkewMs: 10 })
  }

  /** Returns false if it refuses the connection. */
  accept(transport: Transport): boolean {
    if (this.isListening) this.#node!.accept(transport)
    return this.isListening
  }

  request(method: string, target: string, body?: string): Promise<HttpResponse> {
    return this.#api!.request(method, target, body)
  }

  async stop(): Promise<void> {
    await this.#api!.stop()
    await this.leaveDiscovery()
  }

  /** nsqlookupd lists the node until {@link leaveDiscovery}, as it does when a whole machine fails. */
  kill(): void {
    this.#node!.kill()
  }

  /** Like {@link kill}, and nothing that was not synced survives. */
  cutPower(): void {
    this.kill()
    this.#hasLostPower = true
  }

  async leaveDiscovery(): Promise<void> {
    await this.#discovery?.leave()
    this.#discovery?.close()
    this.#discovery = undefined
  }
}
