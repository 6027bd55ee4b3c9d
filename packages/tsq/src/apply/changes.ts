// Makes the changes of a plan, in an order in which the states in between lose no messages.

import type { EffectiveSettings, TopicSummary } from '@tsq/admin/api'
import { isKeptTopic } from '@tsq/broker'
import { KEY_SETTINGS } from '@tsq/cluster/catalog'
import { asError } from '@tsq/protocol'

import { defaultLevel } from './defaults.ts'
import { wideningFirst } from './filter-order.ts'
import { isOrdered, PartitionsUnchanged, repartition } from './partitions.ts'
import {
  type Change,
  type ChangeOf,
  changesByTopic,
  type Difference,
  labelOf,
  type Plan,
  settingsOf,
} from './plan.ts'
import type { RunningCluster } from './running.ts'
import { definitionOf } from './schedules.ts'
import { COPY_OF, type Topology } from './topology.ts'

/** The settings that decide what a channel discards, each with the value that keeps most. Those of a topic reach its channels at once. */
export const KEEPING: Readonly<Record<string, string>> = {
  ttl: 'off',
  when_expired: 'dead_letter',
  max_depth: '0',
  when_full: 'refuse',
  max_dead: '0',
  keep_dead_for: '0',
}

export async function makeChanges(
  cluster: RunningCluster,
  { schedules }: Topology,
  plan: Plan,
  maxPauseMs?: number,
): Promise<void> {
  // An order that only this plan brings was not promised to the stored messages.
  const ordered = new Set<string>()
  for (const { topic } of plan.changes.filter(repartitions))
    if (await isOrdered(cluster, topic)) ordered.add(topic)
  const byTopic = changesByTopic(plan)
  // Other keys need the one partition first.
  const precedesKeys = (change: ChangeOf<'topic'>): boolean =>
    settingsOf(change)['partitions'] === '1' &&
    plan.running.get(change.topic)!.partitions !== undefined &&
    byTopic.get(change.topic)!.some(({ values }) => values.some(({ name }) => isKey(name)))
  // A new order comes with the count, which would otherwise wait for the backlog.
  const lateIn = (change: ChangeOf<'topic' | 'channel'>): Difference[] => {
    if (!repartitions(change)) return []
    const hasPartitions = plan.running.get(change.topic)!.partitions !== undefined
    const bringsKeys = hasPartitions && !ordered.has(change.topic) && !precedesKeys(change)
    return change.values.filter(({ name }) => name === 'partitions' || (bringsKeys && isKey(name)))
  }
  const changeCounts = async (changes: readonly ChangeOf<'topic'>[]): Promise<void> => {
    const obstacles: string[] = []
    await inTurn(changes, async (change) => {
      const late = { ...change, values: lateIn(change) }
      const obstacle = await repartition(cluster, late, ordered.has(change.topic), maxPauseMs)
      if (obstacle !== undefined)
        obstacles.push(`${labelOf(change)}: partitions is unchanged: ${obstacle}`)
    })
    if (obstacles.length > 0)
      throw new PartitionsUnchanged(`${obstacles.join('; ')}; then apply the file again`)
  }
  const counts = plan.changes.filter(repartitions)
  await changeCounts(counts.filter(precedesKeys))
  for (const [topic, changes] of byTopic) {
    const early = changes.map((one) => {
      const late = lateIn(one)
      return { ...one, values: one.values.filter((value) => !late.includes(value)) }
    })
    await changeTopic(cluster, topic, early, plan.running.get(topic))
  }
  // After the topics, so that their first messages find all channels.
  await inTurn(
    plan.changes.filter((one) => one.kind === 'schedule'),
    ({ schedule }) =>
      cluster.complete(cluster.admin.setSchedule(schedule, definitionOf(schedules.get(schedule)!))),
  )
  // A backlog can make nsqd give this up. Consumers then have their channels, and can catch up.
  await changeCounts(counts.filter((one) => !precedesKeys(one)))
}

const isKey = (name: string): boolean => KEY_SETTINGS.includes(name)

/** Whether it changes the partitions of a topic that exists. */
export function repartitions(change: Change): change is ChangeOf<'topic'> {
  return change.action === 'update' && 'partitions' in settingsOf(change)
}

async function changeTopic(
  cluster: RunningCluster,
  topic: string,
  changes: readonly ChangeOf<'topic' | 'channel'>[],
  running: TopicSummary | undefined,
): Promise<void> {
  const { admin, mayDiscard: discard } = cluster
  const ofTopic = changes.filter(({ kind }) => kind === 'topic')
  const channels = changes.filter((one) => one.kind === 'channel')

  await inTurn(
    channels.filter(({ action }) => action === 'update'),
    (change) => setExemptions(cluster, change, ofTopic[0]),
  )
  const isLate =
    ofTopic[0]?.action === 'create' && channels.length > 0 && (await hasAppeared(cluster, topic))
  /** What each node has, if the topic was created together with its channels. */
  let created: readonly EffectiveSettings[] | undefined
  await inTurn(ofTopic, async (change) => {
    const level = change.action === 'create' && !isKeptTopic(topic) && defaultLevel(cluster)
    const implied = level ? { durability: level } : {}
    // Publishers and consumers may be waiting for a new topic, and must find it with its channels.
    if (change.action === 'create' && !isLate && channels.length > 0) {
      const byName = Object.fromEntries(channels.map((one) => [one.channel, settingsOf(one)]))
      const request = admin.setTopicSettings(
        topic,
        { ...implied, ...settingsOf(change) },
        { channels: byName, discard },
      )
      created = (await cluster.complete(request)).nodes
      return
    }
    if (change.values.length === 0) await cluster.complete(admin.createTopic(topic))
    const settings = { ...implied, ...settingsOf(change) }
    if (Object.keys(settings).length > 0)
      await cluster.complete(admin.setTopicSettings(topic, settings, { discard }))
  })
  const missing = channels
    .filter(({ action }) => action === 'create')
    .map((one) => (isLate ? { ...one, from: 'beginning' } : one))
  if (missing.length > 0 && created === undefined) await createChannels(cluster, missing, running)
  // Also for new channels, since some nodes may have had them already.
  const isPending = ({ channel, values }: ChangeOf<'channel'>): boolean =>
    values.some(
      ({ name, value }) => !created?.every((one) => one.channels[channel]?.[name] === value),
    )
  await inTurn(wideningFirst(channels.filter(isPending)), (change) =>
    cluster.complete(
      admin.setChannelSettings(topic, change.channel, settingsOf(change), { discard }),
    ),
  )
}

/** Whether consumers have begun to use a topic that the plan takes for new. That causes a warning. */
async function hasAppeared(cluster: RunningCluster, topic: string): Promise<boolean> {
  const channels = (await cluster.topic(topic))?.channels ?? []
  if (channels.length === 0) return false
  const names = channels.map(({ name }) => name).join(', ')
  cluster.warnings.add(
    `topic ${topic} was created meanwhile, and ${names} may have run without the file's settings or missed messages. Its other channels begin with the oldest stored message`,
  )
  return true
}

/**
 * If a topic gets `ttl=1h` and one of its channels `ttl=off`, the channel must have its value first.
 * In general, a channel's old values can combine with its topic's new ones to discard more than the
 * final settings do. So the limits that the channel changes are lifted until the topic has changed.
 */
async function setExemptions(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  ofTopic: Change | undefined,
): Promise<void> {
  if (ofTopic === undefined) return
  const inherited = settingsOf(ofTopic)
  const changesLimits = Object.keys(inherited).some((name) => name in KEEPING)
  const values = change.values.flatMap((one) => {
    const { name, value } = one
    // It combines with no other setting, and no value of it lifts its limit.
    if (name === 'keep_finished') return name in inherited && value !== null ? one : []
    const keeping = KEEPING[name]
    // A channel that is going to drop messages need not refuse publishes meanwhile.
    const willDiscard = name.startsWith('when_') && value !== null && value !== keeping
    return changesLimits && keeping !== undefined && !willDiscard ? { ...one, value: keeping } : []
  })
  if (values.length === 0) return
  await cluster.complete(
    cluster.admin.setChannelSettings(
      change.topic,
      change.channel,
      settingsOf({ ...change, values }),
      { discard: cluster.mayDiscard },
    ),
  )
}

/**
 * Creates each channel with its settings. A topic's first channel takes the messages that have waited
 * in the topic, so all that want them are created by one request, which no interruption can split.
 */
async function createChannels(
  cluster: RunningCluster,
  changes: readonly ChangeOf<'channel'>[],
  running: TopicSummary | undefined,
): Promise<void> {
  const { admin, mayDiscard: discard } = cluster
  const group: ChangeOf<'channel'>[] = []
  await inTurn(changes, async (change) => {
    if (await startsByDefault(cluster, change, running)) group.push(change)
  })
  const grouped = new Set(group)
  const together = Object.fromEntries(group.slice(1).map((one) => [one.channel, settingsOf(one)]))
  await inTurn(group.slice(0, 1), (change) =>
    cluster.complete(
      admin.createChannel(change.topic, change.channel, {
        settings: settingsOf(change),
        together,
        discard,
      }),
    ),
  )
  await inTurn(
    changes.filter((one) => !grouped.has(one)),
    async (change) => {
      const { topic, channel, from } = change
      const settings = settingsOf(change)
      await cluster.complete(
        admin.createChannel(topic, channel, { from, settings }),
        'CHANNEL_EXISTS',
      )
      // This completes a channel that some nodes had already.
      await cluster.complete(admin.createChannel(topic, channel, { settings, discard }))
    },
  )
}

/** Whether a channel has no position, or one that gives it exactly the messages that wait in its topic. */
async function startsByDefault(
  cluster: RunningCluster,
  { topic, channel, from }: ChangeOf<'channel'>,
  running: TopicSummary | undefined,
): Promise<boolean> {
  if (from === undefined) return true
  const { admin } = cluster
  if (from.startsWith(COPY_OF) || !running?.depth || running.paused) return false
  const dryRun = { dryRun: true, settings: { max_depth: 0 } }
  const start = await cluster.complete(
    admin.createChannel(topic, channel, { ...dryRun, from }),
    'CHANNEL_EXISTS',
    'CHANNEL_STARTED_LATER',
  )
  const usual = await cluster.complete(admin.createChannel(topic, channel, dryRun))
  return start.nodes.every(
    ({ node, skipped, messages }) =>
      skipped === 0 && messages <= (usual.nodes.find((one) => one.node === node)?.messages ?? 0),
  )
}

async function inTurn<C extends Change>(
  changes: readonly C[],
  make: (change: C) => Promise<unknown>,
): Promise<void> {
  for (const change of changes) {
    await make(change).catch((cause: unknown) => {
      const advice = 'The earlier changes stay; applying the file again continues from there'
      throw new Error(`${labelOf(change)}: ${asError(cause).message}. ${advice}`, { cause })
    })
  }
}
