// One machine limps, while clients use a partitioned topic through every node. Each node leads one shard, so the full load has
// every position of a shard's leader and of a client in one scenario. A lighter one draws some of them.

import { MACHINES, Machines, META } from '@tsq/cluster/testing'
import type { ChannelName } from '@tsq/protocol'

import { DEFAULT_FLAGS } from '../../faults/loaded-cluster.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'
import { channelOf, Clients, ORDER_BY, SHARED } from './clients.ts'
import { FAULTS } from './faults.ts'
import {
  FAULT_MS,
  LATENCY_MS,
  type Load,
  type LoadName,
  LOADS,
  PARTITIONS,
  RECOVERY_MS,
} from './load.ts'

const PROBE_MS = 2_000
const HEALED_MS = 120_000
const CONTROL = 'control'
const CONTROL_MS = 500
/** The longest delay of a healthy path. Each direction between two machines gets one of these. */
const DELAYS_MS = [[4], [4], [1, 4, 12], [2, 30]]

/** The machine whose NATS server leads. `mixed` leaves each stream where it happens to be. */
export const NATS_LEADERS = [0, 1, 2, 'mixed'] as const

export interface Row {
  readonly fault: string
  readonly natsLeader: (typeof NATS_LEADERS)[number]
}

export const ROWS: readonly Row[] = NATS_LEADERS.flatMap((natsLeader) =>
  Object.keys(FAULTS).map((fault) => ({ fault, natsLeader })),
)

export interface Outcome {
  readonly violations: readonly string[]
  /** The longest that a message took from its first publish to its consumers, through nodes that had to work. */
  readonly pauseMs: number
  /** The longest time without an acknowledgement from a plain stream; 0 if the load has none. */
  readonly controlMs: number
}

/** The seed chooses the meta leader, the NATS server of each node, the standbys, the moment of the fault and all delays. */
export async function runLimping(
  seed: number,
  { fault, natsLeader }: Row,
  loadName: LoadName = 'full',
): Promise<Outcome> {
  const [cluster, machines] = await startMachines(seed, true)
  const { timeline, random, history } = cluster
  const load = LOADS[loadName](random)
  const clients = await startClients(cluster, load)
  const control = load.hasControl ? watchControl(machines) : () => 0
  await timeline.pass(load.leadMs)
  placeLeaders(machines, natsLeader)

  const startMs = timeline.now
  if (process.env['TSQ_TRACE']) console.log(Math.round(startMs), fault)
  FAULTS[fault]!.begin({ cluster, machines, node: clients.nodeOn(0)!, ms: FAULT_MS })
  await timeline.pass(RECOVERY_MS - PROBE_MS)
  const answers = MACHINES.map((machine) => probe(clients.nodeOn(machine)))
  await timeline.pass(PROBE_MS)
  const probes = answers[0]!
  const { mayDisableNode = false } = FAULTS[fault]!
  const isDisabled = mayDisableNode && !probes.isReady
  const working = MACHINES.filter((one) => one > 0 || !mayDisableNode || probes.isDelivering)
  for (const machine of MACHINES.filter((one) => one > 0 || !mayDisableNode)) {
    const { isReady, isDelivering } = answers[machine]!
    if (!isReady || !isDelivering) history.violations.push(`a probe of machine ${machine} fails`)
  }
  await timeline.until(() => clients.isDone, FAULT_MS - RECOVERY_MS - 1)

  let pauseMs = 0
  const turnsMs = new Map<string, number>()
  for (const journey of clients.journeys) {
    const { message, machine, sentMs } = journey
    const endMs = Math.min(clients.arrivalMs(journey, working), timeline.now)
    if (machine === 0 && isDisabled && journey.ackedMs > startMs) continue
    pauseMs = Math.max(pauseMs, endMs - Math.max(sentMs, startMs))
    const turnMs = Math.max(sentMs, turnsMs.get(message.key) ?? 0)
    turnsMs.set(message.key, endMs)
    if (endMs <= Math.max(startMs + RECOVERY_MS, turnMs + LATENCY_MS)) continue
    const [sent, acked] = [sentMs, journey.ackedMs].map((ms) => Math.round(ms - startMs))
    const finished = [...journey.finishedMs].map(([on, ms]) => `${on} ${Math.round(ms - startMs)}`)
    history.violations.push(
      `late: ${message.number} (${message.key}) through machine ${machine}, sent ${sent}, acknowledged ${acked}, finished ${finished.join(', ')}`,
    )
  }
  const controlMs = control()
  await drain(cluster, clients)
  return { violations: history.violations, pauseMs, controlMs }
}

export function placeLeaders(
  { jetStream, servers }: Machines,
  natsLeader: Row['natsLeader'],
): void {
  for (const [name, group] of jetStream.groups) {
    if (natsLeader !== 'mixed' && name !== META) group.moveTo(servers[natsLeader]!)
  }
}

/** Stops publishing, and records a violation unless every message arrives everywhere. */
export async function drain(
  { timeline, history }: SimulatedCluster,
  clients: Clients,
): Promise<void> {
  clients.isPublishing = false
  if (!(await timeline.until(() => clients.isDone, HEALED_MS, 500))) {
    history.violations.push(`lost: ${history.missing('').slice(0, 5).join(', ') || 'a publish'}`)
  }
}

/**
 * Three machines with the default flags, and a topic with one partition on each.
 *
 * @param isUneven whether the paths differ in their delays, and the nodes start in any order, so that their timers are out of step.
 */
export async function startMachines(
  seed: number,
  isUneven = false,
  standbyChance = 0.7,
): Promise<[SimulatedCluster, Machines]> {
  const cluster = new SimulatedCluster(seed)
  const { timeline, random, nats } = cluster
  cluster.useLocalTopic()
  const machines = (nats.machines = new Machines(nats))
  const flags = { ...DEFAULT_FLAGS, replicateStandby: random.chance(standbyChance) }
  if (isUneven) machines.paths.drawDelays(random.pick(DELAYS_MS))
  const spreadMs = isUneven ? random.pick([10, 1_000]) : 0
  for (const machine of MACHINES) {
    const start = (): void => void cluster.add(machine + 1, undefined, flags)
    if (isUneven) timeline.after(random.below(spreadMs), start)
    else start()
  }
  await timeline.until(() => cluster.listening.length === MACHINES.length, 10_000)
  const dedupe = { dedupe_by: 'json:/id', dedupe_for: '1h', dedupe_count: 1_000 }
  await cluster.change({
    kind: 'set',
    values: { partitions: PARTITIONS, order_by: ORDER_BY, ...dedupe },
  })
  return [cluster, machines]
}

const leadsOne = ({ coordinator }: SimulatedNode): boolean =>
  coordinator.shards.status.some(({ isServing }) => isServing)

export async function startClients(cluster: SimulatedCluster, load: Load): Promise<Clients> {
  for (const channel of [SHARED, ...load.owners.map(channelOf)]) {
    await cluster.change({ kind: 'create', channel: channel as ChannelName })
    cluster.history.subscribed(channel)
  }
  if (!(await cluster.timeline.until(() => cluster.listening.every(leadsOne), 10_000))) {
    throw new Error('a node leads no shard')
  }
  return new Clients(cluster, load)
}

/** `/ready` and `/delivering`, by which a load balancer sends producers and consumers to a node. */
function probe(node: SimulatedNode | undefined): { isReady: boolean; isDelivering: boolean } {
  // Both fail until the process has answered.
  const answer = { isReady: false, isDelivering: false }
  node?.clock.soon(() => {
    const { broker, replication } = node
    answer.isDelivering = replication.whyNotDelivering === undefined
    answer.isReady =
      broker.failure() === undefined &&
      replication.coordinator?.shards.failure === undefined &&
      ['open', 'stating'].includes(replication.state) &&
      !replication.isRefusing
  })
  return answer
}

/** Writes a plain stream through every server. Returns a function that tells the longest pause so far. */
export function watchControl({ nats: { timeline }, jetStream, servers }: Machines): () => number {
  let ackedMs = timeline.now
  let longestMs = 0
  const longest = (): number => (longestMs = Math.max(longestMs, timeline.now - ackedMs))
  const onAck = (): void => {
    longest()
    ackedMs = timeline.now
  }
  const write = (count: number): void => {
    const entry = servers[count % servers.length]!
    jetStream.publish(entry, CONTROL, 2_000, async () => undefined, onAck)
    timeline.after(CONTROL_MS / servers.length, () => write(count + 1))
  }
  write(0)
  return longest
}
