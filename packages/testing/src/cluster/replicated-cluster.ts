import { mkdirSync } from 'node:fs'
import path from 'node:path'

import type { DaemonProcess } from '../daemons/daemon-process.ts'
import { findFreePort } from '../daemons/free-port.ts'
import { NatsCluster, type NatsClusterOptions, type NatsServer } from '../daemons/nats-cluster.ts'
import type { HttpResponse } from '../daemons/send-http.ts'
import { LOOPBACK, type NetworkLocation, startDaemon } from '../daemons/start.ts'
import { TempFolder } from '../temp-folder.ts'
import { until } from '../until.ts'
import { HttpRelay } from './http-relay.ts'
import type { Network } from './network.ts'
import { ReplicatedNode } from './replicated-node.ts'

const MACHINES = 3
const WAIT_MS = 60_000
const POLL_MS = 100

export interface ClusterOptions {
  /** The path of `nats-server`. */
  readonly natsServer: string
  readonly nats?: NatsClusterOptions
  /** For every nsqd. */
  readonly flags?: readonly string[]
  /** The program of the first three nsqds, such as an older release's. Defaults to this checkout's. */
  readonly command?: readonly string[] | undefined
  /** True by default. A node that restarts empty learns from nsqlookupd which channels a new topic needs. */
  readonly hasLookupd?: boolean
  /** Gives each machine a namespace, and one more to nsqlookupd and the clients. By default all is on loopback. */
  readonly network?: Network
  /** Receives the whole log of every process. */
  readonly logFolder?: string
  /** Holds the disks, which then outlive the cluster. Defaults to a temporary folder. */
  readonly dataFolder?: string
}

export interface NodeOptions {
  /** Defaults to this checkout's nsqd. */
  readonly command?: readonly string[] | undefined
  /** An existing one, such as a restored backup. */
  readonly dataPath?: string
}

interface Machine {
  readonly location: NetworkLocation
  /** The nsqds that run on a machine one after another have the same addresses. */
  readonly addressFlags: readonly string[]
  node: ReplicatedNode | undefined
}

/** Makes the names of namespaces unique in this process. */
let clusters = 0

/**
 * Three machines, each with a NATS server and an nsqd that replicates to all three. Disposing of the cluster kills its
 * processes. A cluster keeps two cores busy at times, so run only one at once.
 */
export class ReplicatedCluster implements AsyncDisposable {
  /** The members, running or not, in the order in which they were added. */
  readonly nodes: ReplicatedNode[] = []
  /** Where clients must run to reach the nodes. */
  readonly clientLocation: NetworkLocation
  readonly #options: ClusterOptions
  readonly #name = `cluster${++clusters}`
  readonly #folder = new TempFolder('cluster')
  readonly #relay: HttpRelay | undefined
  readonly #machines: Machine[] = []
  #nats: NatsCluster | undefined
  #lookupd: DaemonProcess | undefined
  #lastNodeId = 0
  /** A paused node would not notice that this process has exited. */
  readonly #killNodes = (): void => {
    for (const { node } of this.#machines) void node?.end('SIGKILL')
  }

  /** Resolves when NATS can place streams and every nsqd accepts publishes. */
  static async start(options: ClusterOptions): Promise<ReplicatedCluster> {
    const cluster = new ReplicatedCluster(options)
    try {
      await cluster.#start()
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
    return cluster
  }

  private constructor(options: ClusterOptions) {
    this.#options = options
    process.once('exit', this.#killNodes)
    const clients = options.network?.add(`${this.#name}-clients`)
    this.#relay = clients && new HttpRelay(clients)
    this.clientLocation = clients === undefined ? LOOPBACK : this.#relayed(clients)
  }

  get nats(): NatsCluster {
    return this.#nats!
  }

  get lookupd(): DaemonProcess {
    if (this.#lookupd === undefined) throw new Error('this cluster has no nsqlookupd')
    return this.#lookupd
  }

  /** The TCP address of each node. */
  get addresses(): string[] {
    return this.nodes.map(({ tcpAddress }) => tcpAddress)
  }

  /** Starts a node that the cluster has never seen, on the first machine without one or on a new machine without NATS. */
  async addNode(options: NodeOptions = {}): Promise<ReplicatedNode> {
    const free = this.#machines.find(({ node }) => node === undefined)
    const node = this.#spawnNode(free ?? (await this.#addMachine()), options)
    await node.listening()
    this.nodes.push(node)
    return node
  }

  /** Waits until a node that was drained or stopped has exited, and frees its machine. */
  async removeNode(node: ReplicatedNode): Promise<void> {
    await this.until(`${node.name} exits`, () => !node.isRunning)
    this.#machineOf(node).node = undefined
    this.nodes.splice(this.nodes.indexOf(node), 1)
  }

  /** The NATS server on the node's machine; undefined on a machine that was added later. */
  natsBeside(node: ReplicatedNode): NatsServer | undefined {
    return this.nats.servers[this.#machines.indexOf(this.#machineOf(node))]
  }

  /** Silently drops the packets between the node's machine and the others. Returns the function that ends this. */
  isolate(node: ReplicatedNode, { fromClients }: { readonly fromClients: boolean }): () => void {
    const { network } = this.#options
    if (network === undefined) throw new Error('only a cluster with a network can be partitioned')
    const own = this.#machineOf(node).location
    const others = this.#machines.map(({ location }) => location).filter((one) => one !== own)
    if (fromClients) others.push(this.clientLocation)
    for (const other of others) network.cut(own, other)
    return () => {
      for (const other of others) network.heal(own, other)
    }
  }

  /** Creates a local or replicated topic and its channels on every node. */
  async createTopic(topic: string, channels: readonly string[]): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.createTopic(topic, ...channels)))
  }

  /** Creates a topic and its channels through the first node. The settings include `partitions`. */
  async createPartitioned(
    topic: string,
    settings: object,
    channels: readonly string[],
  ): Promise<void> {
    const { status, text } = await this.configure(topic, settings)
    if (status !== 200) throw new Error(`the settings of ${topic} returned ${status} ${text}`)
    for (const channel of channels) {
      await this.nodes[0]!.postOk(`/channel/create?topic=${topic}&channel=${channel}`)
    }
  }

  /** Sets a topic's settings for the whole cluster. Returns the first response other than 503, which means "not ready". */
  async configure(topic: string, settings: object, node = this.nodes[0]!): Promise<HttpResponse> {
    let response: HttpResponse | undefined
    await this.until('the cluster is ready for settings', async () => {
      response = await node.put(
        `/topic/settings?topic=${topic}&cluster=true`,
        JSON.stringify(settings),
      )
      return response.status !== 503
    }).catch((cause: Error) => {
      throw new Error(`${cause.message}; last response: ${response?.text}`, { cause })
    })
    return response!
  }

  /** Waits until the first running node knows a leader among the members for every partition, and returns them by partition. */
  async leaders(topic: string, timeoutMs = WAIT_MS): Promise<ReplicatedNode[]> {
    let found: ReplicatedNode[] = []
    const areLed = async (): Promise<boolean> => {
      const asked = this.nodes.find(({ isRunning }) => isRunning)
      const stats = await asked
        ?.stats(`&include_clients=false&topic=${topic}`)
        .catch(() => undefined)
      const partitions = stats?.topics[0]?.partitions ?? []
      found = partitions.flatMap(({ leader }) =>
        this.nodes.filter(({ httpAddress }) => httpAddress === leader),
      )
      return found.length > 0 && found.length === partitions.length
    }
    await this.until(`every partition of ${topic} has a leader`, areLed, timeoutMs)
    return found
  }

  /** @throws on timeout, or as soon as an nsqd or a NATS server has crashed. */
  async until(
    what: string,
    holds: () => boolean | Promise<boolean>,
    timeoutMs = WAIT_MS,
  ): Promise<void> {
    const check = (): boolean | Promise<boolean> => {
      const crashed = [...this.nodes, ...this.nats.servers].find(({ hasCrashed }) => hasCrashed)
      if (crashed !== undefined) throw new Error(`${crashed.name} has crashed:\n${crashed.output}`)
      return holds()
    }
    await until(what, check, { timeoutMs, everyMs: POLL_MS })
  }

  /** Runs a function, and adds the last log lines of every nsqd to its error. */
  async withLogs<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run()
    } catch (cause) {
      const logs = this.nodes.map(({ name, output }) => `--- ${name}\n${output}`)
      throw new Error([(cause as Error).message, ...logs].join('\n'), { cause })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off('exit', this.#killNodes)
    const daemons = [...this.#machines.map(({ node }) => node), this.#lookupd]
    await Promise.all(daemons.map(async (daemon) => daemon?.end('SIGKILL')))
    await this.#nats?.[Symbol.asyncDispose]()
    await this.#relay?.[Symbol.asyncDispose]()
    this.#folder[Symbol.dispose]()
  }

  async #start(): Promise<void> {
    const { natsServer, nats, command, hasLookupd = true, logFolder, dataFolder } = this.#options
    for (let i = 0; i < MACHINES; i++) await this.#addMachine()
    const locations = this.#machines.map(({ location }) => location)
    this.#nats = await NatsCluster.start(natsServer, { ...nats, locations, logFolder, dataFolder })
    if (hasLookupd) {
      this.#lookupd = await startDaemon('nsqlookupd', { location: this.clientLocation, logFolder })
    }
    this.nodes.push(...this.#machines.map((machine) => this.#spawnNode(machine, { command })))
    await Promise.all(this.nodes.map((node) => node.listening()))
    for (const node of this.nodes) {
      const isOpen = async (): Promise<boolean> => (await node.replication())?.state === 'open'
      await this.withLogs(() => this.until(`${node.name} has joined`, isOpen))
    }
  }

  async #addMachine(): Promise<Machine> {
    const namespace = this.#options.network?.add(`${this.#name}-${this.#machines.length + 1}`)
    const location = namespace === undefined ? LOOPBACK : this.#relayed(namespace)
    const addressFlags = [
      `--tcp-address=${location.host}:${await findFreePort()}`,
      `--http-address=${location.host}:${await findFreePort()}`,
    ]
    const machine = { location, addressFlags, node: undefined }
    this.#machines.push(machine)
    return machine
  }

  #spawnNode(machine: Machine, options: NodeOptions): ReplicatedNode {
    const { flags = [], logFolder, dataFolder = this.#folder.path } = this.#options
    const name = `nsqd-${++this.#lastNodeId}`
    const { command, dataPath = path.join(dataFolder, name) } = options
    mkdirSync(dataPath, { recursive: true })
    machine.node = new ReplicatedNode({
      name,
      command,
      dataPath,
      logFolder,
      location: machine.location,
      flags: [
        ...machine.addressFlags,
        `--node-id=${this.#lastNodeId}`,
        `--replicate-to=${this.nats.urls.join(',')}`,
        `--replicate-monitor=${this.nats.monitors.join(',')}`,
        ...(this.#lookupd === undefined
          ? []
          : [`--lookupd-tcp-address=${this.#lookupd.tcpAddress}`]),
        ...flags,
      ],
    })
    return machine.node
  }

  #relayed(location: NetworkLocation): NetworkLocation {
    return { ...location, send: this.#relay!.send }
  }

  #machineOf(node: ReplicatedNode): Machine {
    const machine = this.#machines.find((one) => one.node === node)
    if (machine === undefined) throw new Error(`${node.name} is not a member of this cluster`)
    return machine
  }
}
