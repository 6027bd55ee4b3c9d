// Decides whether a cluster can do without any one of its machines.
// See docs/dev/status.md#permission-to-stop-a-machine.

import {
  catchUpOf,
  type Finding,
  listed,
  majorityProblemOf,
  natsServersOf,
  type NodeReport,
  partlyReplicatedTopics,
  STANDBY_LAG_MS,
  withoutDrained,
} from '@tsq/admin'

import { hostOf, survivorCaveats, survivorReasons } from './survivors.ts'

export interface OkToStop {
  readonly ok: boolean
  /** Why not. Empty if `ok`. */
  readonly reasons: readonly string[]
  /** The limits of a yes, which are not worth waiting for. Empty unless `ok`. */
  readonly caveats: readonly string[]
}

type Reasons = Partial<Record<Finding['code'], string>>

/** Findings about consumers and settings are absent, since they do not reduce redundancy, and a restart may be their remedy. */
const AT_ANY_LEVEL: Reasons = {
  NOT_ASKED: 'some nodes were not asked',
  UNAUTHORIZED: 'a server wants other credentials',
  ADDRESS_SHARED: 'several nodes share an address',
  NOT_REGISTERED: 'nsqlookupd does not list everything',
  DRAINING: 'a node is draining',
  HANDOVER: 'a leader is handing over',
  NODE_SLOW: 'a node is slow',
}

const UNLESS_NOTICE: Reasons = {
  PROCESS_UNHEALTHY: 'a process has failed',
  NODE_ABSENT: 'the other nodes report a node as absent',
  GOSSIP_SPLIT: 'some nodes do not see each other',
  DISK_FAILING: 'a disk is failing',
  DISK_STALLED: 'a disk is failing',
  STATE_UNSAVED: 'a disk is failing',
  SEGMENT_UNREADABLE: 'a disk is failing',
  MACHINE_CUT_OFF: 'a link is failing',
  LINK_FAULT: 'a link is failing',
  NAME_UNRESOLVED: 'a link is failing',
  FLAPPING: 'a machine keeps failing',
  NO_QUORUM: 'a node cannot write to NATS',
  NATS_SERVER_DOWN: 'a NATS server is unavailable',
  NATS_SERVER_MISSING: 'a NATS server is unavailable',
  NATS_NAME_SHARED: 'two NATS servers have the same name',
  NATS_SERVER_SLOW: 'a NATS server is unavailable',
  NATS_ALMOST_FULL: 'the disk of a NATS server is nearly full',
  STREAM_DAMAGED: 'NATS has lost messages',
  STRANDED_COPY: 'NATS has lost messages',
  NO_LEADER: 'a topic is not served',
  PARTITION_STALLED: 'a topic is not served',
  SHARD_UNREADABLE: 'a topic is not served',
  RESIZING: 'a partition count is changing',
  RESTORING: 'a restore is unfinished',
  TOPIC_MISSING: 'a node lacks a topic that was created for all nodes',
}

/**
 * @param nodes those that have responded.
 * @param missing the known servers that have not.
 */
export function okToStopOf(
  nodes: readonly NodeReport[],
  missing: readonly string[],
  findings: readonly Finding[],
  lookupdCount: number,
): OkToStop {
  const reasons = new Set([
    ...(missing.length > 0 ? [`no answer from ${listed(missing)}`] : []),
    ...(nodes.length === 0 ? ['no nsqd has answered'] : []),
    ...(nodes.length === 1 ? ['only one nsqd has answered'] : []),
    ...natsReasons(nodes),
    ...findings.flatMap(({ code, level }) => {
      const isSerious = level === 'error' || level === 'warning'
      return AT_ANY_LEVEL[code] ?? (isSerious ? UNLESS_NOTICE[code] : undefined) ?? []
    }),
    ...(nodes.length > 1 && nodes.some(awaitsStandby) ? ['a standby has not caught up'] : []),
    ...nodes.flatMap(moveReasons),
    ...nodes.flatMap(lastingReasons),
  ])
  // A node that is still starting has not seen the others yet.
  if (reasons.size === 0) for (const reason of survivorReasons(nodes)) reasons.add(reason)
  const ok = reasons.size === 0
  return {
    ok,
    reasons: [...reasons],
    caveats: ok ? [...caveatsOf(nodes, findings), ...survivorCaveats(nodes, lookupdCount)] : [],
  }
}

/** A topic that waits in the stream of a running node is as safe as ever, and a restart may be what it waits for. */
function moveReasons({ replication }: NodeReport): string[] {
  if (replication === undefined) return []
  const { silent, adopted } = withoutDrained(replication)
  const isUnclaimed =
    silent.some(({ why }) => why !== 'damaged') || adopted.some(({ state }) => state === 'reading')
  return [
    ...(replication.without_copy_bytes > 0 ? ['some messages are not replicated yet'] : []),
    ...(isUnclaimed ? ['the stream of an absent node is not restored yet'] : []),
  ]
}

function lastingReasons({ address, node }: NodeReport): string[] {
  return (node?.logged ?? []).flatMap(({ level, about, lasting }) => {
    if (lasting !== true || level === 'warn') return []
    if (about === 'reload') return [`${address} cannot load a file, and would not start again`]
    return about === 'discovery' ? [`${address} cannot reach an nsqlookupd`] : []
  })
}

/** The absence of a finding is not enough here, because findings allow for a start or an election. */
function natsReasons(all: readonly NodeReport[]): string[] {
  const nodes = all.filter(({ replication }) => replication !== undefined)
  if (nodes.length === 0) return []
  const closed = nodes.filter(({ replication }) => replication!.state !== 'open')
  if (closed.length > 0) return [`replication is not open on ${addressesOf(closed)}`]
  // Each node tests all streams, so one is enough.
  const catchUp = catchUpOf(nodes)
  if (catchUp === undefined) return ['no node has tested whether NATS has caught up']
  const majority = majorityProblemOf(nodes)
  return [
    ...(majority === undefined ? [] : [majority]),
    ...(catchUp.behind.length > 0 ? [`NATS has not caught up on ${listed(catchUp.behind)}`] : []),
    ...(catchUp.error === undefined ? [] : [catchUp.error]),
  ]
}

/** A shard that has had no standby for long will not get one by waiting, and is safe without. */
function awaitsStandby({ topics }: NodeReport): boolean {
  return [...topics.values()]
    .flatMap(({ partitions = [] }) => partitions.flatMap(({ standby }) => standby ?? []))
    .some(({ state, lag_ms: lagMs }) =>
      state === 'none' ? lagMs <= STANDBY_LAG_MS : state === 'reading' || lagMs > STANDBY_LAG_MS,
    )
}

function caveatsOf(nodes: readonly NodeReport[], findings: readonly Finding[]): string[] {
  const caveats: string[] = []
  // This is no reason to say no, because replication is turned on by restarting one node at a time.
  const partly = partlyReplicatedTopics(nodes)
  for (const [where, some] of Map.groupBy(partly, ({ localOn }) => listed(localOn)))
    caveats.push(`topic ${listed(some.map(({ topic }) => topic))} is not replicated on ${where}`)
  if (nodes.some(hasUnreplicatedTopics))
    caveats.push('the messages and schedules of its local topics wait until it returns')
  if (findings.some(({ code }) => code === 'NODE_LEFT')) caveats.push('a node has already left')
  const groups = [nodes, ...nodes.map(({ replication }) => replication?.diagnosis?.servers ?? [])]
  if (groups.some(sharesHost)) caveats.push('some servers share a host, so stop only one of them')
  const unmonitored = natsServersOf(nodes).filter(({ synced }) => synced === undefined)
  if (unmonitored.length > 0)
    caveats.push(`no nsqd reads /healthz of ${listed(unmonitored.map(({ name }) => name))}`)
  if (findings.some(({ code }) => code === 'FLAPPING'))
    caveats.push('a machine has failed more than once lately, and may do so again')
  return caveats
}

function hasUnreplicatedTopics({ replication, topics }: NodeReport): boolean {
  if (replication === undefined) return true
  return [...topics].some(
    ([name, { replicated, partitions }]) =>
      replicated !== true && partitions === undefined && !name.endsWith('#ephemeral'),
  )
}

function sharesHost(servers: readonly { readonly address: string }[]): boolean {
  return new Set(servers.map(({ address }) => hostOf(address))).size < servers.length
}

function addressesOf(nodes: readonly NodeReport[]): string {
  return listed(nodes.map(({ address }) => address))
}
