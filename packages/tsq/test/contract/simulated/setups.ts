// The simulated setups. Clients are configured as the guides say, and keep their defaults.

import { hasReached, SimulatedMachine } from '@tsq/nsqd/testing'
import type { Nsqlookupd } from '@tsq/nsqlookupd'
import type { EmbeddedBroker } from '@tsq/queue'

import { openBroker } from '../../../src/index.ts'
import { MemoryTable } from '../../simulation/queue/memory-table.ts'
import type { Fault, Growing } from '../script.ts'
import { isLocal, type Setup, type Traits } from '../setup.ts'
import { startLookupd } from './lookupd.ts'
import type { Process } from './process.ts'
import { runRelay } from './relay.ts'

export interface Kind extends Traits {
  /** With `one address`, a load balancer stands before the nodes, and their own addresses cannot be reached. */
  readonly access: 'embedded' | 'one address' | 'nsqlookupd'
  /** Whether it is one node without replication until the step `nodesAdded`. */
  readonly grows?: true
}

export const ORACLE: Kind = { layout: 'one node', access: 'one address', hasFaults: false }

export const SETUPS: Readonly<Record<string, Kind>> = {
  embedded: { layout: 'one node', access: 'embedded', hasFaults: false },
  restarting: { layout: 'one node', access: 'one address', hasFaults: true },
  partitioned: { layout: 'partitioned', access: 'one address', hasFaults: false },
  'node-down': { layout: 'partitioned', access: 'one address', hasFaults: true },
  discovered: { layout: 'partitioned', access: 'nsqlookupd', hasFaults: true },
  growing: { layout: 'partitioned', access: 'one address', hasFaults: true, grows: true },
  replicated: { layout: 'replicated', access: 'nsqlookupd', hasFaults: true },
  independent: { layout: 'independent', access: 'nsqlookupd', hasFaults: true },
}

/** Those that can have a queue, which is one log. */
export const QUEUE_SETUPS: Readonly<Record<string, Kind>> = Object.fromEntries(
  Object.entries(SETUPS).filter(([, kind]) => !isLocal(kind)),
)

/** A cluster takes the most time, so a seed runs one kind with partitions, one without, and one that grows. */
export function setupsOf(seed: number): string[] {
  const partitioned = ['node-down', 'partitioned', 'node-down', 'discovered', 'node-down']
  return [
    'embedded',
    'restarting',
    partitioned[seed % 5]!,
    seed % 4 ? 'independent' : 'replicated',
    'growing',
  ]
}

const BALANCER = '10.0.2.1'
/** A consumer that has got nothing for this long will get nothing more. */
const QUIET_MS = 1_000
/** Until the cluster has moved its partitions, and clients have found a node that is back. */
const RECOVERY_MS = 6_500
const GROWING_MS = 120_000

export class SimulatedSetup implements Setup, AsyncDisposable {
  readonly topic = 'jobs'
  layout: Kind['layout']
  readonly outbox = new MemoryTable()
  queue!: Setup['queue']
  admin!: Setup['admin']
  client!: Setup['client']
  readonly #process: Process
  readonly machines: SimulatedMachine[] = []
  #broker: EmbeddedBroker | undefined
  #lookupd: Nsqlookupd | undefined
  #down: SimulatedMachine | undefined

  private constructor(process: Process, { layout, grows }: Kind) {
    this.#process = process
    this.layout = grows ? 'one node' : layout
  }

  static async start(process: Process, kind: Kind): Promise<SimulatedSetup> {
    const setup = new SimulatedSetup(process, kind)
    if (kind.access === 'embedded') await setup.#embed()
    else if (kind.access === 'nsqlookupd') await setup.#startWithLookupd()
    else await setup.#startWithBalancer()
    return setup
  }

  async #embed(): Promise<void> {
    this.queue = this.#broker = await openBroker({ inMemory: true })
    this.admin = this.client = { nsqd: this.#broker }
  }

  async #startWithLookupd(): Promise<void> {
    const { tcpAddress, httpAddress } = (this.#lookupd = await startLookupd(this.#process))
    await this.#startMachines([tcpAddress])
    for (const machine of this.machines) this.#serve(machine.host, () => machine)
    this.queue = httpAddress
    this.admin = this.client = { lookupd: httpAddress }
  }

  async #startWithBalancer(): Promise<void> {
    const { network, cluster } = this.#process
    const machines = this.machines
    await this.#startMachines([])
    for (const { host } of machines)
      network.servers.set(host, { latencyMs: 1, isReachable: () => false, accept: () => false })
    this.#serve(BALANCER, () => {
      const healthy = machines.filter(({ isListening }) => isListening)
      return cluster.random.pick(healthy.length > 0 ? healthy : machines)
    })
    this.queue = { address: `${BALANCER}:2`, tcpAddress: `${BALANCER}:1` }
    this.admin = { nsqd: `${BALANCER}:2`, wholeCluster: true }
    this.client = { nsqd: `${BALANCER}:1` }
  }

  async #startMachines(lookupds: readonly string[]): Promise<void> {
    const { cluster, loop } = this.#process
    const isReplicated = this.layout === 'partitioned' || this.layout === 'replicated'
    for (const nodeId of this.layout === 'one node' ? [1] : [1, 2, 3]) {
      const options = { nodeId, host: `10.0.0.${nodeId}`, isReplicated, lookupds }
      this.machines.push(new SimulatedMachine(cluster, options))
    }
    await Promise.all(this.machines.map((machine) => machine.start()))
    await loop.sleep(2 * QUIET_MS)
  }

  #serve(host: string, choose: () => SimulatedMachine): void {
    const { network, http } = this.#process
    network.servers.set(host, { latencyMs: 1, accept: (connection) => choose().accept(connection) })
    http.set(host, choose)
  }

  get isNodeDown(): boolean {
    return this.#down !== undefined
  }

  async disturb(fault: Fault): Promise<void> {
    await this.#startAgain()
    if (fault.call === 'nodeUp') return
    const machine = (this.#down = this.machines[fault.node % this.machines.length]!)
    if (fault.how === 'stop') await machine.stop()
    else if (fault.how === 'power') machine.cutPower()
    else machine.kill()
    if (fault.how === 'kill') await machine.leaveDiscovery()
    if (this.layout === 'one node') await this.#startAgain()
    else await this.#process.loop.sleep(RECOVERY_MS)
  }

  /** As the guide says: the node restarts with replication beside two new ones, and then the topic grows. */
  async grow({ partitions, kill }: Growing, hasCallers = false): Promise<void> {
    const { cluster, loop, network } = this.#process
    const machines = this.machines
    await machines[0]!.stop()
    machines[0]!.joinCluster(11)
    for (const nodeId of [2, 3]) {
      const host = `10.0.0.${nodeId}`
      machines.push(
        new SimulatedMachine(cluster, { nodeId, host, isReplicated: true, lookupds: [] }),
      )
      network.servers.set(host, network.servers.get(machines[0]!.host)!)
    }
    this.layout = 'partitioned'
    // A new node that has never heard of the first one answers that its jobs do not exist.
    if (hasCallers) await machines[0]!.start().then(() => loop.sleep(QUIET_MS))
    await Promise.all(machines.slice(hasCallers ? 1 : 0).map((machine) => machine.start()))
    await loop.sleep(RECOVERY_MS)
    const target = `/topic/grow?topic=${this.topic}&partitions=${partitions}`
    if (kill !== undefined) {
      const first = { isOver: false }
      void machines[1]!
        .request('POST', target)
        .then(({ text }) => (first.isOver = !text.includes('"copying"')))
      // A topic without messages has no conversion.
      while (!first.isOver && !hasReached(cluster, this.topic, kill.at)) await loop.sleep(1)
      await this.disturb({ call: 'nodeDown', node: kill.node, how: 'kill' })
      await this.#startAgain()
    }
    for (const endMs = loop.now() + GROWING_MS; ; await loop.sleep(QUIET_MS)) {
      const { text: body } = await machines[2]!.request('POST', target)
      if (body.includes('"done"')) return
      if (loop.now() > endMs) throw new Error(`the topic does not grow: ${body}`)
    }
  }

  async #startAgain(): Promise<void> {
    if (this.#down === undefined) return
    await this.#down.start()
    this.#down = undefined
    await this.#process.loop.sleep(RECOVERY_MS)
  }

  relay(): Promise<number> {
    const { nsqd } = this.admin
    const nsqdHttp = typeof nsqd === 'string' ? nsqd : undefined
    return runRelay(this.#process, this.outbox, { ...(this.client as object), nsqdHttp })
  }

  async quiet(count: () => number): Promise<void> {
    for (let before = -1; before !== count();) {
      before = count()
      await this.#process.loop.sleep(QUIET_MS)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const machine of this.machines) {
      machine.kill()
      await machine.leaveDiscovery()
    }
    await this.#lookupd?.close()
    await this.#broker?.close()
  }
}
