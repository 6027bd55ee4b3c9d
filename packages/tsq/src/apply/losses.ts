// Finds out which stored messages a plan would discard or reorder, so that the user can be asked.

import { describeFilterPreview } from '@tsq/admin/api'
import {
  coversFilter,
  deadTopicName,
  filterOf,
  formatFilter,
  SETTINGS,
  uniteFilters,
} from '@tsq/broker'
import { isObject } from '@tsq/protocol'

import { counted } from '../common/output.ts'
import { type ChangeOf, type Difference, labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { COPY_OF, type Settings, type Topology } from './topology.ts'

/** The limits that also apply to what is stored already. */
const LIMITS: Readonly<
  Record<string, 'history' | 'waiting messages' | 'dead letters' | 'records'>
> = {
  retain_for: 'history',
  retain_bytes: 'history',
  ttl: 'waiting messages',
  max_dead: 'dead letters',
  keep_dead_for: 'dead letters',
  keep_finished: 'records',
}

export interface Loss {
  readonly change: ChangeOf<'topic' | 'channel'>
  /** The keys of the file that cause it. */
  readonly keys: readonly string[]
  readonly text: string
  /** Values for those keys that lose nothing, where leaving them out would. */
  readonly instead?: Settings
  /** Set if nsqd would refuse it, because the channel is protected. */
  readonly isRefused?: boolean
}

export async function lossesOf(cluster: RunningCluster, plan: Plan): Promise<Loss[]> {
  const losses: Loss[] = []
  for (const change of plan.changes) {
    if (change.kind === 'schedule' || !plan.running.has(change.topic)) continue
    losses.push(...(await limitLosses(cluster, change, plan)))
    if (change.kind === 'channel')
      losses.push(
        ...(await filterLosses(cluster, change, plan)),
        ...(await startLosses(cluster, change, plan)),
        ...backlogLosses(change, plan),
      )
  }
  return losses
}

export function lossLine({ change, text }: Loss): string {
  return `${labelOf(change)}: ${text}`
}

/** The topology without the keys that cause a loss. */
export function withoutLoss(topology: Topology, { change, keys, instead }: Loss): Topology {
  const kept = (settings: Settings): Settings => ({
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => !keys.includes(name))),
    ...instead,
  })
  const topics = topology.topics.map((topic) => {
    if (topic.name !== change.topic) return topic
    if (change.kind === 'topic') return { ...topic, settings: kept(topic.settings) }
    const channels = topic.channels.map((one) =>
      one.name === change.channel
        ? {
            ...one,
            settings: kept(one.settings),
            from: keys.includes('from') ? undefined : one.from,
          }
        : one,
    )
    return { ...topic, channels }
  })
  return { ...topology, topics }
}

async function limitLosses(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
  { running }: Plan,
): Promise<Loss[]> {
  const channel = change.kind === 'channel' ? change.channel : undefined
  const topic = running.get(change.topic)!
  const channels = topic.channels.filter(({ name }) => channel === undefined || name === channel)
  if (channel !== undefined && channels.length === 0) return []
  const dead = channels.flatMap(
    ({ name }) => running.get(deadTopicName(topic.name, name) ?? '')?.channels ?? [],
  )
  const before = (await cluster.settings(topic.name, channel)).nodes[0]?.settings ?? {}
  const has = {
    history: before['retain_for'] !== '0',
    'waiting messages': [topic, ...channels].some(({ depth }) => depth > 0),
    'dead letters': dead.some(({ depth }) => depth > 0),
    records: await hasRecords(cluster, change, channels),
  }
  const losses = change.values
    .filter((one) => one.name in LIMITS && has[LIMITS[one.name]!] && isLowered(one))
    .map(({ name, value }) => ({
      change,
      keys: [name],
      text: `${name}=${value} discards any ${LIMITS[name]} beyond that limit`,
    }))
  const changed = settingsOf(change)
  const { max_depth: limit, when_full: whenFull } = { ...before, ...changed }
  const drops =
    ('max_depth' in changed || 'when_full' in changed) && limit !== '0' && whenFull !== 'refuse'
  // The size of a backlog is unknown here, so any may exceed a limit in bytes.
  if (drops && [topic, ...channels].some(({ depth }) => depth > (Number(limit) || 0)))
    losses.push({
      change,
      keys: ['max_depth', 'when_full'],
      text: `max_depth=${limit} with when_full=${whenFull} discards any waiting messages beyond that limit`,
    })
  return losses
}

async function hasRecords(
  cluster: RunningCluster,
  change: ChangeOf<'topic' | 'channel'>,
  channels: readonly { readonly name: string }[],
): Promise<boolean> {
  if (!('keep_finished' in settingsOf(change))) return false
  for (const { name } of channels) {
    const { finished } = await cluster.complete(cluster.admin.countMessages(change.topic, name))
    if (finished) return true
  }
  return false
}

function isLowered({ name, old, value }: Difference): boolean {
  const after = limitsOf(name, value)
  return (old.length === 0 ? [null] : old).some((one) =>
    limitsOf(name, one).some((limit, at) => limit > (after[at] ?? after[0]!)),
  )
}

/** The numbers in a value. Only `keep_finished` has two. */
function limitsOf(name: string, text: string | null): number[] {
  if (text === null || text === '0') return [name === 'retain_for' ? 0 : Infinity]
  const limit = SETTINGS.find((one) => one.name === name)!.read(text, {
    maxReqTimeoutMs: undefined,
  })
  if (isObject(limit)) return [Number(limit['forMs']), Number(limit['count'])]
  return [typeof limit === 'number' ? limit : Infinity]
}

async function filterLosses(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  plan: Plan,
): Promise<Loss[]> {
  const { topic, channel } = change
  const { filter, protected: protection } = settingsOf(change)
  if (!filter || !plan.running.get(topic)!.channels.some(({ name }) => name === channel)) return []
  const preview = await cluster.complete(cluster.admin.previewFilter(topic, channel, filter))
  if (preview.skipped + preview.unchecked === 0) return []
  const text = describeFilterPreview(preview)
  const { nodes } = await cluster.settings(topic, channel)
  const isRefused =
    protection !== 'no' && nodes.some(({ settings }) => settings['protected'] === 'yes')
  // The old filter would skip the messages that only the new one matches.
  const current = nodes.map(({ settings }) => filterOf(settings['filter']))
  const united = [...current, filterOf(filter)].reduce(uniteFilters)
  const either = current.every((one) => coversFilter(united, one)) ? united : []
  const instead = nodes.some(({ own }) => 'filter' in own) ? { filter: formatFilter(either) } : {}
  return [{ change, keys: ['filter'], text, isRefused, instead }]
}

async function startLosses(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  plan: Plan,
): Promise<Loss[]> {
  const { topic, channel, from } = change
  if (from === undefined || from.startsWith(COPY_OF)) return []
  const settings = (await cluster.createsWithSettings(topic)) ? settingsOf(change) : undefined
  // This also fails if the channel would be too full.
  const { skipped, orderedSince, time } = await cluster.complete(
    cluster.admin.createChannel(topic, channel, { from, settings, dryRun: true }),
    'CHANNEL_EXISTS',
    'CHANNEL_STARTED_LATER',
  )
  // Retention or a full disk may have left less than the position asks for.
  if (from !== 'end')
    cluster.notes.add(
      `${labelOf(change)}: ${time === null ? 'no history is stored for it' : `its history begins at ${time}`}`,
    )
  const losses: Loss[] = []
  if (orderedSince !== undefined) {
    const text = `from=${from} delivers the messages from before a change of partitions out of order, unlike from=${orderedSince}`
    losses.push({ change, keys: ['from'], text })
  }
  const first = plan.changes.find((one) => one.kind === 'channel' && one.topic === topic)
  if (plan.running.get(topic)!.channels.length === 0 && first === change && skipped) {
    const text = `from=${from} skips ${counted(skipped, 'message')} that no channel has received`
    losses.push({ change, keys: ['from'], text })
  }
  return losses
}

/** A topic keeps its messages for its first channels. If they all have filters, the rest is gone. */
function backlogLosses(change: ChangeOf<'channel'>, plan: Plan): Loss[] {
  const { channels, depth } = plan.running.get(change.topic)!
  const created = plan.changes.filter((one) => one.kind === 'channel' && one.topic === change.topic)
  if (channels.length > 0 || depth === 0 || created[0] !== change) return []
  if (created.some((one) => (settingsOf(one)['filter'] ?? 'off') === 'off')) return []
  const text = `any of the topic's ${counted(depth, 'waiting message')} that no filter matches are skipped`
  return [{ change, keys: ['filter'], text }]
}
