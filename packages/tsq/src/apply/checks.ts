// Finds out, before the first change, what a cluster would refuse and what a plan would discard.

import { SETTINGS } from '@tsq/broker'
import { FIXED_SETTINGS } from '@tsq/cluster/catalog'
import { doubtsOf } from '@tsq/nsqd/schedule-definition'

import { counted } from '../common/output.ts'
import { type Change, labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { type Topology, TopologyError, type WantedTopic } from './topology.ts'

const NOT_REPLICATED = 'partitions: requires nsqd with --replicate-to'
const CHANNEL = 'channel:'

type ChannelChange = Extract<Change, { kind: 'channel' }>

/** Leaves out `partitions` where no node replicates, so that one file serves a laptop and a cluster. */
export async function fitToCluster(
  { admin }: RunningCluster,
  topology: Topology,
): Promise<{ topology: Topology; notes: string[] }> {
  const partitioned = topology.topics.filter(({ settings }) => Number(settings['partitions']) > 0)
  if (partitioned.length === 0) return { topology, notes: [] }
  const { nodes, failed } = await admin.setTopicSettings(
    partitioned[0]!.name,
    { partitions: 1 },
    { dryRun: true },
  )
  if (nodes.length > 0 || !failed.some(({ message }) => message.includes(NOT_REPLICATED)))
    return { topology, notes: [] }
  const topics = topology.topics.map((topic) => {
    const { partitions: _, ...settings } = topic.settings
    return partitioned.includes(topic) ? { ...topic, settings } : topic
  })
  const notes = partitioned.map(
    ({ name }) => `topic ${name}: partitions is left out, because nsqd does not replicate`,
  )
  return { topology: { ...topology, topics }, notes }
}

/** @throws {TopologyError} with everything that would be refused. */
export async function checkPlan(
  cluster: RunningCluster,
  topology: Topology,
  plan: Plan,
): Promise<void> {
  const problems: string[] = []
  for (const topic of topology.topics)
    problems.push(
      ...sourceProblems(topic, plan),
      ...(await partitionProblems(cluster, topic, plan)),
    )
  for (const change of plan.changes) {
    const refusals = await refusalsOf(cluster, change)
    problems.push(...refusals.map((text) => `${labelOf(change)}: ${text}`))
  }
  if (problems.length > 0) throw new TopologyError('the cluster cannot take the file', problems)
}

async function refusalsOf(cluster: RunningCluster, change: Change): Promise<string[]> {
  if (change.kind === 'schedule') {
    const { cron, zone } = settingsOf(change)
    const ambiguities = doubtsOf({ ...(cron && { cron }), ...(zone && { zone }) }).filter(
      ({ isAmbiguous }) => isAmbiguous,
    )
    if (change.action === 'create' || ambiguities.length > 0)
      return ambiguities.map(({ text }) => text)
    const { configured, topic } = await cluster.complete(cluster.admin.schedule(change.schedule))
    if (configured)
      return ["nsqd's configuration file defines it; remove it from one of the two files"]
    return 'topic' in settingsOf(change)
      ? [
          `it publishes to ${topic}; to change that, run "tsq schedule delete ${change.schedule}" first`,
        ]
      : []
  }
  if (change.values.length === 0) return []
  // The channel may not exist yet. Its topic takes the same settings, apart from the filter.
  const { filter, ...settings } = settingsOf(change)
  const { failed, absent } = await cluster.admin.setTopicSettings(change.topic, settings, {
    dryRun: true,
  })
  // Filters and this dry run came with the same release.
  const older = filter === undefined ? [] : absent.filter(({ code }) => code === 'NOT_SUPPORTED')
  return [
    ...failed.map(({ node, message }) => `${node}: ${message}`),
    ...older.map(({ node }) => `${node} does not support filters; upgrade it first`),
  ]
}

/** Copies are created last, in the order of the file. */
function sourceProblems({ name: topic, channels }: WantedTopic, { running }: Plan): string[] {
  const copies = channels.filter(({ from }) => from?.startsWith(CHANNEL))
  const earlier = [
    ...(running.get(topic)?.channels ?? []),
    ...channels.filter((one) => !copies.includes(one)),
  ]
  const known = new Set(earlier.map(({ name }) => name))
  return copies.flatMap(({ name, from }) => {
    const isValid = known.has(name) || known.has(from!.slice(CHANNEL.length))
    known.add(name)
    return isValid
      ? []
      : `channel ${topic}/${name}: from=${from}: no such channel exists or comes before it in the file`
  })
}

/** The catalog enforces these rules, and a node's dry run does not. */
async function partitionProblems(
  cluster: RunningCluster,
  wanted: WantedTopic,
  plan: Plan,
): Promise<string[]> {
  const { name: topic, settings } = wanted
  const running = plan.running.get(topic)
  const isPartitioned = running?.partitions !== undefined
  if (!isPartitioned && !(Number(settings['partitions']) > 0)) return []
  const current = running && (await cluster.settings(topic)).nodes[0]
  const problems = (isPartitioned ? FIXED_SETTINGS : [])
    .filter((name) => name in settings && settings[name] !== current?.settings[name])
    .filter((name) => name !== 'partitions' || settings[name] === '0')
    .map(
      (name) =>
        `topic ${topic}: ${name} cannot change from ${current?.settings[name]} to ${settings[name]} until the partitioned topic is deleted`,
    )
  const order = settings['order_by'] ?? current?.settings['order_by'] ?? 'off'
  const channels = [
    ...wanted.channels.map(({ name, settings: own }) => [name, own] as const),
    ...Object.entries(current?.channels ?? {}),
  ]
  for (const [name, { order_by: own = 'off' }] of channels) {
    if (own === 'off' || own === order) continue
    problems.push(
      `channel ${topic}/${name}: has order_by=${own}, but its partitioned topic has order_by=${order}`,
    )
  }
  return [...new Set(problems)]
}

/** Describes the messages that the plan would discard. */
export async function lossesOf(cluster: RunningCluster, plan: Plan): Promise<string[]> {
  const losses: string[] = []
  for (const change of plan.changes) {
    if (change.kind === 'schedule' || !plan.running.has(change.topic)) continue
    const texts =
      change.kind === 'topic' ? historyLosses(change) : await channelLosses(cluster, change, plan)
    losses.push(...texts.map((text) => `${labelOf(change)}: ${text}`))
  }
  return losses
}

function historyLosses({ values }: Change): string[] {
  const row = SETTINGS.find(({ name }) => name === 'retain_for')!
  const msOf = (text: string | null): number =>
    Number(row.read(text, { maxReqTimeoutMs: undefined }))
  return values
    .filter(
      ({ name, old, value }) => name === row.name && old.some((one) => msOf(one) > msOf(value)),
    )
    .map(({ value }) => `retain_for=${value} deletes any older history`)
}

async function channelLosses(
  cluster: RunningCluster,
  change: ChannelChange,
  plan: Plan,
): Promise<string[]> {
  const { admin } = cluster
  const { topic, channel, from } = change
  const { channels } = plan.running.get(topic)!
  if (from === undefined || from.startsWith(CHANNEL)) return []
  // This also fails if the channel would be too full.
  const { skipped } = await cluster.complete(
    admin.createChannel(topic, channel, { from, dryRun: true }),
    'CHANNEL_EXISTS',
  )
  const first = plan.changes.find((one) => one.kind === 'channel' && one.topic === topic)
  return channels.length === 0 && first === change && skipped
    ? [`from=${from} skips ${counted(skipped, 'message')} that no channel has received`]
    : []
}
