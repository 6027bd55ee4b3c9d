// Lists, returns and drops dead letters.

import { isFallbackId } from '@tsq/protocol'
import type { PlainTimes } from '@tsq/protocol/calls'

import { whereWarnings } from '@tsq/protocol/values'

import { describeFailures, type Params, statsParams } from '../transport.ts'
import { readAs, type TypeOf } from '../../responses/fields.ts'
import {
  DEAD_LETTERS,
  DROPPED,
  MESSAGE_ID,
  type MessageBody,
  messagesIn,
  RETURNED,
} from '../../responses/messages.ts'
import type { Json } from '../../shapes.ts'
import { SourceError } from '../../http/upstream-error.ts'
import { nodeNamed } from '../addresses.ts'
import { AdminError } from '../error.ts'
import { partitionGaps } from '../members/topology.ts'
import { refuseAmbiguous } from '../one-job/errors.ts'
import { type OnNode, type Operation, sum } from '../operation.ts'
import { protectorIn, refuseIfProtected } from './protection.ts'
import type {
  AdminResult,
  DeadLetter,
  DeadLetterFilter,
  DeadLetterList,
  ListDeadLettersOptions,
  SettledDeadLetters,
  SettleDeadLettersOptions,
  TotalResult,
} from '../types.ts'

/** Dead letters per request: few enough for a response within the timeout. */
const BATCH = 5_000
/** A request also ends after this much, for the same reason. */
const BATCH_BYTES = 64 * 1024 * 1024
const MAX_LISTED = 100

export async function listDeadLetters(
  operation: Operation,
  topic: string,
  channel: string,
  { limit = 10, maxBytes = 4_096, ...filter }: ListDeadLettersOptions,
): Promise<TotalResult<DeadLetterList>> {
  const { addresses, gaps } = await nodesOf(operation, topic, filter)
  const params = {
    ...paramsOf(operation, topic, channel, filter),
    limit: `${limit}`,
    max_bytes: `${maxBytes}`,
  }
  const nodes = await operation.read(addresses, '/dead/list', params, (json, node) => {
    const { messages, left } = messagesIn(DEAD_LETTERS, json, maxBytes)
    return {
      letters: messages.map((one) => letterOf(one, operation.holderOf(one, node))),
      count: messages.length + left,
    }
  })
  operation.expectTarget(nodes, topic, channel)
  const letters = nodes
    .flatMap((node) => node.letters)
    .toSorted((a, b) => Number(a.timestampNs) - Number(b.timestampNs))
  if (letters.length === 0) refuseGaps(operation.result(nodes), gaps)
  return { ...operation.result(nodes), letters, count: sum(nodes, 'count') }
}

export async function settleDeadLetters(
  operation: Operation,
  verb: 'return' | 'drop',
  topic: string,
  channel: string,
  {
    limit = Infinity,
    timeLimitMs = Infinity,
    dryRun = false,
    ...filter
  }: PlainTimes<SettleDeadLettersOptions>,
): Promise<TotalResult<SettledDeadLetters>> {
  const { addresses, gaps } = await nodesOf(operation, topic, filter)
  const params = paramsOf(operation, topic, channel, filter)
  const isNamed = (filter.ids ?? filter.publishId) !== undefined
  const unknownIds = isNamed ? await checkIds(operation, addresses, params, filter) : []
  for (const id of unknownIds) operation.warnings.push(`no dead letter matches id ${id}`)
  if (!isNamed && verb === 'drop') await checkUnprotected(operation, addresses, topic, channel)
  const deadline = performance.now() + timeLimitMs
  const settle = (node: string, max: number): Promise<SettledDeadLetters> =>
    settleOnNode(operation, node, verb, params, max, deadline)
  let nodes: OnNode<SettledDeadLetters>[]
  if (limit === Infinity && !dryRun) {
    nodes = await operation.each(addresses, (node) => settle(node, Infinity))
  } else {
    const plan = await planShares(operation, addresses, verb, params, limit)
    nodes = await operation.each([...plan.keys()], async (node) => {
      const share = plan.get(node)!
      return dryRun || share.count === 0 ? share : settle(node, share.count)
    })
  }
  operation.expectTarget(nodes, topic, channel)
  const full = nodes.filter(({ isFull }) => isFull)
  for (const { node } of full) {
    operation.warnings.push(
      `${node}: ${topic}/${channel} is at its max_depth, so the remaining dead letters are kept; return them once it has room`,
    )
  }
  const idTaken = nodes.reduce((all, node) => all + (node.idTaken ?? 0), 0)
  if (idTaken > 0)
    operation.warnings.push(
      `dead letters that were kept, because another job has their id: ${idTaken}; repeat this once that job has ended. Those that still stay were superseded by a later job or a cancellation, so drop them. To run one anyway, unless it is a parent or a child, return it alone by the id that "tsq dead list" shows first`,
    )
  const totals = {
    count: sum(nodes, 'count'),
    left: sum(nodes, 'left'),
    ...(idTaken > 0 && { idTaken }),
    ...(unknownIds.length > 0 && { unknownIds }),
  }
  if (totals.left === 0 && !hasTakenAll(totals, { ...filter, limit }))
    refuseGaps(operation.result(nodes), gaps, dryRun ? 0 : totals.count)
  return { ...operation.result(nodes), ...totals, ...(full.length > 0 && { isFull: true }) }
}

/** Whether a return or a drop has taken all that was asked for, so that no further node matters. */
export function hasTakenAll(
  { count }: SettledDeadLetters,
  { node, ids = [], publishId, limit = Infinity }: SettleDeadLettersOptions,
): boolean {
  const named = new Set(ids).size + Number(publishId !== undefined)
  return node !== undefined || count >= Math.min(limit, named || Infinity)
}

/** The request itself reports a node that does not respond. @throws {AdminError} `TOPIC_PROTECTED` */
async function checkUnprotected(
  { transport }: Operation,
  addresses: readonly string[],
  topic: string,
  channel: string,
): Promise<void> {
  const request = { method: 'GET', path: '/stats', params: statsParams(topic, channel) } as const
  const protectorAt = async (node: string) =>
    protectorIn(await transport.request(node, request), channel)
  const all = await Promise.allSettled(addresses.map(protectorAt))
  refuseIfProtected(
    all.map((one) => (one.status === 'fulfilled' ? one.value : undefined)),
    'dead letters',
  )
}

/** Whether a message with this `##id` may be known by an id in its body. */
function mayBeInBody(header: unknown): boolean {
  return typeof header !== 'string' || isFallbackId(Buffer.from(header), 0, header.length)
}

/** Refuses a message id that several nodes have, and returns the ids that none has. */
async function checkIds(
  operation: Operation,
  addresses: readonly string[],
  params: Params,
  filter: DeadLetterFilter,
): Promise<string[]> {
  const query = { ...params, limit: String(MAX_LISTED), max_bytes: '1' }
  const listed = await operation.read(addresses, '/dead/list', query, (json) =>
    readAs(DEAD_LETTERS, json),
  )
  const isComplete = listed.length > 0 && operation.failed.length === 0 && sum(listed, 'left') === 0
  const publishIds = publishIdsIn(filter)
  // An id in the body is not visible here.
  const headers = listed.flatMap(({ messages }) => messages.map((one) => one.headers?.['##id']))
  const unknown =
    isComplete && !headers.some(mayBeInBody) ? publishIds.filter((id) => !headers.includes(id)) : []
  for (const id of filter.ids?.filter((one) => MESSAGE_ID.test(one)) ?? []) {
    const hasId = (one: MessageBody): boolean =>
      one.id === id || String(one.headers?.['##dead_id']).startsWith(id)
    const found = listed.filter(({ messages }) => messages.some(hasId))
    refuseAmbiguous(id, found)
    if (isComplete && found.length === 0) unknown.push(id)
  }
  return unknown
}

function publishIdsIn({ ids = [], publishId }: DeadLetterFilter): string[] {
  return ids.filter((id) => !MESSAGE_ID.test(id)).concat(publishId ?? [])
}

/** Divides the limit before anything changes, so that it holds even if a response is lost. */
async function planShares(
  operation: Operation,
  addresses: readonly string[],
  verb: 'return' | 'drop',
  params: Params,
  limit: number,
): Promise<Map<string, SettledDeadLetters>> {
  const query = { ...params, limit: '1', max_bytes: '1' }
  const found = await operation.read(addresses, '/dead/list', query, (json) => {
    const { messages, left, unstored = 0 } = readAs(DEAD_LETTERS, json)
    return { matching: messages.length + left + (verb === 'return' ? unstored : 0) }
  })
  const plan = new Map<string, SettledDeadLetters>()
  let remaining = limit
  for (const { node, matching } of found) {
    const count = Math.min(matching, remaining)
    plan.set(node, { count, left: matching - count })
    remaining -= count
  }
  return plan
}

/** Takes no more than matched at the start, so a returned message that fails again is not returned twice. */
async function settleOnNode(
  operation: Operation,
  node: string,
  verb: 'return' | 'drop',
  params: Params,
  limit: number,
  deadline: number,
): Promise<SettledDeadLetters> {
  const field = verb === 'return' ? 'returned' : 'dropped'
  let goal = limit
  let count = 0
  let left = 0
  let idTaken = 0
  const result = (): SettledDeadLetters => ({
    count,
    left: left + idTaken,
    ...(idTaken > 0 && { idTaken }),
  })
  /** Where a filtered search continues. Without it every batch would read all dead letters again. */
  let after: { after: string } | undefined
  const addProgress = (error: unknown): never => {
    if (count === 0 || !(error instanceof SourceError)) throw error
    const message = `${error.message} (after ${count} were ${field})`
    throw new SourceError(message, node, error.status, error, error.serverCode)
  }
  for (;;) {
    const limits = {
      limit: String(Math.min(BATCH, goal - count)),
      limit_bytes: String(BATCH_BYTES),
    }
    const batch = { ...params, ...after, ...limits }
    const json = await operation.post(node, `/dead/${verb}`, batch).catch(addProgress)
    const { taken, left: reported, last, full, unstored = 0, id_taken = 0 } = settledIn(json, verb)
    // A request without `after` starts at the oldest dead letter, and so meets the kept ones again.
    idTaken = id_taken + (after === undefined ? 0 : idTaken)
    left = after !== undefined && reported > 0 ? Math.max(left - taken, reported) : reported
    after = last === undefined ? undefined : { after: last }
    count += taken
    // After a whole batch, other partitions may still have room.
    if (full === true && taken < Number(batch.limit)) return { ...result(), isFull: true }
    goal = Math.min(goal, count + left)
    if (taken > 0 && count < goal && performance.now() < deadline) continue
    if (unstored > 0) {
      operation.warnings.push(
        `${node}: ${unstored} failed messages still wait for disk space for their dead letters; repeat this once consumers have finished the returned ones`,
      )
    }
    return result()
  }
}

/** The nodes to ask, and the parts of a replicated cluster that they do not serve. */
async function nodesOf(
  operation: Operation,
  topic: string,
  filter: DeadLetterFilter,
): Promise<{ addresses: string[]; gaps: readonly string[] }> {
  const { node } = filter
  const having = await operation.topicNodes(topic)
  const chosen = having.filter(
    (address) => node === undefined || address === nodeNamed(node, having),
  )
  operation.expectSome(chosen, 'NODE_NOT_FOUND', `${node} is not an nsqd with topic ${topic}`)
  const able = await operation.supporting(chosen, 'dead', 'dead letters', operation.absent)
  if (node !== undefined) return { addresses: able, gaps: [] }
  const partitions = await partitionGaps(operation, able, topic)
  operation.warnings.push(...partitions)
  // Other nodes take over a missed node's partitions, but not its own logs.
  const missed = operation.discovered?.isPartitioned === false ? operation.missed : []
  const gaps = [...partitions, ...missed.map((one) => describeFailures([one]))]
  return { addresses: able, gaps: operation.isWholeCluster ? gaps : [] }
}

/**
 * Refuses a result that would read as "there are no more". One with a failed node does not.
 *
 * @param taken how many dead letters the call has returned or dropped.
 */
function refuseGaps(result: AdminResult, gaps: readonly string[], taken = 0): void {
  if (gaps.length === 0 || !result.ok) return
  const reason = gaps.join('; ')
  throw taken === 0
    ? new AdminError('UNREACHABLE', `cannot tell which dead letters there are: ${reason}`, result)
    : new AdminError('INCOMPLETE', `${taken} dead letters were taken, but ${reason}`, result)
}

/** Also warns about a filter that may not mean what it seems to. */
function paramsOf(
  operation: Operation,
  topic: string,
  channel: string,
  { ids, publishId, where, why }: DeadLetterFilter,
): Params {
  operation.warnings.push(...whereWarnings(where))
  return {
    topic,
    channel,
    ...(ids === undefined ? {} : { id: ids.join(',') }),
    ...(publishId === undefined ? {} : { publish_id: publishId }),
    ...(where === undefined ? {} : { where }),
    ...(why === undefined ? {} : { why }),
  }
}

/** The response to a return or a drop. They differ in the name of the count. */
function settledIn(
  json: Json,
  verb: 'return' | 'drop',
): Omit<TypeOf<typeof RETURNED>, 'returned'> & { readonly taken: number } {
  if (verb === 'drop') {
    const { dropped, ...rest } = readAs(DROPPED, json)
    return { ...rest, taken: dropped }
  }
  const { returned, ...rest } = readAs(RETURNED, json)
  return { ...rest, taken: returned }
}

function letterOf(message: MessageBody, node: string): DeadLetter {
  return {
    node,
    id: message.id,
    timestampNs: message.timestamp_ns,
    attempts: message.attempts,
    headers: message.headers ?? {},
    body: Buffer.from(message.body_base64, 'base64'),
    bodyBytes: message.body_bytes,
  }
}
