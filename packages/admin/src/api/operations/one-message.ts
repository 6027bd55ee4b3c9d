// Finds, cancels and promotes a message, by its message id or by the id that its publisher gave it.

import { MESSAGE_ID, type MessageInChannelBody } from '../../responses/messages.ts'
import * as search from '../../search/index.ts'
import type { Status } from '../../search/members.ts'
import { invalid } from '../arguments.ts'
import { withFailures } from '../departed.ts'
import { AdminError } from '../error.ts'
import type { OnOneNode, Promotion, PublishId } from '../job-types.ts'
import type { HttpMembers } from '../members/http-members.ts'
import { membersAmong, membersOf } from '../members/topology.ts'
import type { Operation } from '../operation.ts'
import { given, type Params } from '../transport.ts'
import type {
  AdminResult,
  Cancellation,
  DryRunOptions,
  MessageInChannel,
  MessageStatus,
  TotalResult,
} from '../types.ts'

type Id = string | PublishId

export const UNKNOWN_PUBLISH_ID =
  'it was cancelled or never published, or dedupe_for has passed (with track_ids, an id is kept while its message is pending)'

interface InChannel {
  readonly channel?: string | undefined
}

export async function findMessage(
  operation: Operation,
  topic: string,
  id: Id,
  { channel, maxBytes }: InChannel & { readonly maxBytes?: number | undefined },
): Promise<TotalResult<MessageStatus>> {
  const feature = maxBytes === undefined ? 'find_message' : 'jobs'
  const members =
    typeof id === 'string'
      ? await membersForId(operation, topic, id, feature, 'finding a message')
      : await membersOf(operation, topic)
  const verdict = await search.find(
    members,
    given({ ...paramsOf(topic, id), channel, max_bytes: maxBytes }),
  )
  const { replies, total } = verdict
  if (replies.length > 1 && typeof id === 'string')
    operation.warnings.push(`${replies.length} nodes know a message ${id}`)
  else if (replies.length > 1 && search.isPending(total))
    operation.warnings.push(`${replies.length} nodes have a message ${nameOf(id)}`)
  const causes = `${channel === undefined ? '' : 'the channel does not exist, '}the id is of another topic, or nsqd has forgotten it`
  requireFound(operation, id, verdict, unknownMessage(operation, id, causes))
  return { ...resultOf(operation, verdict, statusOf), ...statusOf(total) }
}

export async function cancel(
  operation: Operation,
  topic: string,
  id: Id,
  { dryRun = false, node }: DryRunOptions & OnOneNode,
): Promise<TotalResult<Cancellation>> {
  const members =
    typeof id === 'string'
      ? await membersToCancel(operation, topic, id, { node })
      : await membersOf(operation, topic)
  const params = paramsOf(topic, id)
  const verdict = await search.cancel(members, dryRun ? { ...params, dry_run: 'true' } : params)
  requireFound(operation, id, verdict)
  const result = resultOf(operation, verdict, ({ cancelled, late }) => ({ cancelled, late }))
  const absent = typeof id === 'string' ? operation.result([]).absent : []
  return { ...result, absent, ...verdict.total }
}

/**
 * The nodes to which a cancellation by message id goes. A dry run finds the one node that has the
 * message.
 */
async function membersToCancel(
  operation: Operation,
  topic: string,
  id: string,
  { node: preferred }: OnOneNode,
): Promise<HttpMembers> {
  const having = await operation.topicNodes(topic)
  const able = await operation.supporting(having, 'dead', 'cancelling messages', operation.absent)
  const members = membersAmong(operation, able, topic)
  const { replies } = await members.ask('POST /message/cancel', { topic, id, dry_run: 'true' })
  return members.only(onlyOne(id, replies, preferred).toSorted())
}

export async function promote(
  operation: Operation,
  topic: string,
  id: Id,
  { channel, node: preferred }: InChannel & OnOneNode,
): Promise<TotalResult<Promotion>> {
  const params = given({ ...paramsOf(topic, id), channel })
  const need = ['manage_jobs', 'promoting a message'] as const
  let members: HttpMembers
  if (typeof id === 'string') {
    const all = await membersForId(operation, topic, id, ...need)
    members = all.only(onlyOne(id, (await all.ask('GET /message', params)).replies, preferred))
  } else {
    const all = await membersOf(operation, topic)
    members = all.only(await operation.supporting(all.addresses, ...need))
  }
  const verdict = await search.promote(members, params)
  requireFound(operation, id, verdict)
  return { ...resultOf(operation, verdict, ({ promoted }) => ({ promoted })), ...verdict.total }
}

/** The topic's nodes that have a feature. The last three parameters are those of `Operation.supporting`. */
export async function membersForId(
  operation: Operation,
  topic: string,
  id: string,
  feature: string,
  description: string,
  lacking = operation.failed,
): Promise<HttpMembers> {
  if (!MESSAGE_ID.test(id)) invalid('id must be 16 hexadecimal digits')
  const having = await operation.topicNodes(topic)
  return membersAmong(
    operation,
    await operation.supporting(having, feature, description, lacking),
    topic,
  )
}

/**
 * Throws unless the search has found the message. There are two exceptions, in which the caller's
 * result reports the problem instead: a node has failed, or a node is away and the others know only
 * an ended message.
 *
 * @param absence the error's text if no node has this message id.
 */
export function requireFound(
  operation: Operation,
  id: Id,
  { kind, replies, gaps }: search.SearchResult<unknown>,
  absence = `no nsqd has message ${nameOf(id)}`,
): void {
  if (kind === 'found' || operation.failed.length > 0) return
  if (kind === 'absent') {
    const text =
      typeof id === 'string' ? absence : unknownMessage(operation, id, UNKNOWN_PUBLISH_ID)
    throw new AdminError('MESSAGE_NOT_FOUND', text, operation.result([]))
  }
  if (replies.length === 0 || !operation.away?.length) throw cannotTell(operation, id, gaps)
}

export function cannotTell(operation: Operation, id: Id, gaps: readonly string[]): AdminError {
  const result = withFailures(operation.result([]), operation.away ?? [], 'message')
  const reason = result.departed?.warning ?? gaps.join('; ')
  return new AdminError(
    'UNREACHABLE',
    `cannot tell whether message ${nameOf(id)} exists: ${reason}`,
    result,
  )
}

/**
 * The text of the error for an unknown id. It quotes the nodes that have given a reason, such as how far
 * back their finished records go, and otherwise names the possible causes.
 */
function unknownMessage({ absent }: Operation, id: Id, causes: string): string {
  const prefix = 'MESSAGE_NOT_FOUND: '
  const reasons = absent
    .filter(({ message }) => message.startsWith(prefix))
    .map(({ node, message }) => `on ${node} ${message.slice(prefix.length)}`)
  return reasons.length === 0
    ? `no nsqd knows message ${nameOf(id)}: ${causes}`
    : `message ${nameOf(id)} was not found: ${reasons.join('; ')}`
}

/**
 * Throws if several nodes know a message id. Nodes with the same `--node-id`, which is the default
 * on one host, give the same ids to different messages.
 */
export function refuseAmbiguous(id: string, found: readonly { readonly node: string }[]): void {
  if (found.length < 2) return
  const nodes = found.map(({ node }) => node).join(', ')
  const advice = 'address one nsqd directly, and give each its own --node-id'
  throw new AdminError('AMBIGUOUS_ID', `id ${id} matches a message on each of ${nodes}: ${advice}`)
}

/** Chooses among the nodes that have a message id. @throws {AdminError} `AMBIGUOUS_ID` */
export function onlyOne(
  id: string,
  found: readonly { readonly node: string }[],
  preferred: string | undefined,
): string[] {
  const nodes = found.map(({ node }) => node)
  if (preferred !== undefined && nodes.includes(preferred)) return [preferred]
  refuseAmbiguous(id, found)
  return nodes
}

/**
 * Builds the result of a search. The other nodes are not listed as absent, since only one node is
 * expected to have the message.
 */
function resultOf<B, T>(
  operation: Operation,
  { kind, replies }: search.SearchResult<B>,
  convert: (body: B) => T,
): AdminResult<T> {
  const nodes = replies.map(({ node, body }) => ({ node, ...convert(body) }))
  const away = (kind === 'unknown' && operation.away) || []
  return withFailures({ ...operation.result(nodes), absent: [] }, away, 'message')
}

function paramsOf(topic: string, id: Id): Params {
  return typeof id === 'string' ? { topic, id } : { topic, publish_id: id.publishId }
}

function nameOf(id: Id): string {
  return typeof id === 'string' ? id : id.publishId
}

function statusOf(status: Status): MessageStatus {
  const {
    id,
    body_base64: body,
    body_bytes: bodyBytes = 0,
    headers,
    published,
    stored,
    channels,
  } = status
  const optional: { -readonly [K in keyof MessageStatus]?: MessageStatus[K] } = {}
  if (id !== undefined) optional.id = id
  if (body !== undefined) {
    optional.body = Buffer.from(body, 'base64')
    optional.bodyBytes = bodyBytes
  }
  if (headers !== undefined) optional.headers = headers
  if (published !== undefined) optional.publishedMs = published
  return Object.assign(optional, { stored, channels: channels.map(inChannel) })
}

function inChannel(found: MessageInChannelBody): MessageInChannel {
  const due = new Date(found.due || Number.NaN)
  return {
    channel: found.channel,
    state: found.state,
    ...(found.completed === true && { completed: true }),
    ...(found.record !== undefined && { record: found.record }),
    attempts: found.attempts,
    ...(found.interruptions !== undefined && { interruptions: found.interruptions }),
    ...(found.started !== undefined && { startedMs: found.started }),
    due: Number.isNaN(due.getTime()) ? undefined : due.toISOString(),
    ...(found.children && { children: found.children }),
    client: found.client || undefined,
    why: found.why || undefined,
    error: found.error || undefined,
  }
}
