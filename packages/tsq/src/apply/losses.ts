// Asks nsqd which stored messages a plan would discard or reorder, so that the user can be asked.

import { describeFilterPreview, type SettingsPreview } from '@tsq/admin/api'
import { LIMITS } from '@tsq/admin/changes'
import { coversFilter, filterOf, formatFilter, uniteFilters } from '@tsq/broker'

import { counted } from '../common/output.ts'
import { KEEPING } from './changes.ts'
import type { Loss } from './loss.ts'
import { type ChangeOf, changesByTopic, labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { COPY_OF, TopologyError } from './topology.ts'

type Change = ChangeOf<'topic' | 'channel'>
type Discard = SettingsPreview['discards'][number]

export async function lossesOf(cluster: RunningCluster, plan: Plan): Promise<Loss[]> {
  const losses: Loss[] = []
  for (const [topic, changes] of changesByTopic(plan)) {
    if (!plan.running.has(topic)) continue
    const preview = await previewOf(cluster, topic, changes)
    losses.push(...preview.discards.flatMap((one) => lossOf(one, changes)))
    noteIdleFilters(cluster, topic, preview)
    const channels = changes.filter((one) => one.kind === 'channel')
    for (const change of channels)
      losses.push(
        ...(await filterLosses(cluster, change, plan)),
        ...(await startLosses(cluster, change, change === channels[0], plan, changes[0]!)),
      )
  }
  return losses
}

/** Previews the changes of a topic and its channels together, since one may exempt a channel from another. */
async function previewOf(
  cluster: RunningCluster,
  topic: string,
  changes: readonly Change[],
): Promise<SettingsPreview> {
  const ofTopic = changes.find(({ kind }) => kind === 'topic')
  // Partitioning moves the messages and discards none.
  const { partitions: _, ...settings } = ofTopic === undefined ? {} : settingsOf(ofTopic)
  const ask = (triesEveryFilter: boolean) => {
    const entries = changes
      .filter((one) => one.kind === 'channel')
      .map((change) => {
        const { filter: _filter, ...others } = settingsOf(change)
        const hasFilter = triesEveryFilter || change.action === 'create'
        return [change.channel, hasFilter ? settingsOf(change) : others] as const
      })
    return cluster.admin.previewSettings(topic, settings, { channels: Object.fromEntries(entries) })
  }
  const result = await ask(true)
  // Changing a filter takes less permission than trying it. `filterLosses` reports what that leaves unknown.
  const isDenied = result.failed.some((one) => one.isDenied)
  return cluster.complete(isDenied ? ask(false) : Promise.resolve(result))
}

function lossOf(
  { channel, setting, count, unchecked }: Discard,
  changes: readonly Change[],
): Loss[] {
  const more = unchecked === 0 ? '' : `, and perhaps some of the ${unchecked} that were not checked`
  if (setting === 'filter') {
    // `filterLosses` deals with a channel that exists.
    const change = channel ?? changes.find((one) => settingsOf(one)['filter'])
    if (typeof change !== 'object') return []
    const text = `the topic has ${counted(count, 'waiting message')} that no filter matches${more}`
    return [{ change, keys: ['filter'], text }]
  }
  // A later release may report further limits.
  const [noun, ...keys] = LIMITS[setting] ?? ['message', setting]
  const causesIn = ({ values }: Change) => values.filter(({ name }) => keys.includes(name))
  // The channel's own change comes first, since its values win.
  const change =
    changes.findLast(
      (one) => (one.kind === 'topic' || one.channel === channel) && causesIn(one).length > 0,
    ) ?? changes[0]!
  const causes = causesIn(change).length > 0 ? causesIn(change) : change.values
  const stated = causes.map(({ name, value }) =>
    value === null ? `resetting ${name}` : `${name}=${value}`,
  )
  const place = change.kind === 'topic' && channel !== undefined ? ` of channel ${channel}` : ''
  const text = `${stated.join(' with ')} discards ${counted(count, noun)}${place}${more}`
  return [{ change, keys: causes.map(({ name }) => name), text }]
}

/** A filter that matches nothing is often misspelled. It may also be for a new or rare type of event, so it needs no consent. */
function noteIdleFilters(
  cluster: RunningCluster,
  topic: string,
  { filters }: SettingsPreview,
): void {
  for (const { channel, checked, hasMatch } of filters) {
    if (hasMatch || checked === 0) continue
    cluster.notes.add(
      `channel ${topic}/${channel}: the filter matches none of the ${counted(checked, 'retained message')} checked; is it spelled as the publishers write it?`,
    )
  }
}

async function filterLosses(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  plan: Plan,
): Promise<Loss[]> {
  const { topic, channel } = change
  const { filter, protected: protection } = settingsOf(change)
  if (!filter || !plan.running.get(topic)!.channels.some(({ name }) => name === channel)) return []
  const request = cluster.admin.previewFilter(topic, channel, filter)
  const preview = await cluster.complete(request, 'UNAUTHORIZED')
  if (preview.ok && preview.skipped + preview.unchecked === 0) return []
  const text = preview.ok
    ? describeFilterPreview(preview)
    : 'the filter may skip unfinished messages; counting them needs the permission "subscribe_only"'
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

/** The limits that a new channel is going to inherit, but that its topic does not have yet. */
function newLimitsOf(change: Change): Record<string, string> {
  const limits = change.kind === 'topic' ? change.values : []
  return Object.fromEntries(
    limits
      .filter(({ name }) => name === 'max_depth' || name === 'ttl')
      .map(({ name, value }) => [name, value ?? KEEPING[name]!]),
  )
}

async function startLosses(
  cluster: RunningCluster,
  change: ChangeOf<'channel'>,
  isFirst: boolean,
  plan: Plan,
  firstOfTopic: Change,
): Promise<Loss[]> {
  const { topic, channel, from } = change
  if (from === undefined || from.startsWith(COPY_OF)) return []
  const settings = { ...newLimitsOf(firstOfTopic), ...settingsOf(change) }
  const { skipped, orderedSince, time, failed } = await cluster.complete(
    cluster.admin.createChannel(topic, channel, { from, settings, dryRun: true }),
    'CHANNEL_EXISTS',
    'CHANNEL_STARTED_LATER',
    'CHANNEL_FULL',
  )
  const full = failed.find(({ code }) => code === 'CHANNEL_FULL')
  if (full !== undefined) {
    const [counts = 'would exceed max_depth'] = /would have [^:]*/.exec(full.message) ?? []
    throw new TopologyError('the cluster cannot take the file', [
      `${labelOf(change)}: from=${from} means that it ${counts}; give the channel max_depth = 0 in the file until it has caught up, or a later from`,
    ])
  }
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
  if (plan.running.get(topic)!.channels.length === 0 && isFirst && skipped) {
    const text = `from=${from} skips ${counted(skipped, 'message')} that no channel has received`
    losses.push({ change, keys: ['from'], text })
  }
  return losses
}
