// Counts a channel's messages by state.

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { totalRecords } from '../../responses/merging.ts'
import { COUNTS } from '../../responses/messages.ts'
import { AdminError } from '../error.ts'
import type { MessageCounts } from '../job-types.ts'
import { LeaderWatch, outsideGaps } from '../members/leaders.ts'
import { incomplete, type OnNode, type Operation, sum } from '../operation.ts'
import type { AdminResult } from '../types.ts'
import { listDeadLetters } from './dead-letters.ts'
import { recordCounts, recordsOn } from './records.ts'
import { stats } from './stats.ts'

type Counts = TypeOf<typeof COUNTS>

/** @throws {AdminError} `UNREACHABLE` if the counts may miss a partition or have it twice. */
export async function countMessages(
  operation: Operation,
  topic: string,
  channel: string,
): Promise<AdminResult & MessageCounts> {
  const ask = operation.transport.scope === undefined ? askEachNode : askOneNode
  const all = await ask(operation, topic, channel)
  const parents = all.reduce((count, one) => count + (one.waiting_for_children ?? 0), 0)
  return {
    ...operation.result(all.flatMap((one) => one.nodes ?? one.node).map((node) => ({ node }))),
    waiting: sum(all, 'waiting'),
    deferred: sum(all, 'deferred'),
    ...(parents > 0 && { waitingForChildren: parents }),
    inFlight: sum(all, 'in_flight'),
    dead: sum(all, 'dead'),
    ...recordCounts(totalRecords(all)),
  }
}

async function askOneNode(
  operation: Operation,
  topic: string,
  channel: string,
): Promise<OnNode<Counts>[]> {
  const counts = await countsOn(operation, await operation.topicNodes(topic), topic, channel)
  operation.expectTarget(counts, topic, channel)
  if (counts.length === 0) throw incomplete(operation.result([]))
  return counts
}

/**
 * Builds each node's answer from its statistics and lists, which NSQ's nsqd has in part. A node that fails is not
 * among the gaps: the result names it, and its counts are then lower bounds.
 */
async function askEachNode(
  operation: Operation,
  topic: string,
  channel: string,
): Promise<OnNode<Counts>[]> {
  const refuse = (gaps: readonly string[]): void => {
    if (gaps.length === 0) return
    const message = `cannot count the messages of ${topic}/${channel}: ${gaps.join('; ')}`
    throw new AdminError('UNREACHABLE', message, operation.result([]))
  }
  const watch = new LeaderWatch()
  const read = async () => {
    const { nodes } = await stats(operation, topic, channel)
    const partitions = nodes.flatMap(({ topics }) => topics[0]?.partitions ?? [])
    return { nodes, isPartitioned: partitions.length > 0, gaps: watch.gapsIn(partitions) }
  }
  const { nodes, isPartitioned, gaps } = await read()
  if (isPartitioned && gaps.length === 0)
    gaps.push(
      ...(await outsideGaps(
        operation,
        nodes.map(({ node }) => node),
        topic,
      )),
    )
  refuse(gaps)
  if (!isPartitioned) operation.requireAllNodes()
  const dead = await listDeadLetters(operation, topic, channel, { limit: 1, maxBytes: 1 })
  const addresses = dead.nodes.map(({ node }) => node)
  const records = await recordsOn(operation, addresses, topic, channel)
  const deferring = nodes.filter(({ topics }) => topics[0]?.channels[0]?.deferred)
  const parents = await parentsOn(
    operation,
    deferring.map(({ node }) => node),
    topic,
    channel,
  )
  // The list has made a discovery of its own, which may have missed a further node.
  if (!isPartitioned) operation.requireAllNodes()
  // Dead letters and records move with their partition, so its leader must still be the same.
  if (isPartitioned) refuse((await read()).gaps)
  return nodes.map(({ node, topics: [own] }) => {
    const { depth = 0, deferred = 0, inFlight = 0, paused = false } = own?.channels[0] ?? {}
    return {
      node,
      // The topic itself has messages while it is paused.
      waiting: (own?.depth ?? 0) + depth,
      deferred,
      waiting_for_children: parents.find((one) => one.node === node)?.waiting_for_children,
      in_flight: inFlight,
      dead: dead.nodes.find((one) => one.node === node)?.count ?? 0,
      paused: paused || own?.paused === true,
      records: records.find((one) => one.node === node)?.records,
    }
  })
}

/** The statistics do not tell a parent from another deferred message. */
async function parentsOn(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
  channel: string,
): Promise<OnNode<Counts>[]> {
  const features = await operation.features(nodes)
  const able = nodes.filter((node) => features.get(node)?.includes('children'))
  return countsOn(operation, able, topic, channel)
}

function countsOn(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
  channel: string,
): Promise<OnNode<Counts>[]> {
  return operation.read(nodes, '/channel/counts', { topic, channel }, (json) =>
    readAs(COUNTS, json),
  )
}
