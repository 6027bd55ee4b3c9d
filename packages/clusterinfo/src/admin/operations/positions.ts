// Creating, seeking and copying channels.

import type { Params } from '../../api.ts'
import { type Json, numberIn, textLike } from '../../shapes.ts'
import { formatPosition, invalid } from '../arguments.ts'
import { AdminError } from '../error.ts'
import { type OnNode, type Operation, refusal, sum } from '../operation.ts'
import { statsParams } from '../transport.ts'
import type {
  ChannelStart,
  CopyOptions,
  CreateChannelOptions,
  Position,
  SeekOptions,
  TotalResult,
} from '../types.ts'
import { channelsIn, topicsIn, unfinished } from './stats.ts'

type Started = TotalResult<ChannelStart>

const EMPTY: ChannelStart = { messages: 0, skipped: 0, from: null, time: null }

export async function createChannel(
  operation: Operation,
  topic: string,
  channel: string,
  { from, dryRun = false }: CreateChannelOptions,
): Promise<Started> {
  if (from === undefined) return ensureChannel(operation, topic, channel, dryRun)
  const position = formatPosition(from)
  const features = await operation.features(await operation.topicNodes(topic))
  const addresses = [...features.keys()]
  const able = addresses.filter((node) => features.get(node)?.includes('replay'))
  operation.expectSome(able, 'NOT_SUPPORTED', 'no nsqd with this topic supports replay')
  const nodes = await operation.each(addresses, async (node) => {
    const request = { method: 'GET', path: '/stats', params: statsParams(topic, channel) } as const
    if (channelsIn(await operation.transport.request(node, request)).length > 0) {
      throw refusal(node, 'CHANNEL_EXISTS', `channel ${channel} already exists`)
    }
    if (able.includes(node)) return createAt(operation, node, topic, channel, position, dryRun)
    // Without the channel, this node's new messages would be missed too.
    if (!dryRun) await operation.post(node, '/channel/create', { topic, channel })
    operation.warnings.push(
      `${node} does not support replay: there the channel starts with new messages`,
    )
    return EMPTY
  })
  operation.expectTarget(nodes, topic, sourceOf(position))
  return total(operation, nodes)
}

async function ensureChannel(
  operation: Operation,
  topic: string,
  channel: string,
  dryRun: boolean,
): Promise<Started> {
  // Only nsqlookupd passes a channel on to nodes that get the topic later.
  const having = operation.transport.lookupds.length > 0 ? await operation.discover(topic) : []
  const addresses = having.length > 0 ? having : await operation.allNodes()
  const nodes = await operation.each(addresses, async (node) => {
    const request = { method: 'GET', path: '/stats', params: statsParams(topic) } as const
    const [before] = topicsIn(await operation.transport.request(node, request))
    if (!dryRun) {
      if (before === undefined) await operation.post(node, '/topic/create', { topic })
      await operation.post(node, '/channel/create', { topic, channel })
    }
    const existing = before?.channels.filter(({ name }) => name === channel) ?? []
    return { ...EMPTY, messages: (before?.depth ?? 0) + unfinished(existing) }
  })
  return total(operation, nodes)
}

export async function seek(
  operation: Operation,
  topic: string,
  channel: string,
  position: Position,
  { dryRun = false, keepUnread = false }: SeekOptions,
): Promise<Started> {
  const having = await operation.topicNodes(topic)
  const able = keepUnread
    ? await operation.supporting(having, 'keep_unread', 'keeping unread messages in a seek')
    : await operation.supporting(having, 'replay', 'replay')
  const to = formatPosition(position)
  const params = {
    topic,
    channel,
    to,
    ...flag('keep_unread', keepUnread),
    ...flag('dry_run', dryRun),
  }
  const nodes = await operation.each(able, async (node) =>
    startIn(await operation.post(node, '/channel/seek', params)),
  )
  const source = sourceOf(to)
  operation.expectTarget(nodes, topic, source === undefined ? channel : `${channel} and ${source}`)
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
  const checked = await operation.read(able, '/stats', statsParams(topic, channel), (json) => ({
    channels: channelsIn(json),
  }))
  const existing = checked.filter(({ channels }) => channels.length > 0).map(({ node }) => node)
  if (existing.length > 0 && !force) {
    const backlog = unfinished(checked.flatMap(({ channels }) => channels))
    const exists = `channel ${topic}/${channel} already exists on ${existing.join(', ')}`
    throw new AdminError(
      'CHANNEL_EXISTS',
      `${exists}; a copy would replace its backlog of ${backlog}`,
    )
  }
  const to = `channel:${source}`
  const nodes = await operation.each(
    checked.map(({ node }) => node),
    async (node) => {
      if (!existing.includes(node)) return createAt(operation, node, topic, channel, to, dryRun)
      const params = { topic, channel, to, ...flag('dry_run', dryRun) }
      return startIn(await operation.post(node, '/channel/seek', params))
    },
  )
  operation.expectTarget(nodes, topic, source)
  return total(operation, nodes)
}

async function createAt(
  operation: Operation,
  node: string,
  topic: string,
  channel: string,
  from: string,
  dryRun: boolean,
): Promise<ChannelStart> {
  const params = { topic, channel, from, ...flag('dry_run', dryRun) }
  const json = await operation.post(node, '/channel/create', params)
  // nsqd leaves an existing channel where it is and responds without a body.
  if (json['messages'] === undefined)
    throw refusal(node, 'CHANNEL_EXISTS', `channel ${channel} already exists`)
  // Only a topic's first channel can skip messages.
  return startIn(
    sourceOf(from) === undefined && from !== 'beginning' ? json : { ...json, skipped: 0 },
  )
}

function flag(name: string, isSet: boolean): Params {
  return isSet ? { [name]: 'true' } : {}
}

function sourceOf(position: string): string | undefined {
  return /^channel:(.+)/.exec(position)?.[1]
}

function startIn(json: Json): ChannelStart {
  return {
    messages: numberIn(json, 'messages'),
    skipped: json['skipped'] === undefined ? null : numberIn(json, 'skipped'),
    from: textLike(json, 'from', /^[0-9a-f]{16}$/) || null,
    time: textLike(json, 'time', /^[\dT:.Z-]{1,30}$/) || null,
  }
}

function total(operation: Operation, nodes: readonly OnNode<ChannelStart>[]): Started {
  let first = EMPTY
  let skipped: number | null = 0
  for (const node of nodes) {
    if (node.time !== null && (first.time === null || node.time < first.time)) first = node
    skipped = skipped === null || node.skipped === null ? null : skipped + node.skipped
  }
  const { from, time } = first
  return { ...operation.result(nodes), messages: sum(nodes, 'messages'), skipped, from, time }
}
