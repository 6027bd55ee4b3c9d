import { join } from 'node:path'
import { findFreePort, until } from '@tsq/testing'
import { repositoryFolder } from '../../folders.ts'
import { HttpRelay, type HttpRequest, type HttpResponse } from './http-relay.ts'
import { LoggedProcess } from './logged-process.ts'
import { Machine, type Ports } from './machine.ts'
import type { Network, NetworkNode } from './network.ts'

const NATS_MACHINES = 3
/** The last machine has no NATS server, and no nsqd until the cluster grows. */
const MACHINES = ['a', 'b', 'c', 'd']
/** Ends a run that is stuck. Nothing is expected to take nearly this long. */
const STUCK_MS = 240_000
const POLL_MS = 250
const READ_TIMEOUT_MS = 5_000
const WRITE_TIMEOUT_MS = 60_000

export interface ClusterOptions {
  readonly network: Network
  /** Unique in the network. */
  readonly name: string
  /** For disks and logs. */
  readonly folder: string
  readonly natsServer: string
}

/** Machines in network namespaces, and one more namespace for nsqlookupd and the clients. */
export class Cluster implements AsyncDisposable {
  readonly machines: readonly Machine[]
  /** The machines that producers are configured with, whether they are reachable or not. */
  readonly members = new Set<Machine>()
  readonly clientNode: NetworkNode
  readonly lookupdHttpAddress: string
  readonly #network: Network
  readonly #relay: HttpRelay
  /** Those on the clients' machine. */
  readonly #processes: LoggedProcess[]
  #lastNodeId = 0

  /** Starts only nsqlookupd; `start` does the rest. */
  static async create(options: ClusterOptions): Promise<Cluster> {
    return new Cluster(options, {
      tcp: await findFreePort(),
      http: await findFreePort(),
      nats: await findFreePort(),
      route: await findFreePort(),
      monitor: await findFreePort(),
    })
  }

  private constructor({ network, name, folder, natsServer }: ClusterOptions, ports: Ports) {
    this.#network = network
    this.clientNode = network.add(`${name}-clients`)
    const nodes = MACHINES.map((machine) => network.add(`${name}-${machine}`))
    const natsHosts = nodes.slice(0, NATS_MACHINES).map(({ host }) => host)
    const lookupdTcpAddress = `${this.clientNode.host}:${ports.tcp}`
    this.lookupdHttpAddress = `${this.clientNode.host}:${ports.http}`
    const config = { folder, ports, natsServer, natsHosts, lookupdTcpAddress }
    this.machines = MACHINES.map((machine, i) => new Machine(machine, nodes[i]!, config))
    this.#relay = new HttpRelay(this.clientNode, join(folder, 'http-relay.log'))
    const lookupd = this.clientNode.commandFor([
      process.execPath,
      join(repositoryFolder, 'packages', 'tsq', 'bin', 'nsqlookupd.js'),
      `--tcp-address=${lookupdTcpAddress}`,
      `--http-address=${this.lookupdHttpAddress}`,
      `--broadcast-address=${this.clientNode.host}`,
    ])
    const logFile = join(folder, 'nsqlookupd.log')
    this.#processes = [this.#relay.process, new LoggedProcess(lookupd, logFile)]
  }

  get natsMachines(): Machine[] {
    return this.machines.slice(0, NATS_MACHINES)
  }

  /** Starts a NATS server and an nsqd on each of three machines. */
  async start(checkout: string = repositoryFolder): Promise<void> {
    for (const machine of this.natsMachines) machine.startNats()
    await this.untilNatsIsHealthy()
    await Promise.all(this.natsMachines.map((machine) => this.addNsqd(machine, checkout)))
  }

  /** Starts a node that the cluster has never seen. */
  async addNsqd(machine: Machine, checkout: string = repositoryFolder): Promise<void> {
    machine.nodeId = ++this.#lastNodeId
    await this.startNsqd(machine, checkout)
    this.members.add(machine)
  }

  async startNsqd(machine: Machine, checkout: string = repositoryFolder): Promise<void> {
    machine.startNsqd(checkout)
    await this.#untilOk(`nsqd on ${machine.name} is up`, `http://${machine.httpAddress}/ping`)
  }

  /** Sends SIGTERM and waits for a clean exit. */
  async stop(process: LoggedProcess): Promise<void> {
    process.signal('SIGTERM')
    await this.untilExited(process)
  }

  async untilExited(process: LoggedProcess): Promise<void> {
    await this.until(`the process that logs to ${process.logFile} exits`, () => !process.isRunning)
  }

  async untilNatsIsHealthy(): Promise<void> {
    for (const { name, monitorAddress } of this.natsMachines) {
      await this.#untilOk(`NATS on ${name} is healthy`, `http://${monitorAddress}/healthz`)
    }
  }

  /** Silently drops the packets between a machine and the other machines. Returns the function that ends it. */
  isolate(machine: Machine, { fromClients }: { readonly fromClients: boolean }): () => void {
    const others = this.machines.filter((other) => other !== machine).map(({ node }) => node)
    if (fromClients) others.push(this.clientNode)
    for (const other of others) this.#network.cut(machine.node, other)
    return () => {
      for (const other of others) this.#network.heal(machine.node, other)
    }
  }

  /** Sends an HTTP request to a machine's nsqd. */
  request(
    machine: Machine,
    method: HttpRequest['method'],
    target: string,
    body?: string,
  ): Promise<HttpResponse> {
    const timeoutMs = method === 'GET' ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS
    const url = `http://${machine.httpAddress}${target}`
    return this.#relay.send({ url, method, body, timeoutMs })
  }

  /** Has a process on the clients' machine checked for crashes, and killed with the cluster. */
  supervise(process: LoggedProcess): void {
    this.#processes.push(process)
  }

  /** @throws as soon as any process crashes, or when the run is stuck. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const check = (): boolean | Promise<boolean> => {
      for (const process of this.#allProcesses) process.assertNotCrashed()
      return holds()
    }
    await until(what, check, { timeoutMs: STUCK_MS, everyMs: POLL_MS })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#allProcesses.map((process) => process.kill()))
  }

  get #allProcesses(): LoggedProcess[] {
    return [...this.#processes, ...this.machines.flatMap(({ processes }) => processes)]
  }

  async #untilOk(what: string, url: string): Promise<void> {
    await this.until(what, async () => {
      const { status } = await this.#relay.send({ url, method: 'GET', timeoutMs: READ_TIMEOUT_MS })
      return status === 200
    })
  }
}
