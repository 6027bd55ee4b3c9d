// Finds, cancels and replaces a message by the id that its publisher gave it.

import { hostPort } from '@tsq/daemon'
import { homeOf } from '@tsq/protocol'

import { readAs } from '../../responses/fields.ts'
import { currentStatuses, isPending } from '../../responses/merging.ts'
import { REPLACED } from '../../responses/messages.ts'
import { INFO } from '../../responses/nodes.ts'
import { statsIn } from '../../responses/stats/index.ts'
import { invalid } from '../arguments.ts'
import { AdminError } from '../error.ts'
import type { Replaced, ReplaceOptions } from '../job-types.ts'
import { missedNodes } from '../missed-nodes.ts'
import { incomplete, type OnNode, type Operation } from '../operation.ts'
import { describeFailures, statsParams } from '../transport.ts'
import type { Cancellation, DryRunOptions, MessageStatus, TotalResult } from '../types.ts'
import { watchPartitions } from './leaders.ts'
import { cancelOn, findOn, type FindOptions, given, recordsHint, totalStatus } from './messages.ts'

interface Described {
  /** The node's TCP address. */
  readonly address: string
  readonly isDraining: boolean
  /** The other replicated nodes that this node is in contact with. */
  readonly peers: readonly string[] | undefined
}

/** The nodes on which to look for a topic's publish ids. */
export interface Search {
  readonly nodes: readonly OnNode<Described>[]
  readonly addresses: readonly string[]
  /** Whether any node passes a replacement on to the one that has its id. */
  readonly isRouted: boolean
  /**
   * Why the search may be incomplete: a log is unreachable, or has moved since the first call of
   * this method. Undefined if every log can be searched.
   */
  doubt(): Promise<string | undefined>
}

export async function findByPublishId(
  operation: Operation,
  topic: string,
  publishId: string,
  { channel, maxBytes }: FindOptions,
): Promise<TotalResult<MessageStatus>> {
  const params = given({ topic, publish_id: publishId, channel, max_bytes: maxBytes })
  const found = await onAll(operation, topic, publishId, (all) => findOn(operation, all, params))
  // Another node may know an earlier message with the id.
  const pending = found.filter(isPending)
  if (pending.length > 1)
    operation.warnings.push(`${pending.length} nodes have a message ${publishId}`)
  const nodes = currentStatuses(found)
  return { ...operation.result(nodes), absent: [], ...totalStatus(nodes) }
}

export async function cancelByPublishId(
  operation: Operation,
  topic: string,
  publishId: string,
  { dryRun = false }: DryRunOptions,
): Promise<TotalResult<Cancellation>> {
  const params = { topic, publish_id: publishId, dry_run: String(dryRun) }
  const nodes = await onAll(operation, topic, publishId, (all) => cancelOn(operation, all, params))
  return {
    ...operation.result(nodes),
    absent: [],
    cancelled: nodes.flatMap(({ cancelled }) => cancelled),
    late: nodes.flatMap(({ late }) => late),
  }
}

export async function replace(
  operation: Operation,
  topic: string,
  publishId: string,
  body: string | Uint8Array,
  { delayMs = 0, key, ttlMs, headers, token, afterRun, ifId }: ReplaceOptions,
): Promise<TotalResult<Replaced>> {
  const node = await nodeFor(operation, topic, publishId, key ?? publishId)
  const request = {
    method: 'POST',
    path: '/message/replace',
    params: given({
      topic,
      publish_id: publishId,
      token,
      // An older nsqd refuses this parameter, whereas it would silently ignore a header.
      after_run: afterRun === true ? 'true' : undefined,
      if_id: ifId,
      key,
      defer: Math.ceil(delayMs),
      ttl: ttlMs,
    }),
    body: JSON.stringify({ body_base64: Buffer.from(body).toString('base64'), headers }),
  } as const
  const nodes = await operation.each([node], async () => {
    const done = readAs(REPLACED, await operation.transport.request(node, request))
    return { node: operation.holderOf(done, node), result: done.result, id: done.id || undefined }
  })
  operation.expectTarget(nodes, topic)
  if (nodes[0] !== undefined)
    return { ...operation.result(nodes), absent: [], result: nodes[0].result, id: nodes[0].id }
  const { code, message } = operation.failed[0]!
  if (/^(INVALID|MSG)_/.test(code)) invalid(message, operation.result([]))
  if (code === 'IDS_NOT_TRACKED')
    throw new AdminError('NOT_SUPPORTED', message, operation.result([]))
  throw incomplete(operation.result([]))
}

/** The node that knows the id, or else the one that a `ProducerPool` would choose. */
async function nodeFor(
  operation: Operation,
  topic: string,
  publishId: string,
  key: string,
): Promise<string> {
  const search = await searchOf(operation, topic)
  const { addresses } = search
  if (search.isRouted) {
    operation.failed.length = 0
    // Any node forwards the replacement, unless that node is cut off from the others.
    const heardBy = ({ peers = [] }: Described): number => peers.length
    return accepting(search.nodes).toSorted((a, b) => heardBy(b) - heardBy(a))[0]!.node
  }
  const lookUp = (): Promise<OnNode<Cancellation>[]> =>
    cancelOn(operation, addresses, { topic, publish_id: publishId, dry_run: 'true' })
  // A node that does not respond is not a reason to add the message to another.
  const doubt = await search.doubt()
  const known = addresses.length > 1 || doubt !== undefined ? await lookUp() : []
  const holder = known.find(({ cancelled }) => cancelled.length > 0) ?? known[0]
  if (holder === undefined) {
    if (operation.failed[0]?.code.startsWith('INVALID_') === true)
      invalid(operation.failed[0].message, operation.result([]))
    refuseDoubt(operation, publishId, doubt ?? (describeFailures(operation.failed) || undefined))
  }
  operation.failed.length = 0
  const having = search.nodes.filter(
    ({ node }) =>
      !operation.absent.some((one) => one.node === node && one.code === 'TOPIC_NOT_FOUND'),
  )
  operation.expectTarget(having, topic)
  return (holder ?? homeOf(key, accepting(having))!).node
}

/**
 * The nodes that are not draining. If every node is draining, returns them all, so that one reports
 * the refusal.
 */
function accepting(nodes: Search['nodes']): Search['nodes'] {
  const open = nodes.filter(({ isDraining }) => !isDraining)
  return open.length > 0 ? open : nodes
}

/** @throws {AdminError} `MESSAGE_NOT_FOUND` only if every log was searched, and otherwise `UNREACHABLE`. */
export async function onAll<T>(
  operation: Operation,
  topic: string,
  publishId: string,
  ask: (nodes: readonly string[]) => Promise<T[]>,
): Promise<T[]> {
  const search = await searchOf(operation, topic)
  // Check both before and after the search, since a log may have moved in between.
  const doubt = await search.doubt()
  const found = await ask(search.addresses)
  if (found.length > 0 || operation.failed.length > 0) return found
  refuseDoubt(operation, publishId, doubt ?? (await search.doubt()))
  const hint = recordsHint(operation)
  const reason =
    hint !== ''
      ? `it was never published, or has no record${hint}`
      : 'it was cancelled or never published, or dedupe_for has passed (with track_ids, an id is kept while its message is pending)'
  throw new AdminError(
    'MESSAGE_NOT_FOUND',
    `no nsqd knows message ${publishId}: ${reason}`,
    operation.result([]),
  )
}

function refuseDoubt(operation: Operation, publishId: string, doubt: string | undefined): void {
  if (doubt === undefined) return
  throw new AdminError(
    'UNREACHABLE',
    `cannot tell whether message ${publishId} exists: ${doubt}`,
    operation.result([]),
  )
}

/** Finds the nodes to search. A replicated node names its peers, which are searched too. */
export async function searchOf(operation: Operation, topic: string): Promise<Search> {
  operation.absentCodes.add('MESSAGE_NOT_FOUND')
  const describe = (addresses: readonly string[]) =>
    operation.read(addresses, '/info', {}, (json) => {
      const info = readAs(INFO, json)
      return {
        address: hostPort(info.broadcast_address, info.tcp_port),
        http: hostPort(info.broadcast_address, info.http_port),
        isAble: info.features.includes('jobs'),
        isDraining: info.draining === true,
        peers: info.peers,
      }
    })
  const discovered = await operation.topicNodes(topic)
  const nodes = await describe(discovered)
  if (operation.usesClusterRoutes)
    return { nodes, addresses: discovered, isRouted: true, doubt: () => Promise.resolve(undefined) }
  const known = new Set([...discovered, ...nodes.map(({ http }) => http)])
  const others = new Set(nodes.flatMap(({ peers = [] }) => peers).filter((one) => !known.has(one)))
  nodes.push(...(await describe([...others])))
  const old = nodes
    .filter(({ isAble }) => !isAble)
    .map(({ node }) => node)
    .join(', ')
  if (old !== '')
    throw new AdminError(
      'NOT_SUPPORTED',
      `a message id has 16 hexadecimal digits, and these nodes support no other ids: ${old}`,
    )
  const addresses = nodes.map(({ node }) => node)
  const replicated = nodes.filter(({ peers }) => peers !== undefined).map(({ node }) => node)
  // Any replicated node names all the others, so one nsqlookupd is enough.
  if (replicated.length > 0) {
    const failed = operation.failed.splice(0)
    operation.failed.push(...failed.filter(({ kind }) => kind !== 'nsqlookupd'))
  }
  const readStats = () =>
    operation.read(replicated, '/stats', statsParams(topic), (json) => ({ stats: statsIn(json) }))
  const isPartitioned = (await readStats()).some(({ stats }) =>
    stats.topics?.some(({ partitions }) => partitions !== undefined),
  )
  const checkPartitions = watchPartitions(operation, addresses, topic)
  const doubt = async (): Promise<string | undefined> => {
    if (isPartitioned) return checkPartitions()
    if (replicated.length === 0) return undefined
    return (
      describeFailures(missedNodes((await readStats()).map(({ stats }) => stats.replication))) ||
      undefined
    )
  }
  return { nodes, addresses, isRouted: isPartitioned, doubt }
}
