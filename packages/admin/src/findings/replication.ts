// Findings about replication, worded to need no knowledge of the internals.

import type { NatsSnapshot, ReplicationSnapshot } from '../responses/stats/index.ts'
import { absenceFindings } from './absences.ts'
import {
  type AdviceFor,
  finding,
  type Finding,
  listed,
  MAX_NAMED,
  nodeLink,
  waitText,
} from './finding.ts'
import { moveFindings } from './moves.ts'
import { catchUpFindings } from './nats.ts'
import type { NodeReport } from './report.ts'
import { natsSpaceAdvice } from './space.ts'

/** Reaching NATS may take a moment after the start. */
const STARTING_MS = 20_000
const REPLICAS = 3
/** Nodes notice an outage of NATS up to a heartbeat apart, and report it after 5 s. */
const WRITING_MS = 4_000
/** How NATS refuses a new stream while a server is missing, as the catalog of a new cluster or a node of 0.9.0 needs one. */
const LACKS_SERVER = /no suitable peers for placement(, peer offline)?(, miscellaneous issue)?:/

/**
 * @param nodes those that responded to the last sample.
 * @param running further nodes that are known to respond.
 */
export function replicationFindings(
  nodes: readonly NodeReport[],
  running: Pick<ReadonlySet<string>, 'has'> = new Set(),
): Finding[] {
  const reports = nodes.flatMap(({ address, upMs, replication }): Replicating[] =>
    replication === undefined ? [] : [{ ...replication, address, upMs }],
  )
  if (reports.length === 0) return []
  const nameOf = shortNames([
    ...nodes.map(({ address }) => address),
    ...reports.flatMap(
      ({ adopted, silent, absent_peers: absent = [], older_peers: older = [] }) => [
        ...[...adopted, ...silent].map(({ from }) => from),
        ...absent.map(({ address }) => address),
        ...older,
      ],
    ),
  ])
  const isResponding = (address: string): boolean =>
    running.has(address) || nodes.some((node) => node.address === address)
  const degraded = [...leaderlessFindings(reports), ...replicaFindings(reports, nameOf)]
  const damaged = damagedFindings(reports, nameOf)
  const isHealthy =
    reports.every(({ state }) => state === 'open' || state === 'stating') &&
    degraded.length === 0 &&
    damaged.length === 0
  return [
    ...fullFindings(reports, nameOf, nodes),
    ...quorumFindings(reports, nameOf),
    ...degraded,
    ...(isHealthy ? catchUpFindings(nodes) : []),
    ...damaged,
    ...absenceFindings(nodes, { nameOf, isResponding }),
    ...moveFindings(nodes, { nameOf, isResponding }),
  ]
}

interface Replicating extends ReplicationSnapshot {
  readonly address: string
  readonly upMs: number
}

type NameOf = (address: string) => string

/** Hosts without their ports, unless two nodes share one. */
function shortNames(addresses: readonly string[]): NameOf {
  const hosts = [...new Set(addresses)].map(hostOf)
  return new Set(hosts).size === hosts.length ? hostOf : (address) => address
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, '')
}

function namesOf(nodes: readonly Replicating[], nameOf: NameOf): string {
  return listed(nodes.map(({ address }) => nameOf(address)))
}

function linkToAll(nodes: readonly Replicating[]): string {
  return nodes.length === 1 ? nodeLink(nodes[0]!.address) : '/nodes'
}

function fullFindings(
  reports: readonly Replicating[],
  nameOf: NameOf,
  nodes: readonly NodeReport[],
): Finding[] {
  const full = reports.filter(({ state }) => state === 'full')
  if (full.length === 0) return []
  const cause = `NATS storage is full, so ${namesOf(full, nameOf)} cannot accept publishes to replicated topics.`
  return [finding('NATS_FULL', { cause, ...natsSpaceAdvice(nodes), link: linkToAll(full) })]
}

/** One warning for all affected nodes, because a NATS outage usually affects all of them. */
function quorumFindings(nodes: readonly Replicating[], nameOf: NameOf): Finding[] {
  const withoutQuorum = nodes.filter(({ state }) => state === 'no quorum')
  const waiting = nodes.filter(({ state, upMs }) => state === 'connecting' && upMs >= STARTING_MS)
  const refused = waiting.filter(({ error }) => LACKS_SERVER.test(error))
  const closed = waiting.filter((node) => !refused.includes(node))
  const found: Finding[] = []
  if (withoutQuorum.length > 0) {
    const longest = Math.max(...withoutQuorum.map((node) => node.last_ok_ms ?? 0))
    found.push(
      finding('NO_QUORUM', {
        cause:
          `Nothing can be published to replicated topics on ${namesOf(withoutQuorum, nameOf)}: NATS has not acknowledged a write for ` +
          `${waitText(longest)}. Their delivery stops too. Local topics are not affected.`,
        ...quorumAdvice(withoutQuorum, nodes, nameOf),
        link: linkToAll(withoutQuorum),
      }),
    )
  }
  if (closed.length > 0) {
    found.push(
      finding('NO_QUORUM', {
        cause:
          `Replicated topics are closed on ${namesOf(closed, nameOf)}, to publishers and consumers: NATS has not responded ` +
          `since startup.`,
        ...quorumAdvice(closed, nodes, nameOf),
        link: linkToAll(closed),
      }),
    )
  }
  if (refused.length > 0) {
    found.push(
      finding('NO_QUORUM', {
        cause:
          `Replicated topics are closed on ${namesOf(refused, nameOf)}, to publishers and consumers: NATS responds, but needs ` +
          `all three servers to create a stream.`,
        advice: 'third',
        error: lastErrorOf(refused),
        link: linkToAll(refused),
      }),
    )
  }
  return found
}

function sharedStreams(nodes: readonly Replicating[]): NatsSnapshot['streams'] {
  return nodes.flatMap(({ nats }) => nats?.streams ?? [])
}

function streamNames(streams: NatsSnapshot['streams']): string[] {
  return [...new Set(streams.map(({ name }) => (name.startsWith('shard') ? name : `the ${name}`)))]
}

/** A shard or the catalog can lose its quorum while the other streams keep theirs. */
function leaderlessFindings(nodes: readonly Replicating[]): Finding[] {
  if (nodes.some(({ state }) => state === 'no quorum')) return []
  const all = sharedStreams(nodes)
  // A node sees no leader if it merely cannot hear it.
  const led = new Set(all.filter((one) => one.available_replicas > 0).map(({ name }) => name))
  const leaderless = all.filter(({ name }) => !led.has(name))
  if (leaderless.length === 0) return []
  const cause = `NATS has no quorum for ${listed(streamNames(leaderless))}, so nothing can be written there.`
  return [
    finding('NO_QUORUM', {
      cause,
      advice: 'servers',
      error: lastErrorOf(nodes),
      link: '/nodes',
    }),
  ]
}

function isDegraded({
  available_replicas: count,
}: Pick<Replicating, 'available_replicas'>): boolean {
  return count !== null && count > 0 && count < REPLICAS
}

/** The servers that `NATS_SERVER_MISSING` names. */
export function missingServers(nodes: readonly NodeReport[]): string[] {
  return nodes
    .flatMap(({ replication }) => replication ?? [])
    .filter(({ state }) => state !== 'no quorum')
    .flatMap((one) => [one, ...(one.nats?.streams ?? [])].filter(isDegraded))
    .flatMap((stream) => stream.unavailable_servers)
}

/** One finding for all streams with no replica to spare. */
function replicaFindings(all: readonly Replicating[], nameOf: NameOf): Finding[] {
  const writing = all.filter(({ state }) => state !== 'no quorum')
  const nodes = writing.filter(isDegraded)
  const shared = sharedStreams(writing).filter(isDegraded)
  const streams = [...nodes, ...shared]
  if (streams.length === 0) return []
  const names = [...new Set(streams.flatMap((one) => one.unavailable_servers))].slice(0, MAX_NAMED)
  const holders = streams.some((one) => one.available_replicas === 1)
    ? 'one of three NATS servers holds'
    : 'two of three NATS servers hold'
  const held =
    nodes.length > 0 ? `the messages of ${namesOf(nodes, nameOf)}` : listed(streamNames(shared))
  const cause = `Only ${holders} ${held}. The next NATS failure stops publishing to replicated topics.`
  const servers = names.join(', ')
  const known = nodes.length === 0 ? 'behind' : 'down'
  const advice = names.length === 0 ? 'unknown' : known
  return [finding('NATS_SERVER_MISSING', { cause, advice, servers, link: linkToAll(nodes) })]
}

function quorumAdvice(
  affected: readonly Replicating[],
  all: readonly Replicating[],
  nameOf: NameOf,
): AdviceFor<'NO_QUORUM'> {
  const writing = all.filter(
    (node) => !affected.includes(node) && (node.last_ok_ms ?? Infinity) < WRITING_MS,
  )
  const error = lastErrorOf(affected)
  if (writing.length === 0) return { advice: 'servers', error }
  const names = { writing: namesOf(writing, nameOf), affected: namesOf(affected, nameOf) }
  return { advice: 'connection', ...names, error }
}

function lastErrorOf(nodes: readonly Replicating[]): string {
  const error = nodes.map((node) => node.error).find((text) => text !== '')
  return error === undefined ? '' : ` The last error: ${error}`
}

function damagedFindings(nodes: readonly Replicating[], nameOf: NameOf): Finding[] {
  const damaged = nodes.flatMap(({ silent }) => silent.filter(({ why }) => why === 'damaged'))
  return [...new Map(damaged.map(({ home, from }) => [home, from]))].map(([home, from]) =>
    finding('STREAM_DAMAGED', {
      cause: `No NATS server can read some records of replica stream ${home} from ${nameOf(from)}.`,
      advice: 'keep',
      node: nameOf(from),
    }),
  )
}
