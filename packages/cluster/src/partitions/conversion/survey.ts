// Finds out where a topic has messages outside the shards, and whether they can be moved.

import { MAX_PARTITIONS } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { pause } from '../../replication/retry.ts'
import type { StreamOwner } from '../../replication/term/owners.ts'
import { NotDelivered } from '../../replication/transport.ts'
import { allPartitions, SCHEDULES_SHARD, unfinishedRestore } from '../catalog/entry.ts'
import type { OperationsContext } from '../operations-context.ts'
import {
  type Member,
  REPORT,
  type SourceReport,
  STEP_REQUEST,
  type StepRequest,
} from './messages.ts'

const REQUEST_MS = 6_000
/** A node without shards announces itself every 3 s. */
const ANNOUNCEMENT_MS = 4_000
const CHECK_MS = 200
/** Checkpoints, the headers of records and further publishes need room too. */
const ROOM_FACTOR = 1.25
const STEPS = ['copy', 'catch up', 'pause', 'seal']
const MIB = 1024 * 1024

export interface Survey {
  /** The nodes that have answered, this one first. */
  readonly members: readonly Member[]
  /** A sentence for each node that may have messages, and has not. */
  readonly absent: readonly string[]
  /** The replica streams that may have messages of the topic, and for which no node has answered. */
  readonly unseen: readonly string[]
}

export interface Source extends SourceReport {
  readonly member: Member
}

/** @throws if the node does not answer. */
export async function ask(
  { peers, requests }: OperationsContext,
  { id, address }: Pick<Member, 'id' | 'address'>,
  request: StepRequest,
): Promise<Member> {
  const body = json.toBytes(STEP_REQUEST, request)
  // A busy node's announcement may be late, which must not undo a long copy.
  const isWanted = (): boolean => STEPS.includes(request.step) || peers.find(id) !== undefined
  try {
    const response = await requests.send(id, 'convert', 0, body, REQUEST_MS, isWanted)
    return { id, address, report: json.parse(REPORT, response) }
  } catch (cause) {
    throw new Error(`${address} did not answer (${(cause as Error).message})`, { cause })
  }
}

/** @throws if NATS does not respond. */
export async function survey(context: OperationsContext, topic: TopicName): Promise<Survey> {
  const owners = (await context.nodeOwners()).filter((one) => !one.ownerRecord.isRetired)
  await awaitAnnouncements(context, owners)
  const { members, absent } = await askForReports(context, topic, owners)
  const isServed = ({ streamName }: StreamOwner): boolean =>
    members.some(({ report }) => report.streams.includes(streamName))
  const unseen =
    absent.length === 0 ? [] : owners.filter((one) => !isServed(one) && mayHave(one, topic))
  return { members, absent, unseen: unseen.map(({ streamName }) => streamName) }
}

/**
 * A process stays announced for some seconds after it has ended, and by then its node may be back as
 * a new one. So a process that is gone does not matter once the others serve every replica stream.
 */
async function askForReports(
  context: OperationsContext,
  topic: TopicName,
  owners: readonly StreamOwner[],
): Promise<Pick<Survey, 'members' | 'absent'>> {
  const { peers } = context
  const nodes = peers.all
  const answers = await Promise.allSettled(
    nodes.map((node) => ask(context, node, { topic, id: '', step: 'report' })),
  )
  const members: Member[] = []
  const failures: string[] = []
  const gone: string[] = []
  for (const [i, answer] of answers.entries()) {
    if (answer.status === 'fulfilled') {
      members.push(answer.value)
      continue
    }
    const { id } = nodes[i]!
    const { message, cause } = answer.reason as Error
    failures.push(message)
    const isGone = cause instanceof NotDelivered || peers.find(id) === undefined
    if (isGone && id !== peers.self.id) gone.push(id)
  }
  if (failures.length > gone.length) return { members, absent: failures }
  const absent = await unserved(context, owners, members)
  if (absent.length === 0) for (const id of gone) peers.forget(id)
  return { members, absent }
}

function mayHave({ ownerRecord }: StreamOwner, topic: TopicName): boolean {
  return ownerRecord.usedTopics?.includes(topic) ?? true
}

function isHeard({ peers }: OperationsContext, { ownerRecord }: StreamOwner): boolean {
  return peers.all.some(({ address }) => address === ownerRecord.http)
}

/** A node that has just started has not heard of all others yet. */
async function awaitAnnouncements(
  context: OperationsContext,
  owners: readonly StreamOwner[],
): Promise<void> {
  const { clock, peers, signal } = context
  while (peers.self.upMs <= ANNOUNCEMENT_MS && !owners.every((one) => isHeard(context, one)))
    await pause(clock, CHECK_MS, signal)
}

/** A sentence for each replica stream whose logs no member has open. */
async function unserved(
  { replicaStreams }: OperationsContext,
  owners: readonly StreamOwner[],
  members: readonly Member[],
): Promise<string[]> {
  const served = new Set(members.flatMap(({ report }) => report.streams))
  const left = owners.filter(({ streamName }) => !served.has(streamName))
  if (left.length === 0) return []
  // One may have been emptied and deleted meanwhile.
  const existing = new Set((await replicaStreams.list()).map(({ streamName }) => streamName))
  const sentences = left
    .filter(({ streamName }) => existing.has(streamName))
    .map(({ ownerRecord: { http, from = http } }) =>
      members.some(({ address }) => address === http)
        ? `${http} has not opened the backlog of ${from} yet`
        : `${http} is down, and may have messages: start it, or wait until another node has restored them`,
    )
  return [...new Set(sentences)]
}

export function sourcesOf(members: readonly Member[]): Source[] {
  return members.flatMap((member) => member.report.sources.map((one) => ({ ...one, member })))
}

/** The shards that can take a copy. A schedule may create a log in its shard at any time. */
export function freeShards(
  { catalog }: OperationsContext,
  topic: TopicName,
  members: readonly Member[],
): number[] {
  const layout = catalog.get(topic)?.layout
  const taken = [
    ...(layout === undefined ? [{ shard: SCHEDULES_SHARD }] : allPartitions(layout)),
    ...members.flatMap(({ report }) => report.occupied),
  ]
  return Array.from({ length: MAX_PARTITIONS }, (_, shard) => shard).filter(
    (shard) => !taken.some((one) => one.shard === shard),
  )
}

/** Says in a sentence each why the members' logs cannot be copied now. */
export function obstaclesTo(
  context: OperationsContext,
  topic: TopicName,
  members: readonly Member[],
): string[] {
  const entry = context.catalog.get(topic)
  const sources = sourcesOf(members)
  if (sources.length === 0) return []
  return [
    entry && unfinishedRestore(entry),
    entry?.layout?.resize && 'its partition count is changing',
    lackOfShards(context, topic, members),
    lackOfRoom('NATS', sources, context.replicaStreams.space?.freeBytes),
    ...members.flatMap(({ address, report }) => [
      lackOfRoom(`the disk of ${address}`, report.sources, report.freeDiskBytes),
      report.failure && `${address}: ${report.failure}`,
    ]),
  ].filter((text) => text !== undefined)
}

export function lackOfShards(
  context: OperationsContext,
  topic: TopicName,
  members: readonly Member[],
): string | undefined {
  const needed = sourcesOf(members).length
  const free = freeShards(context, topic, members).length
  if (needed <= free) return undefined
  const wayOut =
    context.catalog.get(topic)?.layout === undefined
      ? `run "tsq topic set ${topic} partitions=1", after which they drain where they are`
      : 'give the topic fewer partitions'
  return `${needed} logs need a shard each, and only ${free} have no log of the topic yet: let consumers empty some, or ${wayOut}`
}

function lackOfRoom(
  where: string,
  sources: readonly SourceReport[],
  freeBytes = Infinity,
): string | undefined {
  const needed = ROOM_FACTOR * sources.reduce((sum, one) => sum + one.bytes - one.copiedBytes, 0)
  if (needed <= freeBytes) return undefined
  const free = Math.max(Math.floor(freeBytes / MIB), 0)
  return `the copy needs ${Math.ceil(needed / MIB)} MiB, and ${where} has ${free} MiB free`
}
