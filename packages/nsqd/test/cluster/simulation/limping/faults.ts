// Every way for one of three machines to limp. Machine 0 is at fault, and a link at fault is the one between machines 0 and 2.

import type { DiskState, Machines, PathFault, Traffic } from '@tsq/cluster/testing'

import type { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'

export interface Stage {
  readonly cluster: SimulatedCluster
  readonly machines: Machines
  /** The nsqd of machine 0. */
  readonly node: SimulatedNode
  /** How long the fault lasts. */
  readonly ms: number
}

export interface Fault {
  begin(stage: Stage): void
  /** Whether the nsqd of machine 0 may be of no use meanwhile. Its probes must then fail. */
  readonly mayDisableNode?: boolean
}

/** How long each write to a slow disk blocks nsqd. */
const SLOW_WRITE_MS = 100
const STOPPED_MS = 4_000
const RUNNING_MS = 1_000
/** The shortest stop, and the longest of each process. nsqd needs several turns for one iteration of its event loop. */
const STARVED = { stoppedMs: 850, natsMs: 1_000, nsqdMs: 3_000, runningMs: 20 }
const ALL: readonly Traffic[] = ['routes', 'clients', 'nsqd']

interface NetworkState {
  readonly state: PathFault['state']
  readonly traffic: readonly Traffic[]
  readonly only?: 'out' | 'in'
  readonly loss?: number
}

const LARGE_DROPPED: NetworkState = { state: 'drops large packets', traffic: ALL }
const NETWORK: Readonly<Record<string, NetworkState>> = {
  cut: { state: 'cut', traffic: ALL },
  'cut outwards': { state: 'cut', traffic: ALL, only: 'out' },
  'cut inwards': { state: 'cut', traffic: ALL, only: 'in' },
  "cut for NATS's routes": { state: 'cut', traffic: ['routes'] },
  "cut for NATS's clients": { state: 'cut', traffic: ['clients'] },
  "cut for nsqd's port": { state: 'cut', traffic: ['nsqd'] },
  slow: { state: 'slow', traffic: ALL },
  'drops large packets': LARGE_DROPPED,
}

function network(
  { state, traffic, only, loss = 0 }: NetworkState,
  others: readonly number[],
): Fault {
  const begin = ({ machines, cluster, ms }: Stage): void => {
    const sinceMs = cluster.timeline.now
    for (const other of others) {
      for (const one of traffic) {
        const fault = { state, loss, traffic: one, sinceMs, untilMs: sinceMs + ms }
        if (only !== 'in') machines.paths.faults.push({ ...fault, from: 0, to: other })
        if (only !== 'out') machines.paths.faults.push({ ...fault, from: other, to: 0 })
      }
    }
  }
  const isIsolated = others.length > 1 && traffic === ALL
  return { begin, mayDisableNode: isIsolated }
}

/** A server that has turned JetStream off needs a restart. */
const natsDisk =
  (state: DiskState) =>
  ({ machines, cluster, ms }: Stage): void => {
    const server = machines.servers[0]!
    server.disk = state
    cluster.timeline.after(ms, () => {
      server.disk = 'working'
      server.isApiBlocked = server.isJetStreamOff = false
    })
  }

/** nsqd writes on its main thread. */
function blockWrites({ cluster, node, ms }: Stage, writeMs: number): void {
  const { timeline } = cluster
  const endMs = timeline.now + ms
  cluster.diskOf(node.nodeId).onWrite = () => {
    if (timeline.now < endMs) node.clock.pauseFor(Math.min(writeMs, endMs - timeline.now))
  }
}

const DISKS: Readonly<Record<string, readonly [nats: Fault['begin'], nsqd: Fault['begin']]>> = {
  hung: [natsDisk('hung'), (stage) => blockWrites(stage, Infinity)],
  slow: [natsDisk('slow'), (stage) => blockWrites(stage, SLOW_WRITE_MS)],
  'read-only': [
    natsDisk('failing'),
    ({ cluster, node, ms }) => {
      node.disk.makeReadOnly()
      cluster.timeline.after(ms, () => node.disk.heal())
    },
  ],
  full: [
    natsDisk('failing'),
    ({ cluster, node, ms }) => void cluster.timeline.after(ms, cluster.diskOf(node.nodeId).fill(0)),
  ],
}

const freezeNats = ({ machines, ms }: Stage): void => machines.servers[0]!.clock.pauseFor(ms)
const freezeNsqd = ({ node, ms }: Stage): void => node.clock.pauseFor(ms)

/** Each stop is too short for a failover. */
function stutter({ cluster, node, ms }: Stage): void {
  const stop = (): void => node.clock.pauseFor(STOPPED_MS)
  for (let at = 0; at + STOPPED_MS <= ms; at += STOPPED_MS + RUNNING_MS)
    cluster.timeline.after(at, stop)
}

/** As under a CPU quota. The process runs so briefly that most round trips span a stop. */
function starve(stage: Stage, clock: SimulatedNode['clock'], maxStoppedMs: number): void {
  const { timeline, random } = stage.cluster
  const endMs = timeline.now + stage.ms
  const stop = (): void => {
    const drawnMs = STARVED.stoppedMs + random.below(maxStoppedMs - STARVED.stoppedMs)
    const stoppedMs = Math.min(drawnMs, endMs - timeline.now)
    if (stoppedMs <= 0) return
    clock.pauseFor(stoppedMs)
    timeline.after(stoppedMs + 1 + random.below(STARVED.runningMs), stop)
  }
  stop()
}

const starveNats = (stage: Stage): void =>
  starve(stage, stage.machines.servers[0]!.clock, STARVED.natsMs)
const starveNsqd = (stage: Stage): void => starve(stage, stage.node.clock, STARVED.nsqdMs)

function killNats({ machines, cluster, ms }: Stage): void {
  const server = machines.servers[0]!
  server.kill()
  cluster.timeline.after(ms, () => (server.isKilled = false))
}

function killNsqd({ cluster, node, ms }: Stage): void {
  node.kill()
  cluster.timeline.after(ms, () => cluster.restart(node, node.flags))
}

const PROCESSES: typeof DISKS = {
  frozen: [freezeNats, freezeNsqd],
  killed: [killNats, killNsqd],
  starved: [starveNats, starveNsqd],
}

function reset(servers: Machines['servers']): void {
  for (const { clients } of servers) for (const client of clients) client.reset()
}

/** A name is needed only to connect, so all connections are reset a while after the lookups have begun to suffer. */
function names(state: 'slow' | 'failing', count: number): Fault {
  const begin = ({ machines, cluster, ms }: Stage): void => {
    for (const { name } of machines.servers.slice(0, count)) machines.names.set(name, state)
    reset(machines.servers.slice(0, 1))
    cluster.timeline.after(ms / 2, () => reset(machines.servers))
    cluster.timeline.after(ms, () => machines.names.clear())
  }
  return { begin }
}

function eitherOrBoth(what: string, states: typeof DISKS): [string, Fault][] {
  return Object.entries(states).flatMap(([state, [nats, nsqd]]): [string, Fault][] => {
    const mayDisableNode = state !== 'slow'
    const both = (stage: Stage): void => {
      nats(stage)
      nsqd(stage)
    }
    return [
      [`NATS's ${what}: ${state}`, { begin: nats }],
      [`nsqd's ${what}: ${state}`, { begin: nsqd, mayDisableNode }],
      [`each ${what}: ${state}`, { begin: both, mayDisableNode }],
    ]
  })
}

export const FAULTS: Readonly<Record<string, Fault>> = Object.fromEntries([
  ...Object.entries(NETWORK).flatMap(([name, state]): [string, Fault][] => [
    [`link: ${name}`, network(state, [2])],
    [`machine: ${name}`, network(state, [1, 2])],
  ]),
  // Only this way do messages keep arriving in one direction.
  ['link: drops large packets outwards', network({ ...LARGE_DROPPED, only: 'out' }, [2])],
  ...eitherOrBoth('disk', DISKS),
  ...eitherOrBoth('process', PROCESSES),
  ["nsqd's process: stuttering", { begin: stutter, mayDisableNode: true }],
  ['names: slow', names('slow', 3)],
  ['names: one fails', names('failing', 1)],
])

export const PACKET_LOSS: Readonly<Record<string, Fault>> = Object.fromEntries(
  [5, 15, 30].flatMap((percent) => {
    const lossy: NetworkState = { state: 'lossy', traffic: ALL, loss: percent / 100 }
    const name = `machine: loses ${percent}% of its packets`
    return [
      [name, network(lossy, [1, 2])],
      [`${name} outwards`, network({ ...lossy, only: 'out' }, [1, 2])],
      [`${name} inwards`, network({ ...lossy, only: 'in' }, [1, 2])],
    ]
  }),
)
