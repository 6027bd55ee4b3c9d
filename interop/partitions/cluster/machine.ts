import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LoggedProcess } from './logged-process.ts'
import type { NetworkNode } from './network.ts'

/** All machines of a cluster use the same ports, each on its own address. */
export interface Ports {
  readonly tcp: number
  readonly http: number
  readonly nats: number
  readonly route: number
  readonly monitor: number
}

/** What the machines of a cluster have in common. */
export interface MachineConfig {
  readonly folder: string
  readonly ports: Ports
  readonly natsServer: string
  readonly natsHosts: readonly string[]
  readonly lookupdTcpAddress: string
}

/** A network namespace with a disk, an nsqd and perhaps a NATS server, set up as in the guide "Losing a machine". */
export class Machine {
  readonly name: string
  readonly node: NetworkNode
  nsqd: LoggedProcess | undefined
  nats: LoggedProcess | undefined
  nodeId = 0
  readonly #config: MachineConfig
  readonly #disk: string

  constructor(name: string, node: NetworkNode, config: MachineConfig) {
    this.name = name
    this.node = node
    this.#config = config
    this.#disk = join(config.folder, name)
  }

  get tcpAddress(): string {
    return `${this.node.host}:${this.#config.ports.tcp}`
  }

  get httpAddress(): string {
    return `${this.node.host}:${this.#config.ports.http}`
  }

  get monitorAddress(): string {
    return `${this.node.host}:${this.#config.ports.monitor}`
  }

  get processes(): LoggedProcess[] {
    return [this.nsqd, this.nats].filter((process) => process !== undefined)
  }

  /** @param checkout a built tsq repository. */
  startNsqd(checkout: string): void {
    const { ports, natsHosts, lookupdTcpAddress } = this.#config
    const dataPath = join(this.#disk, `nsqd-${this.nodeId}`)
    mkdirSync(dataPath, { recursive: true })
    this.nsqd = this.#start('nsqd', [
      process.execPath,
      join(checkout, 'packages', 'tsq', 'bin', 'nsqd.js'),
      `--node-id=${this.nodeId}`,
      `--data-path=${dataPath}`,
      `--tcp-address=${this.tcpAddress}`,
      `--http-address=${this.httpAddress}`,
      `--broadcast-address=${this.node.host}`,
      `--lookupd-tcp-address=${lookupdTcpAddress}`,
      `--replicate-to=${natsHosts.map((host) => `nats://${host}:${ports.nats}`).join(',')}`,
      `--replicate-monitor=${natsHosts.map((host) => `${host}:${ports.monitor}`).join(',')}`,
    ])
  }

  startNats(): void {
    const { ports, natsHosts, natsServer } = this.#config
    const { host } = this.node
    const routes = natsHosts.map((other) => `nats://${other}:${ports.route}`)
    const file = join(this.#disk, 'nats.conf')
    mkdirSync(this.#disk, { recursive: true })
    writeFileSync(
      file,
      `server_name: ${this.name}
listen: "${host}:${ports.nats}"
http: "${this.monitorAddress}"
jetstream { store_dir: ${JSON.stringify(join(this.#disk, 'nats'))}, sync_interval: always }
cluster { name: tsq, listen: "${host}:${ports.route}", routes: ${JSON.stringify(routes)} }
`,
    )
    this.nats = this.#start('nats', [natsServer, '--config', file])
  }

  /** Kills its processes and erases its disk. */
  async destroy(): Promise<void> {
    await Promise.all(this.processes.map((process) => process.kill()))
    rmSync(this.#disk, { recursive: true, force: true })
  }

  #start(program: string, command: readonly string[]): LoggedProcess {
    const logFile = join(this.#config.folder, `${this.name}-${program}.log`)
    return new LoggedProcess(this.node.commandFor(command), logFile)
  }
}
