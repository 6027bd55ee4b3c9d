// Makes the changes of a plan, in an order in which the states in between lose no messages.

import { asError } from '@tsq/protocol'

import { type Change, type ChangeOf, labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { definitionOf } from './schedules.ts'
import { COPY_OF, type Topology } from './topology.ts'

/** Settings that decide what a channel discards. Those of a topic reach its channels at once. */
const DISCARDING = new Set([
  'ttl',
  'when_expired',
  'max_depth',
  'when_full',
  'max_dead',
  'keep_dead_for',
  'keep_finished',
])

export async function makeChanges(
  cluster: RunningCluster,
  { topics, schedules }: Topology,
  plan: Plan,
  maxPauseMs?: number,
): Promise<void> {
  for (const { name } of topics) await changeTopic(cluster, name, plan)
  // After the topics, so that their first messages find all channels.
  await inTurn(
    plan.changes.filter((one) => one.kind === 'schedule'),
    ({ schedule }) =>
      cluster.complete(cluster.admin.setSchedule(schedule, definitionOf(schedules.get(schedule)!))),
  )
  // A backlog can make nsqd give this up. Consumers then have their channels, and can catch up.
  await inTurn(plan.changes.filter(repartitions), (change) => {
    const { partitions = null } = settingsOf(change)
    return cluster.complete(
      cluster.admin.setTopicSettings(change.topic, { partitions }, { maxPauseMs }),
    )
  })
}

/** Whether it changes the partitions of a topic that exists. */
export function repartitions(change: Change): change is ChangeOf<'topic'> {
  return change.action === 'update' && 'partitions' in settingsOf(change)
}

async function changeTopic(cluster: RunningCluster, topic: string, plan: Plan): Promise<void> {
  const { admin } = cluster
  const changes = plan.changes.filter((one) => one.kind !== 'schedule' && one.topic === topic)
  const ofTopic = changes.filter(({ kind }) => kind === 'topic')
  const channels = changes.filter((one) => one.kind === 'channel')
  const existing = new Set(plan.running.get(topic)?.channels.map(({ name }) => name))

  await inTurn(
    channels.filter(({ action }) => action === 'update'),
    (change) => setExemptions(cluster, change, ofTopic[0]),
  )
  await inTurn(ofTopic, (change) => {
    const values = change.values.filter(
      ({ name }) => change.action === 'create' || name !== 'partitions',
    )
    return cluster.complete(
      values.length === 0
        ? admin.createTopic(topic)
        : admin.setTopicSettings(topic, settingsOf({ ...change, values })),
    )
  })
  await createChannels(
    cluster,
    channels.filter(({ action }) => action === 'create'),
    existing.size === 0,
  )
  await inTurn(
    channels.filter(({ values }) => values.length > 0),
    (change) =>
      existing.has(change.channel)
        ? cluster.complete(admin.setChannelSettings(topic, change.channel, settingsOf(change)))
        : setUpChannel(cluster, change),
  )
}

/** If a topic gets `ttl=1h` and one of its channels `ttl=off`, the channel must have its value first. */
async function setExemptions(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  ofTopic: Change | undefined,
): Promise<void> {
  if (ofTopic === undefined) return
  const inherited = settingsOf(ofTopic)
  const values = change.values.filter(
    ({ name, value }) =>
      DISCARDING.has(name) && (name in inherited || value === 'refuse' || value === 'dead_letter'),
  )
  if (values.length === 0) return
  await cluster.complete(
    cluster.admin.setChannelSettings(
      change.topic,
      change.channel,
      settingsOf({ ...change, values }),
    ),
  )
}

/**
 * A topic's first channel takes the messages that have waited in the topic. The others must get them
 * too, so they copy it, and do so before it has a filter.
 */
async function createChannels(
  cluster: RunningCluster,
  changes: readonly ChangeOf<'channel'>[],
  areFirst: boolean,
): Promise<void> {
  const { admin } = cluster
  let backlog: string | undefined
  await inTurn(changes, async (change) => {
    const { topic, channel, from = backlog } = change
    if (from !== undefined)
      await cluster.complete(admin.createChannel(topic, channel, { from }), 'CHANNEL_EXISTS')
    // After a position, this completes a channel that some nodes had already.
    const { messages } = await cluster.complete(admin.createChannel(topic, channel))
    if (areFirst && change === changes[0] && messages > 0) backlog = COPY_OF + channel
  })
}

/** Gives a channel that has just been created its settings. Until now it has had its topic's. */
async function setUpChannel(cluster: RunningCluster, change: ChangeOf<'channel'>): Promise<void> {
  const { admin } = cluster
  const { topic, channel, from } = change
  const values = settingsOf(change)
  const inherited = (await cluster.settings(topic, channel)).nodes[0]?.settings ?? {}
  // The messages that its filter skips were never meant for it, and need no protection.
  const isProtected = 'filter' in values && inherited['protected'] === 'yes'
  const steps = isProtected
    ? [{ ...values, protected: 'no' }, { protected: values['protected'] ?? null }]
    : [values]
  for (const step of steps) await cluster.complete(admin.setChannelSettings(topic, channel, step))
  // The topic's ttl may have removed history that the channel's own would keep. Its max_depth cannot
  // have, because nsqd refuses a position that would fill the channel.
  const mayHaveExpired = 'ttl' in values && !['', 'off'].includes(inherited['ttl'] ?? '')
  if (mayHaveExpired && from !== undefined && !from.startsWith(COPY_OF))
    await cluster.complete(admin.seek(topic, channel, from, { keepUnread: true }))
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
