// What `tsq status --json` prints.

import {
  bySeverity,
  type ClusterStatus,
  type Finding,
  laggingServerOf,
  catchUpOf,
  unreachedServersOf,
  listed,
  natsServersOf,
  type NodeReport,
} from '@tsq/admin'

import type { CheckedDaemon } from './daemons.ts'
import { type OkToStop, okToStopOf } from './redundancy.ts'

export interface Report {
  /** Whether there is neither an error nor a warning. */
  readonly ok: boolean
  /** Whether there is neither an error nor a warning, and nothing is missing, unchecked or ongoing. */
  readonly healthy: boolean
  /** The known nsqd and nsqlookupd that have not answered, and the NATS servers that are down or behind. */
  readonly missing: readonly string[]
  /** What else this report does not cover. */
  readonly unchecked: readonly string[]
  /** The codes of the notices about something that keeps failing. */
  readonly ongoing: readonly string[]
  /** Whether any one machine may be stopped now. */
  readonly okToStop: OkToStop
  /** The processes of `tsq up`. Empty for other clusters. */
  readonly daemons: readonly CheckedDaemon[]
  readonly lookupds: readonly { readonly address: string; readonly health: string }[]
  readonly nodes: readonly NodeStatus[]
  /** Null without replication. */
  readonly nats: NatsStatus | null
  readonly partitions: readonly PartitionStatus[]
  readonly findings: readonly ReportedFinding[]
}

export interface ReportedFinding extends Omit<Finding, 'link' | 'unchecked' | 'isOngoing'> {
  /** Present on a notice that tells of something missing, unchecked or ongoing. */
  readonly failsCheck?: true
}

export interface NodeStatus {
  readonly address: string
  /** `OK`, `unreachable`, `absent`, or what the node reports. The other fields are null where they are unknown. */
  readonly health: string
  readonly upMs: number | null
  /** How far its clock is ahead of this machine's. */
  readonly clockAheadMs: number | null
  readonly diskFreeBytes: number | null
  /** The state of its replication. */
  readonly replication: string | null
}

export interface NatsStatus {
  /** The fewest servers, of three, that can acknowledge the writes to any stream. Null if no node knows. */
  readonly availableServers: number | null
  readonly unavailableServers: readonly string[]
  /** The time since NATS last listed its replicas to a node. NATS itself takes some seconds to miss a server. Null if unknown. */
  readonly ageMs: number | null
  /** Whether the tests of this report have left it open which servers are available now. */
  readonly isUnconfirmed: boolean
  /** The addresses of the servers that have responded to no node in those tests. */
  readonly unreachedServers: readonly string[]
  /** Whether every node that responded can write. */
  readonly isWritable: boolean
  readonly servers: readonly NatsServerStatus[]
}

/** A field is null if it was not checked. */
export interface NatsServerStatus {
  readonly name: string
  readonly version: string | null
  readonly isSynced: boolean | null
  /** The unused part of its `max_file_store`. */
  readonly storageFreeBytes: number | null
  /** The age of these values. */
  readonly ageMs: number | null
}

export interface PartitionStatus {
  readonly topic: string
  readonly partition: number
  readonly retired?: true
  readonly leader: string | null
  readonly depth: number | null
}

/** These tell of a failure at any level. The other findings say so case by case. */
const FAILURES: ReadonlySet<Finding['code']> = new Set([
  'CLIENT_GAVE_UP',
  'CONSUMERS_STALLED',
  'LINK_FAULT',
  'MACHINE_CUT_OFF',
  'NAME_UNRESOLVED',
  'NOT_REGISTERED',
  'SCHEDULE_DUPLICATED',
])

/** These explain an entry of `missing`. */
const ABSENCES: ReadonlySet<Finding['code']> = new Set(['NATS_SERVER_MISSING', 'NODE_LEFT'])

const UNKNOWN = { upMs: null, clockAheadMs: null, diskFreeBytes: null, replication: null }

export function reportOf(
  cluster: ClusterStatus | undefined,
  daemons: readonly CheckedDaemon[],
  findings: readonly Finding[],
): Report {
  const { lookupds = [], nodes = [], unreachable = [], absent = [], topics = [] } = cluster ?? {}
  const failed = (kind: string): string[] =>
    unreachable.filter((one) => one.kind === kind).map(({ node }) => node)
  const ok = findings.every(({ level }) => level !== 'error' && level !== 'warning')
  const nats = natsStatus(nodes)
  const silent = [...new Set([...unreachable.map(({ node }) => node), ...absent])]
  const departed = cluster?.departed ?? []
  // In a replicated cluster, a node that is expected back is among the silent ones. The
  // others depend on no further node, so one that was replaced must not hold up their restarts.
  const awaited = nats === null ? [...silent, ...departed] : silent
  const missing = [...silent, ...departed, ...(nats?.unavailableServers ?? [])]
  const unchecked = [...new Set(findings.flatMap((one) => one.unchecked ?? []))]
  // A node has no finding while it is starting, but is not known to work either.
  const starting = nodes.filter(({ replication }) => replication?.state === 'connecting')
  if (ok && starting.length > 0)
    unchecked.push(`replication on ${listed(starting.map(({ address }) => address))}`)
  const ongoing = findings
    .filter(({ level }) => level === 'notice')
    .filter(isOngoing)
    .map(({ code }) => code)
  return {
    ok,
    healthy: ok && missing.length === 0 && unchecked.length === 0 && ongoing.length === 0,
    missing,
    unchecked,
    ongoing: [...new Set(ongoing)],
    okToStop: okToStopOf(nodes, awaited, findings, lookupds.length),
    daemons,
    lookupds: lookupds.map((address) => ({
      address,
      health: failed('nsqlookupd').includes(address) ? 'unreachable' : 'OK',
    })),
    nodes: [
      ...nodes.map(nodeStatus),
      ...failed('nsqd').map((address) => ({ address, health: 'unreachable', ...UNKNOWN })),
      ...absent.map((address) => ({ address, health: 'absent', ...UNKNOWN })),
    ],
    nats,
    partitions: topics.flatMap(({ name: topic, partitions = [] }) =>
      partitions.map(({ partition, leader, depth, retired }) => ({
        topic,
        partition,
        leader,
        depth,
        ...(retired && { retired }),
      })),
    ),
    findings: bySeverity(findings).map(reported),
  }
}

function isOngoing(found: Finding): boolean {
  return found.isOngoing === true || FAILURES.has(found.code)
}

function reported(found: Finding): ReportedFinding {
  const { code, level, cause, next, unchecked } = found
  const isWrong = isOngoing(found) || unchecked !== undefined || ABSENCES.has(code)
  return { code, level, cause, next, ...(level === 'notice' && isWrong && { failsCheck: true }) }
}

function nodeStatus({ address, health, upMs, clock, node, replication }: NodeReport): NodeStatus {
  return {
    address,
    health: node?.draining === true && health === 'OK' ? 'draining' : health,
    upMs,
    clockAheadMs: clock === undefined ? null : Math.round(clock.aheadMs),
    diskFreeBytes: node?.disk_free_bytes ?? null,
    replication: replication?.state ?? null,
  }
}

function natsStatus(nodes: readonly NodeReport[]): NatsStatus | null {
  const all = nodes.flatMap(({ replication }) => replication ?? [])
  if (all.length === 0) return null
  const lagging = laggingServerOf(nodes)
  const streams = [
    ...all,
    ...all.flatMap(({ nats }) => nats?.streams ?? []),
    ...(lagging === undefined ? [] : [{ available_replicas: 2, unavailable_servers: [lagging] }]),
  ]
  const available = streams.flatMap((one) => one.available_replicas ?? [])
  const ages = all.flatMap(({ nats }) => nats?.streams_age_ms ?? [])
  const { behind = [], error } = catchUpOf(nodes) ?? {}
  return {
    availableServers: available.length === 0 ? null : Math.min(...available),
    unavailableServers: [...new Set(streams.flatMap((one) => one.unavailable_servers))],
    ageMs: ages.length === 0 ? null : Math.min(...ages),
    isUnconfirmed: error !== undefined || behind.length > 1,
    unreachedServers: unreachedServersOf(nodes),
    isWritable: all.every(({ state }) => state === 'open' || state === 'stating'),
    servers: natsServersOf(nodes).map((server) => ({
      name: server.name,
      version: server.version ?? null,
      isSynced: server.synced ?? null,
      storageFreeBytes: server.storage_free_bytes ?? null,
      ageMs: server.age_ms ?? null,
    })),
  }
}
