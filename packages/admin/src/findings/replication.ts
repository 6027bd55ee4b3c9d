// Findings about NATS and about the backlogs of failed nodes, worded to need no knowledge of the internals.

import { formatSize, isEphemeralName } from '@tsq/protocol'

import { isDrained, withoutDrained } from '../api/missed-nodes.ts'
import type {
  AdoptedStream,
  NatsSnapshot,
  ReplicationSnapshot,
  SilentStream,
} from '../responses/stats/index.ts'
import {
  type AdviceFor,
  countText,
  type Details,
  finding,
  type Finding,
  listed,
  MAX_NAMED,
  nodeLink,
  waitText,
} from './finding.ts'
import { suspicionsOf } from './gossip.ts'
import { catchUpFindings } from './nats.ts'
import type { NodeReport } from './report.ts'
import { natsSpaceAdvice } from './space.ts'
import { isCutOff } from './witnesses.ts'

/** Reaching NATS may take a moment after the start. */
const STARTING_MS = 20_000
const REPLICAS = 3
/** Nodes notice an outage of NATS up to a heartbeat apart, and report it after 5 s. */
const WRITING_MS = 4_000
/** How NATS refuses a new stream while a server is missing. nsqd quotes it. */
const LACKS_SERVER = /no suitable peers for placement(, peer offline)?(, miscellaneous issue)?:/

/**
 * @param nodes those that responded to the last sample.
 * @param running further nodes that are known to respond.
 */
export function replicationFindings(
  nodes: readonly NodeReport[],
  running: Pick<ReadonlySet<string>, 'has'> = new Set(),
): Finding[] {
  const reports = nodes.flatMap((node): Replicating[] => {
    if (node.replication === undefined) return []
    const { address, upMs } = node
    const replication = withoutDrained(node.replication)
    // A node that stops says so in its stream, so that is no conclusion from its silence.
    const silent = replication.silent.filter(
      ({ why }) => why === 'stopped' || !isCutOff(node, nodes),
    )
    return [{ ...replication, address, upMs, silent }]
  })
  if (reports.length === 0) return []
  const foreign = nodes.flatMap(({ replication: one }) =>
    one ? [...one.adopted, ...one.silent] : [],
  )
  const nameOf = shortNames([
    ...nodes.map(({ address }) => address),
    ...foreign.map(({ from }) => from),
  ])
  const adoptedNames = new Set(reports.flatMap(({ adopted }) => adopted.map(({ home }) => home)))
  const silent = reports.flatMap((one) => one.silent).filter(({ home }) => !adoptedNames.has(home))
  // A node that still responds was paused, or was cut off from NATS only.
  const isResponding = (address: string): boolean =>
    running.has(address) || nodes.some((node) => node.address === address)
  const describeFailure = (address: string): string =>
    isResponding(address) ? `${nameOf(address)} was unresponsive.` : `${nameOf(address)} is down.`
  // Another finding then tells what to do about the node.
  const isMissed = (address: string): boolean =>
    suspicionsOf(nodes, address).some(({ state }) => state === 'dead') ||
    silent.some((stream) => stream.from === address)
  const degraded = [...leaderlessFindings(reports), ...replicaFindings(reports, nameOf)]
  const damaged = damagedFindings(reports, nameOf)
  const isHealthy =
    reports.every(({ state }) => state === 'open' || state === 'stating') &&
    degraded.length === 0 &&
    damaged.length === 0
  // An adoption covers replicated topics only. Partitions move to another leader by themselves.
  const local = localTopicsText(nodes)
  const describeLocal = (address: string): string => (isResponding(address) ? '' : local)
  return [
    ...fullFindings(reports, nameOf, nodes),
    ...quorumFindings(reports, nameOf),
    ...degraded,
    ...(isHealthy ? catchUpFindings(nodes) : []),
    ...damaged,
    ...silentFindings(reports, nameOf, describeFailure, isResponding, describeLocal),
    ...drainedFindings(foreign, nameOf, isResponding),
    ...unreplicatedFindings(reports, nameOf),
    ...reports.flatMap(({ address, adopted }) =>
      [...Map.groupBy(adopted, ({ from }) => from)].map(([from, streams]): Finding => {
        const progress = adoptionProgress(nameOf(address), streams)
        const missing = describeLocal(from)
        const isDone = progress.level === 'done' && missing === ''
        const isOver = isDone && !isResponding(from) && !isMissed(from) && isHealthy
        // A node without a quorum keeps delivering its replicated topics, and cannot record what was finished.
        const hasBacklog = streams.some(({ message_count: count }) => count !== 0)
        const twice =
          hasBacklog && isResponding(from)
            ? ` If ${nameOf(from)} kept running, it may have delivered the same messages.`
            : ''
        return finding('ADOPTION', {
          ...(isOver ? { level: 'done', advice: 'over', node: nameOf(from) } : progress),
          ...(progress.level === 'done' && !isDone && { level: 'notice' }),
          cause: `${describeFailure(from)} ${progress.cause}${missing}${twice}`,
          link: nodeLink(address),
        })
      }),
    ),
  ]
}

interface Replicating extends ReplicationSnapshot {
  readonly address: string
  readonly upMs: number
}

type NameOf = (address: string) => string

/**
 * The sentence about an absent node's local topics, or nothing if every topic is replicated. No other node
 * knows which of them it had, or how many messages.
 */
function localTopicsText(nodes: readonly NodeReport[]): string {
  const names = nodes
    .filter(({ replication }) => replication !== undefined)
    .flatMap(({ topics }) => [...topics.values()])
    .filter(({ topic_name: name, replicated }) => replicated === false && !isEphemeralName(name))
    .map(({ topic_name: name }) => name)
  if (names.length === 0 && !nodes.some(({ replication }) => replication?.replicated_topics))
    return ''
  const examples = names.length === 0 ? '' : `, such as ${listed([...new Set(names)].toSorted())},`
  return ` Local topics${examples} are not replicated: any messages that it had in them are missing, unless it returns with its disk.`
}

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
          `${waitText(longest)}. Stored messages are still delivered, except those of partitioned topics.`,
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
          `all three servers to create a replica stream.`,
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

/** A shard or the catalog can lose its quorum while the nodes' own streams keep theirs. */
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

function unreplicatedFindings(nodes: readonly Replicating[], nameOf: NameOf): Finding[] {
  return nodes
    .filter((node) => node.without_copy_bytes > 0)
    .map((node) => {
      const name = nameOf(node.address)
      const bytes = formatSize(node.without_copy_bytes)
      const when =
        node.state === 'stating' ? 'are being replicated' : 'will be replicated once NATS responds'
      return finding('INITIAL_SYNC', {
        cause: `${bytes} of older messages are only on the disk of ${name}.`,
        advice: 'keep',
        when,
        node: name,
        link: nodeLink(node.address),
      })
    })
}

/** @param streams those that the nodes have adopted, or wait to adopt. */
function drainedFindings(
  streams: readonly (AdoptedStream | SilentStream)[],
  nameOf: NameOf,
  isResponding: (address: string) => boolean,
): Finding[] {
  return [...Map.groupBy(streams, ({ from }) => from)]
    .filter(([from, all]) => all.every(isDrained) && !isResponding(from))
    .map(([from]) =>
      finding('ADOPTION', {
        level: 'done',
        cause: `${nameOf(from)} was drained, and has left no messages.`,
        advice: 'none',
      }),
    )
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

/** Unresponsive nodes whose streams are not adopted yet. Every other node reports each, and why it has not adopted it. */
function silentFindings(
  nodes: readonly Replicating[],
  nameOf: NameOf,
  describeFailure: (address: string) => string,
  isResponding: (address: string) => boolean,
  describeLocal: (address: string) => string,
): Finding[] {
  const adoptedNames = new Set(nodes.flatMap(({ adopted }) => adopted.map(({ home }) => home)))
  const waiting = nodes.flatMap(({ address, silent }) =>
    silent
      .filter(({ home, why }) => !adoptedNames.has(home) && why !== 'damaged')
      .map((stream) => ({ ...stream, reporter: address })),
  )
  return [...Map.groupBy(waiting, ({ from }) => from)].map(([from, streams]): Finding => {
    const name = nameOf(from)
    // A node has several streams if it had adopted others.
    const sizes = new Map(streams.map(({ home, bytes }) => [home, bytes]))
    const bytes = sizes.values().reduce((sum, size) => sum + size, 0)
    const messages = `replicated messages (${formatSize(bytes)})`
    const soonest = (...reasons: string[]): string | undefined => {
      const due = streams.flatMap(({ why, due_ms: ms }) => (reasons.includes(why) ? [ms ?? 0] : []))
      return due.length === 0 ? undefined : waitText(Math.min(...due))
    }
    // A node that itself waits to adopt the stream will not resume it, so a restart would not help.
    const isLeftBehind = streams.some(({ reporter }) => reporter === from)
    const wait = soonest('due', 'stopped', 'quiet')
    if (isLeftBehind && wait !== undefined) {
      const cause = `${name} is running, but has left an earlier backlog in NATS, as happens when its disk is replaced. A node adopts those ${messages} in about ${wait}.`
      return finding('ADOPTION', { level: 'warning', cause, advice: 'none' })
    }
    const absent = (cause: string): Finding =>
      finding('NODE_ABSENT', {
        cause: cause + describeLocal(from),
        advice: isResponding(from) ? 'running' : 'silent',
        node: name,
      })
    if (streams.some(({ why }) => why === 'due')) {
      return absent(`${describeFailure(from)} Another node is about to adopt its ${messages}.`)
    }
    const stopped = soonest('stopped')
    if (stopped !== undefined) {
      const cause = `${name} was stopped. Its ${messages} wait for it; unless it restarts, another node adopts them in about ${stopped}.`
      return absent(cause)
    }
    const quiet = soonest('quiet')
    if (quiet !== undefined) {
      const cause = `${name} has stopped sending heartbeats. Unless it recovers, another node adopts its ${messages} in about ${quiet}.`
      return absent(cause)
    }
    const reasons = streams
      .slice(0, MAX_NAMED)
      .map(({ reporter, why }) => `${nameOf(reporter)} ${REASONS[why] ?? `reports "${why}"`}`)
    return finding('NOT_ADOPTED', {
      cause: `${describeFailure(from)} No other node can adopt its ${messages}: ${reasons.join(', ')}.${describeLocal(from)}`,
      advice: 'wait',
      node: name,
    })
  })
}

const REASONS: Readonly<Record<string, string>> = {
  'no room': 'has too little disk space',
  'needs a newer tsq': 'needs a newer tsq',
}

/** The progress of an adoption. It covers several streams if the dead node had adopted some itself. */
function adoptionProgress(adopter: string, streams: readonly AdoptedStream[]): Details<'ADOPTION'> {
  const open = streams.filter(({ state }) => state !== 'settled')
  const shown = open.length > 0 ? open : streams
  const sum = (value: (stream: AdoptedStream) => number | null): number =>
    shown.reduce((total, stream) => total + (value(stream) ?? 0), 0)
  if (shown.some(({ state }) => state === 'reading')) {
    const bytes = sum((stream) => stream.bytes)
    const percent = Math.floor((100 * sum((stream) => stream.read_bytes)) / Math.max(bytes, 1))
    const cause = `${adopter} is adopting its replicated messages: ${percent}% of ${formatSize(bytes)} restored.`
    return { level: 'warning', cause, advice: 'reading' }
  }
  const count = sum((stream) => stream.message_count)
  const left = sum((stream) => stream.depth)
  if (left > 0) {
    const cause = `${adopter} has adopted its replicated messages and is delivering them: ${countText(left)} of ${countText(count)} are left.`
    return { level: 'notice', cause, advice: 'delivering', adopter }
  }
  if (count === 0)
    return {
      level: 'done',
      cause: 'NATS held no backlog of its replicated topics.',
      advice: 'none',
    }
  const cause = `${adopter} has delivered all ${countText(count)} adopted messages of its replicated topics.`
  return { level: 'done', cause, advice: 'none' }
}
