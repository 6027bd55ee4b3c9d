import { randomBytes } from 'node:crypto'
import path from 'node:path'

import {
  type DataPathLock,
  hostPort,
  giveEntriesTo,
  lockDataPath,
  otherOwnerOf,
  type Owner,
  ignoreInGit,
  makeFolder,
  putFile,
  StartupError,
} from '@tsq/daemon'

import { packageFolder } from '../package-folder.ts'
import { feedsFlags } from './feeds-demo.ts'
import { freePorts } from './free-ports.ts'
import {
  checkNatsProgram,
  NATS_ENV,
  NATS_SERVERS,
  natsArguments,
  natsProgram,
  replicationFlags,
} from './nats.ts'
import {
  demoPorts,
  feedsPorts,
  gossipPort,
  natsPorts,
  nsqadminPorts,
  type Ports,
  portsOf,
  type UpOptions,
} from './options.ts'
import { checkPorts } from './port-conflicts.ts'
import { untilReady } from './readiness.ts'
import { StateWriter } from './state-writer.ts'
import { type ProcessEvents, SupervisedProcess } from './supervised.ts'

/** How long the start waits for replicated nodes to open their topics: the default of `--quorum-timeout`. */
const OPENING_MS = 15_000

const STATE_FILE = 'tsq-up.json'
/** What a cluster leaves in its data folder. */
const OWN_ENTRIES =
  /^(?:nsqd-\d+|nats-\d+|feeds|gossip\.key|tsq-up\.json|\.gitignore|\.tsq-lock.*)$/
const BINARIES = path.join(packageFolder, 'bin')
/** The channel of the archive. Every nsqd creates it with each new topic, so that the archive misses no message. */
const ARCHIVE_CHANNEL = 'archive'
/**
 * A cluster on one machine is for trying things out, so new messages should soon be in the archive. The archiver's
 * routine lines are omitted, because they would flood the log.
 */
const ARCHIVE_FLAGS = [
  `--channel=${ARCHIVE_CHANNEL}`,
  '--log-level=warn',
  '--topic-pattern=.*',
  '--topic-refresh=5s',
  '--consumer-opt=lookupd_poll_interval,5s',
  '--sync-interval=5s',
]

interface ClusterOptions extends UpOptions {
  /** Further flags for every nsqd. */
  readonly nsqdFlags: readonly string[]
  /** Whether to generate a key for gossip. */
  readonly needsGossipKey: boolean
}

/** What `tsq status` and `tsq down` need to know about a cluster. */
export interface ClusterState {
  /** The process of `tsq up`. */
  readonly pid: number
  readonly daemons: readonly {
    readonly name: string
    readonly state: string
    readonly pid: number | undefined
    readonly host: string
    /** Undefined where it doesn't listen. */
    readonly tcp?: number
    readonly http?: number
    readonly restarts: number
  }[]
}

export function stateFile(dataFolder: string): string {
  return path.join(dataFolder, STATE_FILE)
}

/** The daemons and tools of a cluster on one machine. Each is a process of its own; all use one folder. */
export class Cluster {
  readonly dataFolder: string
  readonly host: string
  readonly #natsServers: SupervisedProcess[] = []
  readonly #lookupds: SupervisedProcess[] = []
  readonly #nodes: SupervisedProcess[] = []
  /** The clients of the nsqds: nsqadmin, the archiver and feeds. */
  readonly #clients: SupervisedProcess[] = []
  /** The simulated users of the feeds demo. */
  readonly #demoUsers: SupervisedProcess[] = []
  /** Where the nsqds gossip, `host:port`; none without `--gossip`. */
  #gossip: readonly string[] = []
  readonly #lock: DataPathLock
  readonly #owner: Owner | undefined
  readonly #options: ClusterOptions
  readonly #events: ProcessEvents
  readonly #stateWriter: StateWriter
  #closing: Promise<void> | undefined

  /**
   * Starts NATS servers and nsqlookupd first, then nsqd, then their clients. If one fails, those already started are
   * stopped.
   *
   * @param until `stop` aborts the startup gracefully, `kill` immediately.
   * @returns undefined when it was stopped before everything was up.
   * @throws {StartupError} when another cluster has the folder, or a process does not start.
   */
  static async start(
    options: ClusterOptions,
    events: ProcessEvents,
    until: { readonly stop: AbortSignal; readonly kill: AbortSignal },
  ): Promise<Cluster | undefined> {
    if (options.replicated) await checkNatsProgram()
    const dataFolder = path.resolve(options.data)
    makeFolder(dataFolder)
    ignoreInGit(dataFolder, OWN_ENTRIES)
    if (options.archive !== '' && makeFolder(options.archive) !== undefined)
      ignoreInGit(options.archive)
    const cluster = new Cluster(options, dataFolder, await lockDataPath(dataFolder), events)
    until.stop.addEventListener('abort', () => void cluster.close(), { once: true })
    until.kill.addEventListener('abort', () => cluster.#kill(), { once: true })
    try {
      // Without a state file, `tsq down` could not find this process.
      cluster.#stateWriter.writeFirst()
      await cluster.#startAll(until.stop)
    } catch (error) {
      await cluster.close()
      if (until.stop.aborted) return undefined
      throw new StartupError(asText(error))
    }
    return cluster
  }

  private constructor(
    options: ClusterOptions,
    dataFolder: string,
    lock: DataPathLock,
    events: ProcessEvents,
  ) {
    this.#options = options
    this.dataFolder = dataFolder
    this.#owner = otherOwnerOf(dataFolder)
    this.host = options.bind
    this.#lock = lock
    this.#stateWriter = new StateWriter(stateFile(dataFolder), () => this.state)
    this.#events = {
      onLine: (process, line) => events.onLine(process, line),
      onState: (process) => {
        this.#stateWriter.update((text) => events.onLine(process, text))
        events.onState(process)
      },
    }
  }

  /** In the order they start. */
  get processes(): readonly SupervisedProcess[] {
    return [
      ...this.#natsServers,
      ...this.#lookupds,
      ...this.#nodes,
      ...this.#clients,
      ...this.#demoUsers,
    ]
  }

  /** HTTP addresses that serve the lookup API: the nsqlookupds, or the nsqds with `--gossip`. */
  get lookupAddresses(): string[] {
    const servers = this.#options.gossip ? this.#nodes : this.#lookupds
    return servers.map(({ ports }) => hostPort(this.host, ports.http ?? 0))
  }

  async #startAll(stop: AbortSignal): Promise<void> {
    const { nsqd, basePort, replicated, gossip } = this.#options
    const nsqlookupd = gossip ? 0 : this.#options.nsqlookupd
    await checkPorts(this.#options)
    stop.throwIfAborted()
    if (replicated) await this.#makeNatsServers()
    if (gossip) this.#gossip = await this.#gossipAddresses()
    // All nodes start together, so each run can have a new key.
    if (this.#options.needsGossipKey)
      putFile(this.#gossipKeyFile, `${randomBytes(32).toString('base64')}\n`)
    for (let i = 0; i < nsqlookupd; i++) {
      const ports = portsOf('nsqlookupd', i, basePort)
      this.#lookupds.push(
        this.#make(`nsqlookupd-${i + 1}`, 'nsqlookupd', ports, (bound) => this.#listening(bound)),
      )
    }
    await startTogether([...this.#natsServers, ...this.#lookupds])
    stop.throwIfAborted()
    for (let i = 0; i < nsqd; i++) this.#nodes.push(this.#makeNode(i))
    await startTogether(this.#nodes)
    if (replicated) {
      const addresses = this.#nodes.map(({ ports }) => hostPort(this.host, ports.http ?? 0))
      await Promise.all(addresses.map((address) => untilReady(address, OPENING_MS, stop)))
    }
    stop.throwIfAborted()
    if (this.#options.archive !== '') this.#clients.push(this.#makeArchiver())
    if (this.#options.nsqadmin) this.#clients.push(this.#makeNsqadmin())
    const isDemo = this.#options.demo === 'feeds'
    if (isDemo) this.#clients.push(this.#makeFeeds())
    await startTogether(this.#clients)
    stop.throwIfAborted()
    if (isDemo) this.#demoUsers.push(this.#makeDemo())
    await startTogether(this.#demoUsers)
    stop.throwIfAborted()
  }

  get #gossipKeyFile(): string {
    return path.join(this.dataFolder, 'gossip.key')
  }

  async #gossipAddresses(): Promise<string[]> {
    const { nsqd, basePort } = this.#options
    const free = basePort === 0 ? await freePorts(this.host, nsqd) : []
    return Array.from({ length: nsqd }, (_, i) =>
      hostPort(this.host, free[i] ?? gossipPort(i, basePort)),
    )
  }

  async #makeNatsServers(): Promise<void> {
    const { basePort } = this.#options
    const ports = Array.from({ length: NATS_SERVERS }, (_, i) => natsPorts(i, basePort))
    const free = basePort === 0 ? await freePorts(this.host, NATS_SERVERS) : []
    const routes = ports.map(({ route }, i) => hostPort(this.host, free[i] ?? route))
    for (const [i, { tcp, http }] of ports.entries()) {
      const name = `nats-${i + 1}`
      const folder = path.join(this.dataFolder, name)
      const others = routes.filter((_, other) => other !== i)
      const node = { name, folder, host: this.host, routes: [routes[i]!, ...others] }
      const spec = { name, program: natsProgram(), isNative: true, ports: { tcp, http } }
      const args = (bound: Ports): string[] => natsArguments(node, bound)
      this.#natsServers.push(new SupervisedProcess({ ...spec, env: NATS_ENV, args }, this.#events))
    }
  }

  #makeNode(index: number): SupervisedProcess {
    const name = `nsqd-${index + 1}`
    const dataPath = path.join(this.dataFolder, name)
    makeFolder(dataPath)
    return this.#make(name, 'nsqd', portsOf('nsqd', index, this.#options.basePort), (bound) => [
      ...this.#listening(bound),
      `--data-path=${dataPath}`,
      `--node-id=${index}`,
      `--run-schedules=${index === 0 ? 'yes' : 'no'}`,
      ...this.#options.nsqdFlags,
      ...(this.#options.ackAfter === undefined ? [] : [`--ack-after=${this.#options.ackAfter}`]),
      ...(this.#options.archive === '' ? [] : [`--new-topic-channel=${ARCHIVE_CHANNEL}`]),
      ...this.#lookupds.map(
        ({ ports }) => `--lookupd-tcp-address=${hostPort(this.host, ports.tcp ?? 0)}`,
      ),
      ...(this.#gossip.length === 0
        ? []
        : [`--gossip-address=${this.#gossip[index]}`, `--gossip-join=${this.#gossip.join(',')}`]),
      ...(this.#options.needsGossipKey ? [`--gossip-key-file=${this.#gossipKeyFile}`] : []),
      ...replicationFlags(
        this.host,
        this.#natsServers.map(({ ports }) => ports),
      ),
    ])
  }

  #makeArchiver(): SupervisedProcess {
    const folder = path.resolve(this.#options.archive)
    return this.#make('archiver', 'nsq_to_file', {}, () => [
      `--output-dir=${folder}`,
      ...ARCHIVE_FLAGS,
      ...this.#lookupdHttpFlags(),
    ])
  }

  #makeNsqadmin(): SupervisedProcess {
    return this.#make('nsqadmin', 'nsqadmin', nsqadminPorts(this.#options.basePort), (bound) => {
      const nsqd = this.#nodes.map(
        ({ ports }) => `--nsqd-http-address=${hostPort(this.host, ports.http ?? 0)}`,
      )
      return [
        `--http-address=${hostPort(this.host, bound.http ?? 0)}`,
        ...(this.lookupAddresses.length > 0 ? this.#lookupdHttpFlags() : nsqd),
      ]
    })
  }

  #makeFeeds(): SupervisedProcess {
    const nsqd = this.#nodes.map(({ ports }) => hostPort(this.host, ports.tcp ?? 0))
    return this.#make('feeds', 'tsq', feedsPorts(this.#options.basePort), ({ http = 0 }) =>
      feedsFlags(this.dataFolder, hostPort(this.host, http), nsqd),
    )
  }

  #makeDemo(): SupervisedProcess {
    const address = (name: string): string | undefined => {
      const port = this.processes.find((process) => process.name === name)?.ports.http
      return port === undefined ? undefined : hostPort(this.host, port)
    }
    return this.#make('demo', 'tsq', demoPorts(this.#options.basePort), ({ http = 0 }) => {
      const nsqadmin = address('nsqadmin')
      return [
        'feeds',
        'demo',
        `--http-address=${hostPort(this.host, http)}`,
        `--feeds-http-address=${address('feeds')}`,
        `--nsqd-http-address=${address('nsqd-1')}`,
        ...(nsqadmin === undefined ? [] : [`--nsqadmin-http-address=${nsqadmin}`]),
      ]
    })
  }

  #lookupdHttpFlags(): string[] {
    return this.lookupAddresses.map((address) => `--lookupd-http-address=${address}`)
  }

  #listening({ tcp = 0, http = 0 }: Ports): string[] {
    return [
      `--tcp-address=${hostPort(this.host, tcp)}`,
      `--http-address=${hostPort(this.host, http)}`,
      `--broadcast-address=${this.host}`,
    ]
  }

  /** @param command a file name in `bin/`, without the extension. */
  #make(
    name: string,
    command: string,
    ports: Ports,
    args: (ports: Ports) => readonly string[],
  ): SupervisedProcess {
    const program = path.join(BINARIES, `${command}.js`)
    return new SupervisedProcess({ name, program, ports, args }, this.#events)
  }

  get state(): ClusterState {
    return {
      pid: process.pid,
      daemons: this.processes.map(({ name, state, pid, ports, restarts }) => ({
        name,
        state,
        pid,
        host: this.host,
        ...ports,
        restarts,
      })),
    }
  }

  /** Stops the processes in the reverse order of startup. */
  close(): Promise<void> {
    this.#closing ??= this.#shutDown()
    return this.#closing
  }

  async #shutDown(): Promise<void> {
    await Promise.all(this.#demoUsers.map((process) => process.stop()))
    await Promise.all(this.#clients.map((process) => process.stop()))
    await Promise.all(this.#nodes.map((process) => process.stop()))
    const used = [...this.#lookupds, ...this.#natsServers]
    await Promise.all(used.map((process) => process.stop()))
    this.#stateWriter.remove()
    giveEntriesTo(this.#owner, this.dataFolder, OWN_ENTRIES)
    await this.#lock.release()
  }

  /** Kills what is still running; `close` then finishes. */
  #kill(): void {
    void this.close()
    for (const process of this.processes) process.kill()
  }
}

function startTogether(processes: readonly SupervisedProcess[]): Promise<unknown> {
  return Promise.all(processes.map((process) => process.start()))
}

function asText(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
