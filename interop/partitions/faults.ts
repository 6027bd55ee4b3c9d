// The faults. Each starts while consumers have a backlog, and leaves the cluster repaired.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { sentSince } from '@tsq/testing'
import type { ReplicatedNode } from '@tsq/testing/cluster'
import type { Scenario } from './scenario.ts'
import { type Layout, TOPIC } from './topic.ts'

export interface FaultOptions {
  readonly layout: Layout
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
  quorum: loseQuorum,
  restart: restartInTurn,
  scale,
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS

/** Longer than `--quorum-timeout`, so that publishes are refused. */
const QUORUM_LOSS_MS = 20_000

/** In these, no two handlers of a key may overlap. */
export const PLANNED: readonly FaultName[] = ['restart', 'scale']

/**
 * The longest that a fault may keep a message from being acknowledged. A lost machine or a partition can cost two
 * NATS elections of up to 10 s, one when it begins and one when it ends. The other 10 s are for the clients' retries and a busy machine.
 */
export const PAUSE_LIMIT_MS: Readonly<Record<FaultName, number>> = {
  machine: 30_000,
  network: 30_000,
  pause: 30_000,
  quorum: QUORUM_LOSS_MS + 30_000,
  restart: 20_000,
  scale: 20_000,
}

/** The machine is disconnected first, so that its peers get no TCP reset, as after a power failure. */
async function loseMachine(scenario: Scenario, options: FaultOptions): Promise<void> {
  const { cluster, load } = scenario
  const victim = await pickVictim(scenario, options)
  const reconnect = await load.withBacklog(async () => {
    const heal = cluster.isolate(victim, { fromClients: true })
    await Promise.all([victim.lose(), cluster.natsBeside(victim)?.lose()])
    scenario.log(`${victim.name} is lost with its disks`)
    return heal
  })
  await outlast(scenario, 0)
  reconnect()
  await Promise.all([cluster.nats.start(), victim.restart()])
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
  await cluster.nats.healthy()
}

/** In even rounds the NATS server is stopped too, as when a virtual machine is suspended. */
async function pause(scenario: Scenario, options: FaultOptions): Promise<void> {
  const victim = await pickVictim(scenario, options)
  const nats = options.round % 2 === 0 ? scenario.cluster.natsBeside(victim) : undefined
  await scenario.load.withBacklog(() => {
    victim.pause()
    nats?.pause()
  })
  scenario.log(`SIGSTOP to ${victim.name}${nats === undefined ? '' : ` and ${nats.name}`}`)
  await outlast(scenario, options.pauseMs)
  victim.resume()
  nats?.resume()
  scenario.log('SIGCONT')
  await scenario.cluster.nats.healthy()
}

/** Two NATS servers are killed. No publish may be acknowledged until they are back. */
async function loseQuorum(scenario: Scenario): Promise<void> {
  const { cluster, load, random } = scenario
  const left = random.pick(cluster.nats.servers)
  const lost = cluster.nats.servers.filter((server) => server !== left)
  await load.withBacklog(() => Promise.all(lost.map((server) => server.kill())))
  scenario.log(`only ${left.name} runs`)
  const start = load.history.length
  await sleep(QUORUM_LOSS_MS)
  const events = sentSince(load.history, start)
  assert.deepEqual(
    events.filter(({ type }) => type === 'acknowledged'),
    [],
  )
  await cluster.nats.start()
  scenario.log('the quorum is back')
}

/** Follows the guide: every nsqd, then every NATS server. */
async function restartInTurn(scenario: Scenario): Promise<void> {
  const { cluster, load } = scenario
  for (const node of cluster.nodes) {
    await load.withBacklog(() => void node.end('SIGTERM'))
    scenario.log(`SIGTERM to ${node.name}`)
    await load.until(`${node.name} exits`, () => !node.isRunning)
    await node.restart()
  }
  const lossesBefore = lostShards(cluster.nodes)
  for (const server of cluster.nats.servers) {
    scenario.log(`SIGTERM to ${server.name}`)
    await server.stop()
    await cluster.nats.start()
  }
  await load.untilRecovered()
  assert.deepEqual(lostShards(cluster.nodes), lossesBefore, 'restarting NATS has deposed a leader')
}

function lostShards(nodes: readonly ReplicatedNode[]): string[] {
  return nodes.flatMap(({ output }) => output.match(/no longer leading shard.*/g) ?? [])
}

/** From three nsqd to four, then to two, and back to three for the next round. One leaves by draining, one by SIGTERM. */
async function scale(scenario: Scenario, options: FaultOptions): Promise<void> {
  const { cluster, load } = scenario
  const added = await grow(scenario)
  if (options.awaitsBalancing && options.layout === 'partitions') {
    const leads = async (): Promise<boolean> => (await cluster.leaders(TOPIC)).includes(added)
    await load.until(`${added.name} leads a partition`, leads)
    scenario.log(`${added.name} leads a partition`)
  }
  await load.untilRecovered()

  const drained = await pickVictim(scenario, options)
  await load.withBacklog(() => drained.drain())
  await retire(scenario, drained, 'drained')

  const stopped = await pickVictim(scenario, options)
  await load.withBacklog(() => void stopped.end('SIGTERM'))
  await retire(scenario, stopped, 'stopped')
  await load.untilRecovered()
  await grow(scenario)
}

async function grow(scenario: Scenario): Promise<ReplicatedNode> {
  const node = await scenario.cluster.addNode()
  scenario.log(`${scenario.cluster.nodes.length} nsqd: ${node.name} is new`)
  return node
}

async function retire(scenario: Scenario, node: ReplicatedNode, how: string): Promise<void> {
  await scenario.cluster.removeNode(node)
  scenario.log(`${scenario.cluster.nodes.length} nsqd: ${node.name} was ${how}`)
}

/** Picks the leader of a random partition, because losing any other node would prove little. */
async function pickVictim(scenario: Scenario, { layout }: FaultOptions): Promise<ReplicatedNode> {
  const { cluster, random } = scenario
  if (layout === 'local') return random.pick(cluster.nodes)
  const found = await cluster.leaders(TOPIC)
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
