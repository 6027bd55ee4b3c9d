// Pausing, emptying and deleting. These use only NSQ's routes, so they work on every nsqd.

import { countWarnings } from '../../stats/partitions.ts'
import { readAs } from '../../responses/fields.ts'
import { CHANNELS, TOPICS } from '../../responses/nodes.ts'
import { type Operation, refusal, sum } from '../operation.ts'
import { statsParams, targetParams } from '../transport.ts'
import type {
  AdminResult,
  Discarded,
  DryRunOptions,
  PartitionSummary,
  TotalResult,
} from '../types.ts'
import { protectorIn, refuseIfProtected } from './protection.ts'
import { spreadSettings } from './spread-settings.ts'
import { topicsIn, unfinished } from './stats.ts'

export async function setPaused(
  operation: Operation,
  verb: 'pause' | 'unpause',
  topic: string,
  channel?: string,
): Promise<AdminResult> {
  const addresses = await operation.topicNodes(topic)
  const nodes = await operation.postAll(addresses, pathOf(verb, channel), {
    ...targetParams(topic, channel),
    ...operation.scope(verb),
  })
  operation.expectTarget(nodes, topic, channel)
  return operation.result(nodes)
}

/** Counts with `/stats`, so a dry run sends nothing that an older node could carry out. */
export async function discard(
  operation: Operation,
  verb: 'empty' | 'delete',
  { dryRun = false }: DryRunOptions,
  topic: string,
  channel?: string,
): Promise<TotalResult<Discarded>> {
  const { transport } = operation
  const addresses = await operation.discover(topic)
  const partitions: PartitionSummary[] = []
  const protectors: (string | undefined)[] = []
  let nodes = await operation.each(addresses, async (node) => {
    const params = statsParams(topic, channel)
    const stats = await transport.request(node, { method: 'GET', path: '/stats', params })
    const topics = topicsIn(stats)
    protectors.push(protectorIn(stats, channel))
    const channels = topics.flatMap((one) => one.channels)
    partitions.push(...topics.flatMap((one) => one.partitions ?? []))
    if (channel === undefined) {
      return { messages: sum(topics, 'depth') + (verb === 'delete' ? unfinished(channels) : 0) }
    }
    if (channels.length > 0) return { messages: unfinished(channels) }
    throw refusal(node, 'CHANNEL_NOT_FOUND', `CHANNEL_NOT_FOUND on ${node}`)
  })
  refuseIfProtected(protectors)
  if (
    nodes.length === 0 &&
    !(verb === 'delete' && (await isRegistered(operation, topic, channel)))
  ) {
    operation.expectTarget(addresses, topic)
    operation.expectTarget(nodes, topic, channel)
  }
  if (verb === 'empty' && partitions.length === 0) operation.requireAllNodes()
  operation.warnings.push(...countWarnings(partitions))
  if (!dryRun) {
    const path = pathOf(verb, channel)
    const params = targetParams(topic, channel)
    // nsqlookupd goes first, or a node could recreate the channel from its list.
    if (verb === 'delete') {
      // It may be an nsqd that gossips, which must not have to guess whether this follows a tombstone.
      const scope = channel === undefined ? operation.scope(verb) : {}
      await operation.postAll(transport.lookupds, path, { ...params, ...scope }, 'nsqlookupd')
    }
    const done = await operation.postAll(
      nodes.map(({ node }) => node),
      path,
      { ...params, ...operation.scope(verb) },
    )
    nodes = nodes.filter(({ node }) => done.some((one) => one.node === node))
    // An unlisted node keeps the settings of channels that it lacks.
    if (verb === 'delete' && channel !== undefined && operation.absent.length > 0) {
      const changed = done.map(({ node }) => node)
      await spreadSettings(operation, { topic, having: addresses, changed, creates: false })
    }
  }
  return { ...operation.result(nodes), messages: sum(nodes, 'messages') }
}

/** nsqlookupd remembers names that no node has any more. */
async function isRegistered(
  operation: Operation,
  topic: string,
  channel: string | undefined,
): Promise<boolean> {
  const found = await operation.read(
    operation.transport.lookupds,
    channel === undefined ? '/topics' : '/channels',
    { topic },
    (json) => ({
      names: channel === undefined ? readAs(TOPICS, json).topics : readAs(CHANNELS, json).channels,
    }),
    'nsqlookupd',
  )
  return found.some(({ names }) => names.includes(channel ?? topic))
}

function pathOf(verb: string, channel: string | undefined): string {
  return `/${channel === undefined ? 'topic' : 'channel'}/${verb}`
}
