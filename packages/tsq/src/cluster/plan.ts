// What a cluster consists of: its machines and their disk budget.

import { isIP, SocketAddress } from 'node:net'

import { hostIn } from '@tsq/daemon'
import { UsageError } from '@tsq/daemon/command'

export const NATS_SERVERS = 3
export const PORTS = {
  tcp: 4150,
  http: 4151,
  https: 4152,
  nats: 4222,
  route: 6222,
  monitor: 8222,
  gossip: 7946,
  relay: 4182,
} as const

/** Those of nsqd, which a fleet may have chosen. */
export type NodePorts = Readonly<Record<'tcp' | 'http' | 'https' | 'gossip', number>>

/** How programs on a machine reach its own nsqd. */
export const LOOPBACK = ['localhost', '127.0.0.1', '::1']

const MIB = 2 ** 20
const HOST_NAME =
  /^(?=.{1,253}$)(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.)*(?!\d+$)[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/

export interface Machine {
  readonly host: string
  readonly nodeId: number
  /** The name of its NATS server, if it has one. NATS knows a member by it, so a replacement inherits it. */
  readonly nats?: string
  /** What a node of a fleet has kept. A replacement at the same address inherits it. */
  readonly kept?: {
    readonly broadcastAddress: string
    /** The options that the other nodes do not share, in TOML. */
    readonly options: string
  }
  /** How nsqd ran on this very machine before the takeover. */
  readonly former?: {
    readonly unit: string
    readonly user: string
    /** The ids of its groups, through which it may read its keys. */
    readonly groups?: readonly number[]
    readonly dataPath: string
  }
}

/** The topics and channels that a fleet had at its takeover. */
export interface FleetNames {
  readonly topics: readonly string[]
  /** Leaves out those that only some hosts have. */
  readonly channels: readonly (readonly [topic: string, channel: string])[]
  /** The topics, and the channels with their topics, that are paused on all nodes. */
  readonly paused: readonly (readonly string[])[]
}

type Options = Readonly<Record<string, string | boolean>>

/** What the clients and peers of a fleet rely on. It holds for later machines too. */
export interface FleetAccess {
  readonly ports: NodePorts
  /** Whether nsqd listens only on its machine's address, and not on all. */
  readonly isBound: boolean
  /** They take the place of generated options, unless a machine has kept its own. */
  readonly options: Options
  /** The nsqlookupds of later machines, if the nodes differ in theirs. */
  readonly lookupds?: readonly string[]
  /** What the fleet has demanded of its clients, which applies while the cluster is open. */
  readonly whileOpen: Options
}

export interface Plan {
  readonly diskBytes: number
  readonly machines: readonly Machine[]
  /** Further names under which clients reach any machine, such as a load balancer's. */
  readonly aliases?: readonly string[]
  /** The highest node id before the latest removal. Ids are not reused, because message ids contain them. */
  readonly lastNodeId?: number
  /** The version of tsq that last ran `init`. */
  readonly version?: string
  /** The machine that ran alone before, and the SHA-256 of its configuration at that time. */
  readonly single?: { readonly host: string; readonly configHash: string }
  /** Whether clients may connect without TLS and a login, as those of a fleet do. Absent if they never could. */
  readonly isOpen?: boolean
  /** Present from `--require-logins` until every machine has been installed. */
  readonly isClosing?: true
  readonly fleet?: FleetAccess
  /** The user with whom the machines were last changed, unless that is root. */
  readonly sshUser?: string
  /** Present until a takeover has ended. */
  readonly takeover?: FleetNames
  /** The names of machines that were replaced at a new address, until every machine has been installed. */
  readonly replaced?: readonly string[]
}

export interface DiskBudget {
  readonly natsBytes: number
  readonly backupBytes: number
  readonly segmentBytes: number
}

/**
 * Divides the disk into five parts. NATS and backups get one each, and nsqd's copies two. The last
 * part stays free, as standbys require.
 */
export function diskBudget(diskBytes: number): DiskBudget {
  const part = (divisor: number): number => Math.max(1, Math.floor(diskBytes / divisor / MIB)) * MIB
  // Every topic and partition may keep two segments of finished messages.
  return {
    natsBytes: part(5),
    backupBytes: part(5),
    segmentBytes: Math.min(part(1_000), 100 * MIB),
  }
}

/** The canonical form of a host name or IP address that other machines could reach; otherwise undefined. */
export function parseHost(word: string): string | undefined {
  const host = hostIn(word).toLowerCase()
  if (isIP(host) === 0) return HOST_NAME.test(host) && host !== 'localhost' ? host : undefined
  const family = isIP(host) === 6 ? 'ipv6' : 'ipv4'
  const { address } = new SocketAddress({ address: host, family })
  return host.includes('%') || /^(?:0\.0\.0\.0|::1?|127\..*)$/.test(address) ? undefined : address
}

/** @throws {UsageError} */
export function newPlan(hosts: readonly string[], diskBytes: number): Plan {
  if (hosts.length < NATS_SERVERS)
    throw new UsageError(
      `a cluster needs at least ${NATS_SERVERS} machines to survive the loss of one`,
    )
  return hosts.reduce<Plan>(withMachine, { diskBytes, machines: [] })
}

/** @throws {UsageError} */
export function withMachine(plan: Plan, host: string): Plan {
  const count = plan.machines.length
  const nats = count < NATS_SERVERS && { nats: `nats-${count + 1}` }
  return { ...plan, machines: [...plan.machines, { ...newMachine(plan, host), ...nats }] }
}

/** @throws {UsageError} */
export function withReplacement(plan: Plan, old: string, host: string): Plan {
  const { former: _former, ...atSameAddress } = machineAt(plan, old)
  const { kept: _kept, ...inherited } = atSameAddress
  const successor = host === old ? atSameAddress : { ...inherited, ...newMachine(plan, host) }
  const machines = plan.machines.map((one) => (one.host === old ? successor : one))
  if (host === old) return { ...plan, machines }
  const replaced = [...(plan.replaced ?? []), ...namesOf(machineAt(plan, old))]
  return { ...plan, machines, replaced }
}

/** @throws {UsageError} */
export function withoutMachine(plan: Plan, host: string): Plan {
  if (machineAt(plan, host).nats !== undefined)
    throw new UsageError(`${host} runs one of the three NATS servers; use "tsq cluster replace"`)
  const machines = plan.machines.filter((one) => one.host !== host)
  return { ...plan, machines, lastNodeId: lastNodeId(plan) }
}

/** @throws {UsageError} */
export function machineAt(plan: Plan, host: string): Machine {
  const machine = plan.machines.find((one) => one.host === host)
  if (machine !== undefined) return machine
  throw new UsageError(`${host} is not one of the machines: ${hostsOf(plan).join(', ')}`)
}

/** The machine that ran alone comes last, so that it serves until the others are ready. */
export function installOrder(plan: Plan): string[] {
  const last = plan.single?.host
  return hostsOf(plan).toSorted((a, b) => Number(a === last) - Number(b === last))
}

/** Gives `host` the node id if another machine has it, since the ids of its stored messages contain it. */
export function withNodeId(plan: Plan, host: string, nodeId: number): Plan {
  if (!plan.machines.some((one) => one.nodeId === nodeId)) return plan
  const former = machineAt(plan, host).nodeId
  const machines = plan.machines.map((one) => {
    if (one.host === host) return { ...one, nodeId }
    return one.nodeId === nodeId ? { ...one, nodeId: former } : one
  })
  return { ...plan, machines }
}

export function portsOf({ fleet }: Plan): NodePorts {
  return fleet?.ports ?? PORTS
}

export function hostsOf({ machines }: Plan): string[] {
  return machines.map(({ host }) => host)
}

/** The names under which the machine is reached: its own, and the broadcast address that its node has kept. */
export function namesOf({ host, kept }: Machine): string[] {
  return [...new Set([host, parseHost(kept?.broadcastAddress ?? host) ?? host])]
}

function newMachine(plan: Plan, host: string): Machine {
  if (hostsOf(plan).includes(host)) throw new UsageError(`${host} is already one of the machines`)
  return { host, nodeId: lastNodeId(plan) + 1 }
}

function lastNodeId(plan: Plan): number {
  return Math.max(plan.lastNodeId ?? 0, ...plan.machines.map(({ nodeId }) => nodeId))
}
