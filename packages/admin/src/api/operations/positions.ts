// Creating, seeking and copying channels.

import { type Params, statsParams } from '../transport.ts'
import { SourceError } from '../../http/upstream-error.ts'
import { readAs } from '../../responses/fields.ts'
import { MESSAGE_ID, POSITION } from '../../responses/messages.ts'
import { isLimitSetting } from '../../responses/previews.ts'
import { statsIn } from '../../responses/stats/index.ts'
import type { Json } from '../../shapes.ts'
import { formatPosition, invalid } from '../arguments.ts'
import { AdminError } from '../error.ts'
import { incomplete, type OnNode, Operation, refusal, sum } from '../operation.ts'
import type {
  ChannelStart,
  CopyOptions,
  CreateChannelOptions,
  Position,
  SeekOptions,
  TotalResult,
} from '../types.ts'
import { excuseAbsent, excuseIfInCatalog, usesCatalog } from './absent-nodes.ts'
import { copySettings, settingsToCopy, splitAtMove, undoSettings } from './copy-settings.ts'
import { consentToCreate, type Initial, initialOf, postCreate } from './initial-settings.ts'
import { moveOnNodes, type NodeState, readStates } from './moving.ts'
import { protectorIn, refuseIfProtected } from './protection.ts'
import { allowDiscarding, requireOnAll } from './refusals.ts'
import { refuseAmbiguous } from '../one-job/errors.ts'
import { findMessage } from './one-message.ts'
import { listIfHidden, spreadSettings } from './spread-settings.ts'
import { channelsIn, topicsIn, unfinished } from './stats.ts'

type Started = TotalResult<ChannelStart>

const PUBLISH_ID = 'id:'
const EMPTY: ChannelStart = { messages: 0, skipped: 0, from: null, time: null }

export async function createChannel(
  operation: Operation,
  topic: string,
  channel: string,
  options: CreateChannelOptions,
  initial = initialOf(channel, options),
): Promise<Started> {
  const { from, dryRun = false } = options
  const { nodes } = await (from === undefined
    ? ensureChannel(operation, topic, channel, dryRun, initial)
    : createAt(operation, topic, channel, from, dryRun, initial))
  if (initial?.kind === 'settings' && !dryRun && operation.failed.length === 0) {
    const changed = nodes.map(({ node }) => node)
    await spreadSettings(operation, { topic, having: changed, changed, creates: true })
  }
  return total(operation, nodes)
}

async function createAt(
  operation: Operation,
  topic: string,
  channel: string,
  from: Position,
  dryRun: boolean,
  initial: Initial | undefined,
): Promise<Started> {
  const position = await positionOf(operation, topic, from)
  const features = await operation.features(await operation.topicNodes(topic))
  const addresses = [...features.keys()]
  if (initial !== undefined) await requireOnAll(operation, addresses, 'create_with', 'settings')
  const able = addresses.filter((node) => features.get(node)?.includes('replay'))
  operation.expectSome(able, 'NOT_SUPPORTED', 'no nsqd with this topic supports replay')
  const states = await readStates(operation, addresses, topic)
  const queried = states.filter(({ node }) => able.includes(node))
  await checkId(operation, queried, position, '/channel/create', { topic, channel, from: position })
  const post = async (node: string, params: Params, time = position): Promise<Json> => {
    // Such a dry run finds out whether an existing channel has started later.
    if (backlogsOf(states, channel).has(node) && !(dryRun && initial !== undefined)) {
      throw refusal(node, 'CHANNEL_EXISTS', `channel ${channel} already exists`)
    }
    if (able.includes(node)) {
      return postCreate(operation, node, { topic, channel, from: time, ...params }, initial)
    }
    // Without the channel, this node's new messages would be missed too.
    if (!('dry_run' in params)) await operation.post(node, '/channel/create', { topic, channel })
    operation.warnings.push(
      `${node} does not support replay: there the channel starts with new messages`,
    )
    return { messages: 0, skipped: 0 }
  }
  const nodes = await moveOnNodes(operation, states, dryRun, post, (json, node) =>
    createdIn(json, node, channel, position),
  )
  if (!dryRun) await recordChannel(operation, states, nodes, topic, channel, initial)
  operation.expectTarget(nodes, topic, sourceOf(position))
  if (!dryRun) await listIfHidden(operation, topic, addresses)
  excuseIfPartitioned(operation, states, nodes, channel)
  return total(operation, nodes)
}

/** A position as nsqd takes it, which has the message id in place of a publish id. */
async function positionOf(operation: Operation, topic: string, given: Position): Promise<string> {
  const text = formatPosition(given)
  if (!text.startsWith(PUBLISH_ID)) return text
  // An operation of its own, so that the move discovers the nodes for itself.
  const search = new Operation(operation.transport, operation.isWholeCluster)
  const found = await findMessage(search, topic, { publishId: text.slice(PUBLISH_ID.length) }, {})
  if (!found.ok) throw incomplete(found)
  return found.id!
}

async function ensureChannel(
  operation: Operation,
  topic: string,
  channel: string,
  dryRun: boolean,
  initial: Initial | undefined,
): Promise<Started> {
  // Only nsqlookupd passes a channel on to nodes that get the topic later.
  const having = operation.transport.lookupds.length > 0 ? await operation.discover(topic) : []
  // If no node is listed for the topic, all must be, or consumers would not find the channel.
  const isEverywhere = operation.areUnlisted(having)
  const addresses = isEverywhere ? await operation.allNodes() : having
  if (initial !== undefined) await requireOnAll(operation, addresses, 'create_with', 'settings')
  const consentFor = await consentToCreate(operation, addresses, { topic, channel }, initial)
  if (consentFor === undefined) return total(operation, [])
  const nodes = await operation.each(addresses, async (node) => {
    const target = { topic, channel, ...consentFor(node) }
    const request = { method: 'GET', path: '/stats', params: statsParams(topic) } as const
    const stats = await operation.transport.request(node, request)
    const [before] = topicsIn(stats)
    const mustList = isEverywhere && statsIn(stats).topics?.[0]?.unlisted === true
    if (dryRun && initial !== undefined) {
      // nsqd checks the permissions even if it lacks the topic.
      await postCreate(operation, node, { ...target, dry_run: 'true' }, initial).catch(
        (error: unknown) => {
          if (!(error instanceof SourceError) || error.status !== 404) throw error
        },
      )
    } else if (!dryRun) {
      if (before === undefined || mustList) {
        const scope = isEverywhere ? operation.scope('topic') : {}
        await operation.post(node, '/topic/create', { topic, ...scope })
      }
      await postCreate(operation, node, { ...target, ...operation.scope('create') }, initial)
    }
    const existing = before?.channels.filter(({ name }) => name === channel) ?? []
    return { ...EMPTY, messages: (before?.depth ?? 0) + unfinished(existing) }
  })
  operation.expectTarget(nodes, topic)
  await excuseIfInCatalog(operation, nodes, topic, channel)
  return total(operation, nodes)
}

export async function seek(
  operation: Operation,
  topic: string,
  channel: string,
  position: Position,
  { dryRun = false, keepUnread = !asksToSkip(position) }: SeekOptions,
): Promise<Started> {
  const having = await operation.topicNodes(topic)
  const able = await operation.supporting(having, 'replay', 'replay')
  const to = await positionOf(operation, topic, position)
  const target = { topic, channel, keep_unread: String(keepUnread) }
  const states = await readStates(operation, able, topic)
  if (!dryRun && !keepUnread && to !== 'beginning')
    refuseIfProtected(
      states.map(({ stats }) => protectorIn(stats, channel)),
      'seek',
    )
  await checkId(operation, states, to, '/channel/seek', { ...target, to })
  const nodes = await moveOnNodes(
    operation,
    states,
    dryRun,
    (node, params, time = to) =>
      operation.post(node, '/channel/seek', { ...target, to: time, ...params }),
    startIn,
  )
  const source = sourceOf(to)
  operation.expectTarget(nodes, topic, source === undefined ? channel : `${channel} and ${source}`)
  excuseIfPartitioned(operation, states, nodes, channel)
  return total(operation, nodes)
}

export async function copyChannel(
  operation: Operation,
  topic: string,
  source: string,
  channel: string,
  { dryRun = false, force = false }: CopyOptions,
): Promise<Started> {
  if (source === channel) invalid(`cannot copy channel ${source} onto itself`)
  const able = await operation.supporting(await operation.topicNodes(topic), 'replay', 'replay')
  const states = await readStates(operation, able, topic)
  refuseIfProtected(states.map(({ stats }) => protectorIn(stats, channel)))
  const backlogs = backlogsOf(states, channel)
  const backlog = backlogs.values().reduce((a, b) => a + b, 0)
  if (backlog > 0 && !force) {
    const exists = `channel ${topic}/${channel} already exists on ${[...backlogs.keys()].join(', ')}`
    throw new AdminError(
      'CHANNEL_EXISTS',
      `${exists}; a copy would replace its backlog of ${backlog}`,
    )
  }
  const failedAtStart = operation.failed.length
  const settings = await settingsToCopy(operation, states, topic, source, channel)
  const [before, after] = splitAtMove(dryRun ? [] : settings, (node) => backlogs.has(node))
  let isPrepared = false
  // Its consumers would otherwise get the first messages without the settings, for example out of order.
  const prepare = async (): Promise<void> => {
    isPrepared = true
    await copySettings(operation, before, topic, channel)
  }
  const to = `channel:${source}`
  const nodes = await moveOnNodes(
    operation,
    states,
    dryRun,
    (node, params) =>
      backlogs.has(node)
        ? operation.post(node, '/channel/seek', { topic, channel, to, ...params })
        : operation.post(node, '/channel/create', { topic, channel, from: to, ...params }),
    (json, node) => (backlogs.has(node) ? startIn(json) : createdIn(json, node, channel, to)),
    prepare,
  )
  if (!dryRun) await recordChannel(operation, states, nodes, topic, channel)
  if (isPrepared) await undoSettings(operation, before, nodes, topic, channel)
  const remaining = after.filter(({ node }) => nodes.some((one) => one.node === node))
  // The copy has only the source's messages, to which these limits apply already.
  const limited = remaining.filter(({ values }) => Object.keys(values).some(isLimitSetting))
  const consentFor = await allowDiscarding(
    operation,
    limited.map(({ node }) => node),
  )
  await copySettings(operation, remaining, topic, channel, 'settings', consentFor)
  operation.expectTarget(nodes, topic, source)
  // If a node has failed during the copy, a setting may not have been copied.
  if (operation.failed.length === failedAtStart)
    excuseIfPartitioned(operation, states, nodes, channel)
  return total(operation, nodes)
}

/** Any one node moves a channel in all partitions. */
function excuseIfPartitioned(
  operation: Operation,
  states: readonly NodeState[],
  moved: readonly OnNode<object>[],
  channel: string,
): void {
  if (moved.length === 0 || states.some(({ partitions }) => partitions.length === 0)) return
  const stats = states.map((state) => state.stats)
  if (usesCatalog(operation, stats, channel)) excuseAbsent(operation)
}

/** Refuses a position that is the id of different messages on different nodes. The move itself reports other failures. */
async function checkId(
  operation: Operation,
  nodes: readonly OnNode<NodeState>[],
  position: string,
  path: string,
  params: Params,
): Promise<void> {
  if (!MESSAGE_ID.test(position) || nodes.length < 2) return
  const dryRuns = await Promise.allSettled(
    nodes.map(({ node }) => operation.post(node, path, { ...params, dry_run: 'true' })),
  )
  const hasId = (_: unknown, at: number): boolean => {
    const dryRun = dryRuns[at]!
    return dryRun.status === 'fulfilled' && hasPosition(dryRun.value)
  }
  refuseAmbiguous(position, nodes.filter(hasId))
}

/** The unfinished messages of a channel, for each node that has it. */
function backlogsOf(states: readonly OnNode<NodeState>[], channel: string): Map<string, number> {
  const backlogs = new Map<string, number>()
  for (const { node, stats } of states) {
    const found = channelsIn(stats).filter(({ name }) => name === channel)
    if (found.length > 0) backlogs.set(node, unfinished(found))
  }
  return backlogs
}

/** Records that the channel is meant for all nodes. Any earlier, the other nodes would create it without its position. */
async function recordChannel(
  operation: Operation,
  states: readonly OnNode<NodeState>[],
  created: readonly OnNode<object>[],
  topic: string,
  channel: string,
  initial?: Initial,
): Promise<void> {
  const replicated = states
    .filter(({ isReplicated, partitions }) => isReplicated && partitions.length === 0)
    .map(({ node }) => node)
    .filter((node) => created.some((one) => one.node === node))
  if (operation.failed.length > 0) return
  const params = { topic, channel, ...operation.scope('create') }
  // One node writes to the catalog. For a local topic, each keeps its own record.
  const local = states
    .filter(({ isReplicated }) => !isReplicated && operation.isWholeCluster)
    .map(({ node }) => node)
    .filter((node) => created.some((one) => one.node === node))
  await operation.each([...replicated.slice(0, 1), ...local], (node) =>
    postCreate(operation, node, params, initial),
  )
}

/** `/channel/create` leaves an existing channel where it is, and responds without a body. */
function hasPosition(json: Json): boolean {
  return 'messages' in json
}

function createdIn(json: Json, node: string, channel: string, from: string): ChannelStart {
  if (!hasPosition(json)) throw refusal(node, 'CHANNEL_EXISTS', `channel ${channel} already exists`)
  // Only a topic's first channel can skip messages.
  const maySkip = sourceOf(from) === undefined && from !== 'beginning'
  return maySkip ? startIn(json) : { ...startIn(json), skipped: 0 }
}

/** Whether a position can only be meant to replace the channel's backlog. Nothing is older than `beginning`. */
export function asksToSkip(position: Position): boolean {
  if (typeof position !== 'string') return false
  return position === 'end' || position === 'beginning' || sourceOf(position) !== undefined
}

function sourceOf(position: string): string | undefined {
  return /^channel:(.+)/.exec(position)?.[1]
}

function startIn(json: Json): ChannelStart {
  const { messages, skipped, from, time, ordered_since: orderedSince } = readAs(POSITION, json)
  return {
    messages,
    skipped,
    from: from || null,
    time: time || null,
    ...(orderedSince && { orderedSince }),
  }
}

function total(operation: Operation, nodes: readonly OnNode<ChannelStart>[]): Started {
  let first = EMPTY
  for (const node of nodes) {
    if (node.time !== null && (first.time === null || node.time < first.time)) first = node
  }
  const { from, time, orderedSince } = first
  return {
    ...operation.result(nodes),
    messages: sum(nodes, 'messages'),
    skipped: sum(nodes, 'skipped'),
    from,
    time,
    ...(orderedSince && { orderedSince }),
  }
}
