// The faults. Each starts while consumers have a backlog, and leaves the cluster repaired.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Machine } from './cluster/machine.ts'
import type { Scenario } from './scenario.ts'
import { assertOk, leaders } from './topic.ts'

export interface FaultOptions {
  readonly isPartitioned: boolean
  /** From 1. Some faults alternate between two variants. */
  readonly round: number
  /** Minimum durations. A fault also lasts until the other machines serve every key. */
  readonly partitionMs: number
  readonly pauseMs: number
  /** Whether scaling waits until the new node leads a partition, which takes over a minute. */
  readonly awaitsBalancing: boolean
}

type Fault = (scenario: Scenario, options: FaultOptions) => Promise<void>

export const FAULTS = {
  machine: loseMachine,
  network: partitionNetwork,
  pause,
  restart: restartInTurn,
  scale,
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS

/** In these, no two handlers of a key may overlap. */
export const PLANNED: readonly FaultName[] = ['restart', 'scale']

/** The machine is disconnected first, so that its peers get no TCP reset, as after a power failure. */
async function loseMachine(scenario: Scenario, options: FaultOptions): Promise<void> {
  const { cluster, load } = scenario
  const victim = await pickVictim(scenario, options)
  const reconnect = await load.withBacklog(async () => {
    const heal = cluster.isolate(victim, { fromClients: true })
    await victim.destroy()
    scenario.log(`${victim.name} is lost with its disks`)
    return heal
  })
  await outlast(scenario, 0)
  reconnect()
  victim.startNats()
  await cluster.startNsqd(victim)
  await cluster.untilNatsIsHealthy()
  scenario.log(`${victim.name} is replaced`)
}

/** In odd rounds the clients still reach the isolated machine, so a deposed leader keeps its producers and consumers. */
async function partitionNetwork(scenario: Scenario, options: FaultOptions): Promise<void> {
  const { cluster, load } = scenario
  const victim = await pickVictim(scenario, options)
  const fromClients = options.round % 2 === 0
  const heal = await load.withBacklog(() => cluster.isolate(victim, { fromClients }))
  scenario.log(`${victim.name} is cut off from the others${fromClients ? ' and the clients' : ''}`)
  await outlast(scenario, options.partitionMs)
  heal()
  scenario.log('the network is repaired')
  await cluster.untilNatsIsHealthy()
}

/** In even rounds the NATS server is stopped too, as when a virtual machine is suspended. */
async function pause(scenario: Scenario, options: FaultOptions): Promise<void> {
  const victim = await pickVictim(scenario, options)
  const withNats = options.round % 2 === 0
  const processes = withNats ? victim.processes : [victim.nsqd!]
  await scenario.load.withBacklog(() => {
    for (const process of processes) process.signal('SIGSTOP')
  })
  scenario.log(`SIGSTOP to nsqd${withNats ? ' and NATS' : ''} on ${victim.name}`)
  await outlast(scenario, options.pauseMs)
  for (const process of processes) process.signal('SIGCONT')
  scenario.log('SIGCONT')
  await scenario.cluster.untilNatsIsHealthy()
}

/** Follows the guide: every nsqd, then every NATS server. */
async function restartInTurn(scenario: Scenario): Promise<void> {
  const { cluster, load } = scenario
  for (const machine of cluster.members) {
    await load.withBacklog(() => machine.nsqd!.signal('SIGTERM'))
    scenario.log(`SIGTERM to nsqd on ${machine.name}`)
    await cluster.untilExited(machine.nsqd!)
    await cluster.startNsqd(machine)
  }
  for (const machine of cluster.natsMachines) {
    scenario.log(`SIGTERM to NATS on ${machine.name}`)
    await cluster.stop(machine.nats!)
    machine.startNats()
    await cluster.untilNatsIsHealthy()
  }
}

/** From three nsqd to four, then to two, and back to three for the next round. One leaves by draining, one by SIGTERM. */
async function scale(scenario: Scenario, options: FaultOptions): Promise<void> {
  const { cluster, load } = scenario
  const spare = cluster.machines.find((machine) => !cluster.members.has(machine))!
  await grow(scenario, spare)
  if (options.awaitsBalancing) {
    const leads = async (): Promise<boolean> => (await leaders(cluster)).includes(spare)
    await cluster.until(`${spare.name} leads a partition`, leads)
    scenario.log(`${spare.name} leads a partition`)
  }
  await load.untilRecovered()

  const drained = await pickVictim(scenario, options)
  await load.withBacklog(async () => {
    drained.nsqd!.expectExit()
    assertOk(await cluster.request(drained, 'POST', '/drain'))
  })
  await retire(scenario, drained, 'drained')

  const stopped = await pickVictim(scenario, options)
  await load.withBacklog(() => stopped.nsqd!.signal('SIGTERM'))
  await retire(scenario, stopped, 'stopped')
  await load.untilRecovered()
  await grow(scenario, drained)
}

async function grow(scenario: Scenario, machine: Machine): Promise<void> {
  await scenario.cluster.addNsqd(machine)
  scenario.log(`${scenario.cluster.members.size} nsqd: a new one runs on ${machine.name}`)
}

async function retire(scenario: Scenario, machine: Machine, how: string): Promise<void> {
  const { cluster } = scenario
  await cluster.untilExited(machine.nsqd!)
  cluster.members.delete(machine)
  scenario.log(`${cluster.members.size} nsqd: the one on ${machine.name} was ${how}`)
}

/** Picks the leader of a random partition, because losing any other node would prove little. */
async function pickVictim(scenario: Scenario, { isPartitioned }: FaultOptions): Promise<Machine> {
  const { cluster, random } = scenario
  if (!isPartitioned) return random.pick([...cluster.members])
  const found = await leaders(cluster)
  scenario.log(`the leaders are ${found.map(({ name }) => name).join(' ')}`)
  return random.pick(found)
}

/** Waits until every key is served despite the fault, and for at least `minimumMs`. */
async function outlast(scenario: Scenario, minimumMs: number): Promise<void> {
  const endMs = performance.now() + minimumMs
  await scenario.load.untilFlowing()
  scenario.log('every key is published and consumed again')
  await sleep(Math.max(0, endMs - performance.now()))
}
