import type { Logger } from '@tsq/broker'
import type { ProcessClock } from '@tsq/testing/simulation'

import type { Reach } from '../../../src/partitions/reach.ts'
import type { Cluster } from '../../../src/replication/cluster.ts'
import type { SimulatedNats } from '../simulated-nats.ts'
import { JetStream } from './jetstream.ts'
import { NatsServer } from './nats-server.ts'
import { Flow, MACHINES, Paths } from './paths.ts'
import { RoutedLink } from './routed-link.ts'

const ASK_MS = 2_000
/**
 * Each server sends its statistics to the others (`heartbeatStatsz`). They list all eight route
 * connections, and so are larger than a packet.
 */
export const STATSZ = { everyMs: 10_000, bytes: 2_000 }

interface Probe {
  readonly address: string
  reach(): Reach
}

interface Process {
  readonly machine: number
  readonly probe: Probe | undefined
}

/**
 * Three machines with a NATS server each. They serve the streams of a {@link SimulatedNats}, which by itself is one perfect server
 * behind unreliable paths.
 */
export class Machines {
  readonly nats: SimulatedNats
  readonly paths: Paths
  readonly servers: readonly NatsServer[]
  readonly jetStream: JetStream
  /** The servers' names whose lookups do not simply succeed. */
  readonly names = new Map<string, 'slow' | 'failing'>()
  /** The processes, by their clocks. */
  readonly #processes = new Map<ProcessClock, Process>()
  readonly links = new Map<ProcessClock, RoutedLink>()

  constructor(nats: SimulatedNats) {
    const { timeline, random } = nats
    this.nats = nats
    this.paths = new Paths(timeline, random)
    this.servers = MACHINES.map((machine) => new NatsServer(machine, timeline, this.paths))
    this.jetStream = new JetStream(this.servers, this.paths, random)
    for (const server of this.servers) this.#sendStatsz(server, random.below(STATSZ.everyMs))
  }

  #sendStatsz(server: NatsServer, afterMs: number): void {
    server.clock.after(afterMs, () => {
      for (const other of this.servers) {
        if (other !== server && !server.isKilled)
          server.routeTo(other, 'system').carry(STATSZ.bytes)
      }
      this.#sendStatsz(server, STATSZ.everyMs)
    })
  }

  /** Node 1 runs on machine 0. */
  place(clock: ProcessClock, nodeId: number, probe?: Probe): void {
    this.#processes.set(clock, { machine: (nodeId - 1) % MACHINES.length, probe })
  }

  machineOf(clock: ProcessClock): number {
    return this.#processes.get(clock)!.machine
  }

  /** A request of one node to the probe of another. */
  askNode(clock: ProcessClock, address: string): Promise<Reach | undefined> {
    const [otherClock, other] =
      [...this.#processes].find(([one, { probe }]) => !one.isDead && probe?.address === address) ??
      []
    return new Promise((resolve) => {
      if (other === undefined) return resolve(undefined)
      clock.after(ASK_MS, () => resolve(undefined))
      const own = this.machineOf(clock)
      const back = new Flow(this.paths, other.machine, own, 'nsqd', clock)
      new Flow(this.paths, own, other.machine, 'nsqd', otherClock!).send(() => {
        const reach = other.probe!.reach()
        back.send(() => resolve(reach))
      })
    })
  }

  connect(clock: ProcessClock, logger: Logger, signal: AbortSignal): Promise<Cluster> {
    const link = new RoutedLink(this, this.machineOf(clock), clock, logger)
    this.links.set(clock, link)
    return link.start(signal)
  }

  /** The kernel closes the connections of a process that has ended. */
  exit(clock: ProcessClock): void {
    this.links.get(clock)?.choice.close()
    this.links.delete(clock)
  }
}
