// Creating, pausing, emptying and deleting. These need only NSQ's routes, so they work on every nsqd.

import { countWarnings } from '../../stats/partitions.ts'
import { readAs } from '../../responses/fields.ts'
import { DEAD_LETTERS } from '../../responses/messages.ts'
import { CHANNELS, TOPICS, UNREGISTERED } from '../../responses/nodes.ts'
import { SCHEDULES } from '../../responses/schedules.ts'
import { SETTINGS_COPY_STATE } from '../../responses/settings.ts'
import { statsIn } from '../../responses/stats/index.ts'
import type { Json } from '../../shapes.ts'
import { Declined } from '../cluster/cluster-transport.ts'
import { Operation, refusal, sum } from '../operation.ts'
import { describeFailures, type Params, statsParams, targetParams } from '../transport.ts'
import type { AdminResult, DiscardResult, DryRunOptions, PartitionSummary } from '../types.ts'
import { excuseAbsent, excuseIfInCatalog, usesCatalog } from './absent-nodes.ts'
import { describeHoldings, type Holdings, holdingsOf } from './holdings.ts'
import { protectorIn, refuseIfProtected } from './protection.ts'
import { describeQueueDiscards, queueDiscardsOn } from './queue-holdings.ts'
import { spreadSettings } from './spread-settings.ts'
import { topicsIn, unfinished } from './stats.ts'
import { countRecords } from './records.ts'

export async function createTopic(operation: Operation, topic: string): Promise<AdminResult> {
  const params = { topic, ...operation.scope('topic') }
  const nodes = await operation.postAll(await operation.allNodes(), '/topic/create', params)
  await excuseIfInCatalog(operation, nodes, topic)
  return operation.result(nodes)
}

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
  await excuseIfInCatalog(operation, nodes, topic, channel)
  if (verb === 'pause' && nodes.length > 0)
    await warnIfNotFollowed(operation, nodes[0]!.node, topic)
  return operation.result(nodes)
}

/** A node that gets the topic later takes the pause from the others, unless they require credentials. */
async function warnIfNotFollowed(operation: Operation, node: string, topic: string): Promise<void> {
  const { transport, isWholeCluster, hasReplication } = operation
  if (!isWholeCluster || hasReplication || transport.lookupds.length === 0) return
  const step = new Operation(transport, true)
  const able = await nodesWith(step, [node], 'settings_copy')
  const [copy] = await step.read(able, '/topic/settings/copy', { topic }, (json) =>
    readAs(SETTINGS_COPY_STATE, json),
  )
  if (copy?.asks_peers !== false) return
  operation.warnings.push(
    `a node that gets ${topic} later will not be paused, because the nodes require credentials: repeat the command then`,
  )
}

/** Counts with `/stats`, so a dry run sends nothing that NSQ's nsqd would carry out. */
export async function discard(
  operation: Operation,
  verb: 'empty' | 'delete',
  { dryRun = false }: DryRunOptions,
  topic: string,
  channel?: string,
): Promise<DiscardResult> {
  const { transport } = operation
  const addresses = await operation.discover(topic)
  const partitions: PartitionSummary[] = []
  const allStats: Json[] = []
  const holdings = new Map<string, Holdings>()
  let consumers = 0
  /** A node on which the channel is a queue's. */
  let queueNode: string | undefined
  let nodes = await operation.each(addresses, async (node) => {
    const params = statsParams(topic, channel)
    const stats = await transport.request(node, { method: 'GET', path: '/stats', params })
    const topics = topicsIn(stats)
    allStats.push(stats)
    const channels = topics.flatMap((one) => one.channels)
    consumers += sum(channels, 'consumers')
    partitions.push(...topics.flatMap((one) => one.partitions ?? []))
    const [found] = statsIn(stats).topics ?? []
    if (found?.channels.some(({ declared }) => declared)) queueNode = node
    // Discovery may still have a name that no node has.
    if (verb === 'delete' && found === undefined && transport.scope === 'cluster')
      throw new Declined()
    if (verb === 'delete' && found !== undefined)
      holdings.set(node, await holdingsOf(operation, node, found, channel))
    if (channel === undefined) {
      return { messages: sum(topics, 'depth') + (verb === 'delete' ? unfinished(channels) : 0) }
    }
    if (channels.length > 0) return { messages: unfinished(channels) }
    throw refusal(node, 'CHANNEL_NOT_FOUND', `CHANNEL_NOT_FOUND on ${node}`)
  })
  refuseIfProtected(allStats.map((stats) => protectorIn(stats, channel)))
  if (
    nodes.length === 0 &&
    !(
      verb === 'delete' &&
      ((await isRegistered(operation, topic, channel)) ||
        (await unregister(operation, addresses, {
          ...targetParams(topic, channel),
          dry_run: 'true',
        })))
    )
  ) {
    operation.expectTarget(addresses, topic)
    operation.expectTarget(nodes, topic, channel)
  }
  const isOnEachNode = verb === 'empty' && partitions.length === 0
  if (isOnEachNode) operation.requireAllNodes()
  operation.warnings.push(...countWarnings(partitions))
  const responding = nodes.map(({ node }) => node)
  const queue =
    verb === 'delete' && queueNode !== undefined
      ? await queueDiscardsOn(
          operation,
          responding,
          pathOf(verb, channel),
          targetParams(topic, channel),
        )
      : undefined
  if (verb === 'delete' && channel === undefined)
    await warnOfSchedules(operation, topic, queue?.schedules ?? [])
  if (verb === 'delete' && channel !== undefined && queueNode !== undefined)
    await warnOfMissedJobs(operation, queueNode, topic, channel)
  if (verb === 'delete' && consumers > 0) {
    const name = channel === undefined ? `topic ${topic}` : `channel ${channel}`
    operation.warnings.push(
      `${name} has consumers, which can create it again without its settings when they reconnect: stop them, and then delete it`,
    )
  }
  if (verb === 'delete' && queue === undefined) {
    const channels = channel ?? [...holdings.values()].flatMap((one) => one.channels)
    await warnOfDeadLetters(operation, responding, topic, [channels].flat())
  }
  if (!dryRun && verb === 'delete' && (await isDenied(operation, nodes, topic, channel))) {
    return { ...operation.result([]), messages: 0 }
  }
  if (!dryRun) {
    const path = pathOf(verb, channel)
    const params = targetParams(topic, channel)
    // nsqlookupd goes first, or a node could recreate the channel from its list.
    if (verb === 'delete') {
      // It may be an nsqd that gossips, which must not have to guess whether this follows a tombstone.
      const scope = channel === undefined ? operation.scope(verb) : {}
      await operation.postAll(transport.lookupds, path, { ...params, ...scope }, 'nsqlookupd')
      await unregister(operation, addresses, params)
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
  if (nodes.length > 0 && !isOnEachNode && usesCatalog(operation, allStats, channel))
    excuseAbsent(operation)
  const ofQueue = nodes.length > 0 ? queue : undefined
  const alsoDiscarded = [
    ...describeQueueDiscards(ofQueue),
    ...describeHoldings(nodes.flatMap(({ node }) => holdings.get(node) ?? [])),
  ]
  return {
    ...operation.result(nodes),
    messages: sum(nodes, 'messages'),
    ...(alsoDiscarded.length > 0 && { alsoDiscarded }),
    ...(ofQueue && { queue: ofQueue }),
  }
}

/**
 * Whether the nodes refuse these credentials for a deletion; records the refusals if so. nsqlookupd
 * may accept anyone, and deleting the name only there would hide the topic from its consumers.
 */
async function isDenied(
  operation: Operation,
  responding: readonly { readonly node: string }[],
  topic: string,
  channel: string | undefined,
): Promise<boolean> {
  if (operation.transport.lookupds.length === 0) return false
  const step = new Operation(operation.transport, operation.isWholeCluster)
  const nodes = responding.map(({ node }) => node)
  const able = await nodesWith(step, nodes, 'unregister')
  const params = { ...targetParams(topic, channel), dry_run: 'true' }
  await step.postAll(able, pathOf('unregister', channel), params)
  const refusals = [...operation.failed, ...step.failed].filter(
    (one) => one.kind === 'nsqd' && one.isDenied === true,
  )
  const hasRefused = (node: string): boolean => refusals.some((one) => one.node === node)
  if (refusals.length === 0 || !nodes.every(hasRefused)) return false
  operation.failed.push(...step.failed)
  return true
}

/**
 * Has the nodes delete a name from their nsqlookupds, of which Admin may know only some. Returns
 * whether any had it. One that is missed causes a warning, since it forgets the name if it restarts.
 *
 * @param having the nodes that have the topic.
 */
async function unregister(
  operation: Operation,
  having: readonly string[],
  params: Params,
): Promise<boolean> {
  if (!operation.isWholeCluster) return false
  const step = new Operation(operation.transport, true)
  const able = await nodesWith(
    step,
    having.length > 0 ? having : await step.discover(),
    'unregister',
  )
  const path = pathOf('unregister', params['channel'])
  const answers = await step.each(able, async (node) =>
    readAs(UNREGISTERED, await step.post(node, path, params)),
  )
  const name = params['channel'] ?? params['topic']
  const risk = `may still have ${name}, and bring it back: repeat the command`
  // An nsqlookupd counts as missed only if no node has reached it.
  for (const { lookupd, error } of answers[0]?.failed ?? []) {
    if (answers.every(({ failed }) => failed.some((one) => one.lookupd === lookupd)))
      operation.warnings.push(`nsqlookupd ${lookupd} ${risk} (${error})`)
  }
  if (able.length > 0 && answers.length === 0)
    operation.warnings.push(`another nsqlookupd ${risk} (${describeFailures(step.failed)})`)
  return answers.some(({ found }) => found)
}

/** Unless they are a queue's, dead letters and records stay in topics of their own, and would be forgotten there. */
async function warnOfDeadLetters(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
  channels: readonly string[],
): Promise<void> {
  const step = new Operation(operation.transport, operation.isWholeCluster)
  let able = await nodesWith(step, nodes, 'dead')
  for (const channel of new Set(channels)) {
    const params = { topic, channel, limit: '1', max_bytes: '1' }
    const counts = await step.read(able, '/dead/list', params, (json) => {
      const { messages, left } = readAs(DEAD_LETTERS, json)
      return { count: messages.length + left }
    })
    able = able.filter((address) => !step.failed.some(({ node }) => node === address))
    const { finished = 0 } = await countRecords(step, able, topic, channel)
    if (finished > 0)
      operation.warnings.push(
        `the records of finished messages of ${topic}/${channel} are kept until they expire, in the topic ending in ._tsq_finished that "tsq topic list" shows`,
      )
    const count = sum(counts, 'count')
    if (count === 0) continue
    const [letters, verb] = count === 1 ? ['letter', 'is'] : ['letters', 'are']
    operation.warnings.push(
      `${count} dead ${letters} of ${topic}/${channel} ${verb} kept, in the topic ending in .dead that "tsq topic list" shows`,
    )
  }
}

/** Schedules outlive their topic, except those that are deleted with a queue. */
async function warnOfSchedules(
  operation: Operation,
  topic: string,
  deleted: readonly string[],
): Promise<void> {
  const step = new Operation(operation.transport, operation.isWholeCluster)
  const responding = (await step.discover()).filter(
    (address) => !operation.failed.some(({ node }) => node === address),
  )
  const able = await nodesWith(step, responding, 'schedules')
  const all = await step.read(able, '/schedules', {}, (json) => readAs(SCHEDULES, json))
  for (const { name, topic: target } of all.flatMap(({ schedules }) => schedules)) {
    if (target !== topic || deleted.includes(name)) continue
    operation.warnings.push(
      `schedule ${name} is kept, and still publishes to ${topic}: to end it, run "tsq schedule delete ${name}"`,
    )
  }
}

/**
 * A topic without channels keeps its jobs for the next one. With another channel it does not, and
 * neither an outbox row nor a schedule says which channel it is meant for.
 */
async function warnOfMissedJobs(
  operation: Operation,
  node: string,
  topic: string,
  channel: string,
): Promise<void> {
  const step = new Operation(operation.transport, operation.isWholeCluster)
  const [stats] = await step.read([node], '/stats', statsParams(topic), statsIn)
  // If the node has not answered, there may be others.
  if (stats?.topics?.[0]?.channels.every((one) => one.channel_name === channel)) {
    if (stats.topics[0].schedule_count !== undefined)
      operation.warnings.push(
        `the schedules from the queue's schedule() belong to its topic, and go on adding jobs: to delete the whole queue, run "tsq topic delete ${topic}"`,
      )
    return
  }
  operation.warnings.push(
    `channel ${channel} belongs to a queue. Until the application declares it again, it misses the jobs from the outbox and from schedules, which go to the topic's other channels: if the queue is still in use, run "tsq channel empty ${topic} ${channel}" instead`,
  )
}

async function nodesWith(
  operation: Operation,
  nodes: readonly string[],
  feature: string,
): Promise<string[]> {
  const features = await operation.features(nodes)
  return nodes.filter((node) => features.get(node)?.includes(feature))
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
    channel === undefined ? {} : { topic },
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
