// Finds out, before the first change, what a cluster would refuse.

import { KEY_SETTINGS } from '@tsq/cluster/catalog'
import { doubtsOf } from '@tsq/nsqd/schedule-definition'

import { type ChangeOf, labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { definitionOf } from './schedules.ts'
import { COPY_OF, headerOf, type Topology, TopologyError, type WantedTopic } from './topology.ts'

/** Leaves out `partitions` where no node replicates, so that one file serves a laptop and a cluster. */
export async function fitToCluster(
  cluster: RunningCluster,
  topology: Topology,
): Promise<{ topology: Topology; notes: string[] }> {
  const partitioned = topology.topics.filter(({ settings }) => Number(settings['partitions']) > 0)
  if (partitioned.length === 0) return { topology, notes: [] }
  const { replicates } = await cluster.complete(cluster.admin.listTopics())
  if (replicates) return { topology, notes: [] }
  const topics = topology.topics.map((topic) => {
    const { partitions: _, ...settings } = topic.settings
    return Number(topic.settings['partitions']) > 0 ? { ...topic, settings } : topic
  })
  const notes = partitioned.map(
    ({ name }) => `topic ${name}: partitions is left out, because nsqd does not replicate`,
  )
  return { topology: { ...topology, topics }, notes }
}

/** nsqd would take the setting, and then refuse every publish. */
function levelProblems({ replicates }: RunningCluster, { name, settings }: WantedTopic): string[] {
  if (replicates || settings['durability'] !== 'replicated') return []
  return [
    `${headerOf(['topics', name])} durability: replicated needs nsqd with --replicate-to. Without the line, the topic is replicated where nodes replicate, and synced elsewhere`,
  ]
}

/** @throws {TopologyError} with everything that would be refused. */
export async function checkPlan(
  cluster: RunningCluster,
  topology: Topology,
  plan: Plan,
): Promise<void> {
  await refuseNsq(cluster, plan)
  const problems: string[] = []
  for (const topic of topology.topics)
    problems.push(
      ...sourceProblems(topic, plan),
      ...levelProblems(cluster, topic),
      ...(await partitionProblems(cluster, topic, plan)),
    )
  // A generated file repeats the same values. Whether nsqd accepts them depends on the topic only
  // through permissions, partitions and the state of a topic that exists.
  const known = new Map<string, string[]>()
  const refusalsOnce = async (change: ChangeOf<'topic' | 'channel'>): Promise<string[]> => {
    const settings = settingsOf(change)
    const isPerTopic =
      cluster.hasLogin || 'partitions' in settings || plan.running.has(change.topic)
    const key = JSON.stringify([isPerTopic && change.topic, settings])
    if (!known.has(key)) known.set(key, await refusalsOf(cluster, change))
    return known.get(key)!
  }
  for (const change of plan.changes) {
    const refusals =
      change.kind === 'schedule'
        ? await scheduleRefusals(cluster, topology, change)
        : [...(await refusalsOnce(change)), ...(await creationDenials(cluster, change))]
    problems.push(...refusals.map((text) => `${labelOf(change)}: ${text}`))
  }
  const inFile = new Set(topology.topics.map(({ name }) => name))
  for (const [name, { topic }] of topology.schedules) {
    if (plan.running.has(String(topic)) || inFile.has(String(topic))) continue
    cluster.warnings.add(
      `schedule ${name} publishes to ${topic}, which is neither in the file nor in the cluster`,
    )
  }
  if (problems.length > 0) throw new TopologyError('the cluster cannot take the file', problems)
}

/** NSQ's nsqd has no settings, and cannot say what a change would discard. */
async function refuseNsq({ admin }: RunningCluster, { changes }: Plan): Promise<void> {
  const first = changes.find((one) => one.kind !== 'schedule')
  if (first === undefined) return
  const { absent } = await admin.setTopicSettings(first.topic, {}, { dryRun: true })
  const problems = absent
    .filter(({ code }) => code === 'NOT_SUPPORTED')
    .map(({ node }) => `${node} is NSQ's nsqd, which has no settings; replace it with tsq's first`)
  if (problems.length > 0) throw new TopologyError('the cluster cannot take the file', problems)
}

async function scheduleRefusals(
  cluster: RunningCluster,
  { schedules }: Topology,
  change: ChangeOf<'schedule'>,
): Promise<string[]> {
  const wanted = definitionOf(schedules.get(change.schedule)!)
  const before =
    change.action === 'create'
      ? undefined
      : await cluster.complete(cluster.admin.schedule(change.schedule))
  if (before?.configured)
    return ["nsqd's configuration file defines it; remove it from one of the two files"]
  if (before !== undefined && before.topic !== wanted.topic)
    return [
      `it publishes to ${before.topic}; to change that, run "tsq schedule delete ${change.schedule}" first`,
    ]
  // nsqd accepts an ambiguity that the schedule has already.
  const known = new Set(doubtsOf(before ?? {}).map(({ text }) => text))
  return doubtsOf(wanted).flatMap(({ text, isAmbiguous }) =>
    isAmbiguous && !known.has(text) ? text : [],
  )
}

async function refusalsOf(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
): Promise<string[]> {
  if (change.values.length === 0) return []
  // The channel may not exist yet. Its topic takes the same settings, apart from the filter.
  const { filter: _, ...settings } = settingsOf(change)
  const { failed } = await cluster.admin.setTopicSettings(change.topic, settings, {
    dryRun: true,
    // `lossesOf` counts that, for the topic and its channels together.
    discard: true,
  })
  return failed.map(({ node, message }) => `${node}: ${message}`)
}

async function creationDenials(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
): Promise<string[]> {
  if (change.kind !== 'channel' || change.action !== 'create' || !cluster.hasLogin) return []
  const { failed } = await cluster.admin.createChannel(change.topic, change.channel, {
    settings: {},
    dryRun: true,
  })
  return failed.filter(({ isDenied }) => isDenied).map(({ node, message }) => `${node}: ${message}`)
}

/** Whether the user may compare a topic that differs, but not change it. */
export async function isReadOnly({ admin }: RunningCluster, { changes }: Plan): Promise<boolean> {
  for (const topic of new Set(
    changes.flatMap((one) => (one.kind === 'schedule' ? [] : one.topic)),
  )) {
    const { failed } = await admin.setTopicSettings(topic, {}, { dryRun: true })
    if (failed.some(({ isDenied }) => isDenied)) return true
  }
  return false
}

/** Copies are created last, in the order of the file. */
function sourceProblems({ name: topic, channels }: WantedTopic, { running }: Plan): string[] {
  const copies = channels.filter(({ from }) => from?.startsWith(COPY_OF))
  const earlier = [
    ...(running.get(topic)?.channels ?? []),
    ...channels.filter((one) => !copies.includes(one)),
  ]
  const known = new Set(earlier.map(({ name }) => name))
  return copies.flatMap(({ name, from }) => {
    const isValid = known.has(name) || known.has(from!.slice(COPY_OF.length))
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
  if (running?.partitions === undefined && !(Number(settings['partitions']) > 1)) return []
  const current = running && (await cluster.settings(topic)).nodes[0]
  const count = Number(current?.settings['partitions'] ?? 0)
  if (count > 1 && settings['partitions'] === '0')
    return [`topic ${topic}: partitions cannot change from ${count} to 0; the lowest count is 1`]
  if (Number(settings['partitions'] ?? count) <= 1) return []
  const problems = (count > 1 ? KEY_SETTINGS : [])
    .filter((name) => name in settings && settings[name] !== current?.settings[name])
    .map(
      (name) =>
        `topic ${topic}: ${name} cannot change from ${current?.settings[name]} to ${settings[name]} while the topic has several partitions; apply it with partitions = 1 first`,
    )
  const order = settings['order_by'] ?? current?.settings['order_by'] ?? 'off'
  const channels = new Map(Object.entries(current?.channels ?? {}))
  for (const { name, settings: own } of wanted.channels)
    channels.set(name, { ...channels.get(name), ...own })
  for (const [name, { order_by: own = 'off' }] of channels) {
    if (own === 'off' || own === order) continue
    problems.push(
      `channel ${topic}/${name}: has order_by=${own}, but its topic has several partitions and order_by=${order}`,
    )
  }
  return problems
}
