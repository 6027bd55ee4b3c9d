// Finds out which stored messages a plan would discard, so that the user can be asked.

import { describeFilterPreview } from '@tsq/admin/api'
import { deadTopicName, SETTINGS } from '@tsq/broker'

import { counted } from '../common/output.ts'
import { type ChangeOf, type Difference, labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { COPY_OF, TopologyError } from './topology.ts'

/** The limits that also apply to what is stored already. */
const LIMITS: Readonly<Record<string, 'history' | 'waiting messages' | 'dead letters'>> = {
  retain_for: 'history',
  retain_bytes: 'history',
  ttl: 'waiting messages',
  max_dead: 'dead letters',
  keep_dead_for: 'dead letters',
}

/** Returns them in words. @throws {TopologyError} if a protected channel would lose any to its filter. */
export async function lossesOf(cluster: RunningCluster, plan: Plan): Promise<string[]> {
  const losses: string[] = []
  for (const change of plan.changes) {
    if (change.kind === 'schedule' || !plan.running.has(change.topic)) continue
    const texts = await limitLosses(cluster, change, plan)
    if (change.kind === 'channel')
      texts.push(
        ...(await filterLosses(cluster, change, plan)),
        ...(await startLosses(cluster, change, plan)),
      )
    losses.push(...texts.map((text) => `${labelOf(change)}: ${text}`))
  }
  return losses
}

async function limitLosses(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
  { running }: Plan,
): Promise<string[]> {
  if (change.action === 'create') return []
  const channel = change.kind === 'channel' ? change.channel : undefined
  const topic = running.get(change.topic)!
  const channels = topic.channels.filter(({ name }) => channel === undefined || name === channel)
  const dead = channels.flatMap(
    ({ name }) => running.get(deadTopicName(topic.name, name) ?? '')?.channels ?? [],
  )
  const before = (await cluster.settings(topic.name, channel)).nodes[0]?.settings ?? {}
  const has = {
    history: before['retain_for'] !== '0',
    'waiting messages': [topic, ...channels].some(({ depth }) => depth > 0),
    'dead letters': dead.some(({ depth }) => depth > 0),
  }
  const losses = change.values
    .filter((one) => one.name in LIMITS && has[LIMITS[one.name]!] && isLowered(one))
    .map(({ name, value }) => `${name}=${value} discards any ${LIMITS[name]} beyond that limit`)
  const changed = settingsOf(change)
  const { max_depth: limit, when_full: whenFull } = { ...before, ...changed }
  const drops =
    ('max_depth' in changed || 'when_full' in changed) && limit !== '0' && whenFull !== 'refuse'
  // The size of a backlog is unknown here, so any may exceed a limit in bytes.
  if (drops && [topic, ...channels].some(({ depth }) => depth > (Number(limit) || 0)))
    losses.push(
      `max_depth=${limit} with when_full=${whenFull} discards any waiting messages beyond that limit`,
    )
  return losses
}

function isLowered({ name, old, value }: Difference): boolean {
  const row = SETTINGS.find((one) => one.name === name)!
  const limitOf = (text: string | null): number => {
    if (text === null || text === '0') return name === 'retain_for' ? 0 : Infinity
    const limit = row.read(text, { maxReqTimeoutMs: undefined })
    return typeof limit === 'number' ? limit : Infinity
  }
  return (old.length === 0 ? [null] : old).some((one) => limitOf(one) > limitOf(value))
}

async function filterLosses(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  plan: Plan,
): Promise<string[]> {
  const { topic, channel } = change
  const { filter, protected: protection } = settingsOf(change)
  if (!filter || !plan.running.get(topic)!.channels.some(({ name }) => name === channel)) return []
  const preview = await cluster.complete(cluster.admin.previewFilter(topic, channel, filter))
  if (preview.skipped + preview.unchecked === 0) return []
  const text = describeFilterPreview(preview)
  const { nodes } = await cluster.settings(topic, channel)
  if (protection === 'no' || nodes.every(({ settings }) => settings['protected'] !== 'yes'))
    return [text]
  throw new TopologyError(`${labelOf(change)} is protected`, [
    `${text}; let its consumers finish them, or give it protected = false`,
  ])
}

async function startLosses(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  plan: Plan,
): Promise<string[]> {
  const { topic, channel, from } = change
  if (from === undefined || from.startsWith(COPY_OF)) return []
  // This also fails if the channel would be too full.
  const { skipped } = await cluster.complete(
    cluster.admin.createChannel(topic, channel, { from, dryRun: true }),
    'CHANNEL_EXISTS',
  )
  const first = plan.changes.find((one) => one.kind === 'channel' && one.topic === topic)
  return plan.running.get(topic)!.channels.length === 0 && first === change && skipped
    ? [`from=${from} skips ${counted(skipped, 'message')} that no channel has received`]
    : []
}
