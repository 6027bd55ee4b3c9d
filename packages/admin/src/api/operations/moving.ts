// Sends a change of a channel's position to the nodes, so that each message is replayed and counted once.

import { type Params, statsParams } from '../transport.ts'
import { countWarnings, partitionSummaries } from '../../stats/partitions.ts'
import { statsIn } from '../../responses/stats/index.ts'
import { readAs } from '../../responses/fields.ts'
import { POSITION } from '../../responses/messages.ts'
import type { Json } from '../../shapes.ts'
import { type OnNode, Operation } from '../operation.ts'
import type { ChannelStart, PartitionSummary } from '../types.ts'
import { isRefusal, takeRefusals } from './refusals.ts'

export interface NodeState {
  /** `/stats` for the topic. */
  readonly stats: Json
  /** Empty unless the topic has a leader. */
  readonly partitions: readonly PartitionSummary[]
  readonly isReplicated: boolean
}

export function readStates(
  operation: Operation,
  addresses: readonly string[],
  topic: string,
): Promise<OnNode<NodeState>[]> {
  return operation.each(addresses, async (node) => {
    const request = { method: 'GET', path: '/stats', params: statsParams(topic) } as const
    const stats = await operation.transport.request(node, request)
    const found = statsIn(stats).topics?.[0]
    return {
      stats,
      partitions: partitionSummaries(found ?? {}),
      isReplicated: found?.replicated === true,
    }
  })
}

/** Sends the request for one node, with these further parameters. A `time` replaces the position. */
type Post = (node: string, params: Params, time?: string) => Promise<Json>
/** Turns a response into the node's result. */
type Parse = (json: Json, node: string) => ChannelStart

/**
 * Moves the channel on no node if one refuses the dry run.
 *
 * @param prepare runs between the dry run and the move.
 */
export async function moveOnNodes(
  operation: Operation,
  states: readonly OnNode<NodeState>[],
  dryRun: boolean,
  post: Post,
  parseStart: Parse,
  prepare?: () => Promise<void>,
): Promise<OnNode<ChannelStart>[]> {
  const parse: Parse = (json, node) => {
    const { unreadable, ordered_since: since, expires_after: ttl } = readAs(POSITION, json)
    if (since !== undefined)
      operation.warnings.push(
        `the topic's partitions were set at ${since}, and later messages may overtake earlier ones of their key; to keep the order, start at that time`,
      )
    if (ttl !== undefined)
      operation.warnings.push(
        `the messages that are older than the channel's ttl=${ttl} expire instead of being delivered; to get them, give the channel ttl=off before it is created or moved`,
      )
    if (unreadable !== undefined)
      operation.warnings.push(`${node} cannot read the first message at this position`)
    return parseStart(json, node)
  }
  const partitions = states.flatMap((state) => state.partitions)
  if (partitions.length > 0) {
    operation.warnings.push(...countWarnings(partitions))
    return movePartitions(operation, addressesOf(states), dryRun, post, parse, prepare)
  }
  operation.requireAllNodes()
  if (dryRun) {
    const { counted } = await tryOnEach(operation, states, post, parse)
    return operation.failed.some(isRefusal) ? [] : counted
  }
  const trial = new Operation(operation.transport, operation.isWholeCluster)
  const tried = states.length > 1 ? await tryOnEach(trial, states, post, parse) : undefined
  if (takeRefusals(operation, trial)) return []
  await prepare?.()
  return moveOnEach(operation, states, false, tried?.post ?? post, parse)
}

/**
 * Does a dry run without partitions, and also returns how to send the move. Only one node knows a
 * message id, so the others move to the time of that message.
 */
async function tryOnEach(
  operation: Operation,
  states: readonly OnNode<NodeState>[],
  post: Post,
  parse: Parse,
): Promise<{ readonly counted: OnNode<ChannelStart>[]; readonly post: Post }> {
  const counted = await moveOnEach(operation, states, true, post, parse)
  excuseOthersIfFull(operation)
  const time = counted.find((one) => one.time !== null)?.time ?? undefined
  const lacking = time === undefined ? [] : operation.takeFailed('MESSAGE_NOT_FOUND')
  if (lacking.length === 0) return { counted, post }
  const byTime: Post = (node, params) =>
    post(node, params, lacking.includes(node) ? time : undefined)
  return { counted: await moveOnEach(operation, states, true, byTime, parse), post: byTime }
}

async function moveOnEach(
  operation: Operation,
  states: readonly OnNode<NodeState>[],
  dryRun: boolean,
  post: Post,
  parse: Parse,
): Promise<OnNode<ChannelStart>[]> {
  const params = dryRun ? { dry_run: 'true' } : {}
  const results = await operation.each(addressesOf(states), async (node) =>
    parse(await post(node, params), node),
  )
  return results.toSorted(byNode)
}

/** The first request moves the channel in every partition, so all leaders count beforehand with a dry run. */
async function movePartitions(
  operation: Operation,
  addresses: readonly string[],
  dryRun: boolean,
  post: Post,
  parse: Parse,
  prepare: (() => Promise<void>) | undefined,
): Promise<OnNode<ChannelStart>[]> {
  const count = (nodes: readonly string[], time?: string): Promise<OnNode<ChannelStart>[]> =>
    operation.each(nodes, async (node) => parse(await post(node, { dry_run: 'true' }, time), node))
  const counted = await count(addresses)
  excuseOthersIfFull(operation)
  // Only its leader knows a message id. The other partitions move to the time of that message.
  const time = counted[0]?.time
  const others = time ? await count(operation.takeFailed('MESSAGE_NOT_FOUND'), time) : []
  if (operation.failed.some((one) => isRefusal(one) || one.code === 'CHANNEL_EXISTS')) return []
  const all = [...counted, ...others].toSorted(byNode)
  if (dryRun) return all
  await prepare?.()
  const move = new Operation(operation.transport, operation.isWholeCluster)
  const done = await move.each(addressesOf(counted), (node) => post(node, operation.scope('move')))
  if (done.length === 0) {
    operation.failed.push(...move.failed)
    return []
  }
  for (const { node, message } of move.failed)
    operation.warnings.push(`all partitions were moved, although ${node} failed: ${message}`)
  return all
}

/** A node that refuses a move for lack of room has found the message, so the others need not have it. */
function excuseOthersIfFull(operation: Operation): void {
  if (operation.failed.some(({ code }) => code === 'CHANNEL_FULL'))
    operation.takeFailed('MESSAGE_NOT_FOUND')
}

function byNode(a: { node: string }, b: { node: string }): number {
  return a.node < b.node ? -1 : 1
}

function addressesOf(some: readonly { node: string }[]): string[] {
  return some.map(({ node }) => node)
}
