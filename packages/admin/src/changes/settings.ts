// Changes the settings of a topic or channel, some of which discard stored messages.

import type { PlainTimes } from '@tsq/protocol/calls'

import type { Admin } from '../api/admin.ts'
import { AdminError } from '../api/error.ts'
import { describeFilterPreview } from '../api/operations/filters.ts'
import { throwIfDiscarding } from '../api/operations/refusals.ts'
import type {
  AdminResult,
  EffectiveSettings,
  SettingsChange,
  SettingsPreview,
  SettingsResult,
  TopicSettingsOptions,
} from '../api/types.ts'
import { describeDiscard, isLimitSetting } from '../responses/previews.ts'
import { type CountEffects, effectsOfCount } from './partitions.ts'
import { applied, previewOf, unlessRefused, wordsOf } from './report.ts'
import type { Change, Preview, Target } from './types.ts'

/** Whether the change sets a limit other than the filter, which has its own count. */
function changesLimit(change: SettingsChange): boolean {
  return Object.keys(change).some((name) => name !== 'filter' && isLimitSetting(name))
}

export function changingSettings(
  admin: Admin,
  target: Target,
  change: PlainTimes<SettingsChange>,
  options: TopicSettingsOptions = {},
): Change<SettingsResult> {
  const { topic, channel } = target
  const { subject } = wordsOf(target)
  const stated = Object.entries(change)
    .map(([name, value]) => (value === null ? `the reset of ${name}` : `${name}=${value}`))
    .join(', ')
  const read = (): Promise<AdminResult<EffectiveSettings>> =>
    channel === undefined ? admin.topicSettings(topic) : admin.channelSettings(topic, channel)
  return {
    async preview() {
      const parts = [
        await previewLimits(admin, target, change),
        await previewFilter(admin, target, change),
      ].filter((part) => part !== undefined)
      if (parts.length === 0) parts.push(await previewReach(admin, topic))
      const losses = parts.filter(({ effect }) => effect === 'loss')
      const { final, pause } = channel === undefined ? await previewCount(admin, topic, change) : {}
      const effects = [...losses.map((one) => one.summary), ...(final === undefined ? [] : [final])]
      return {
        ...(final !== undefined && { final: true }),
        effect: losses.length > 0 ? 'loss' : 'change',
        summary: [`Saves ${stated} for ${subject}.`, ...effects].join(' '),
        notes: [
          ...new Set([
            ...parts.flatMap(({ notes }) => notes),
            ...(pause === undefined ? [] : [pause]),
          ]),
        ],
        gaps: [...new Set(parts.flatMap(({ gaps }) => gaps))],
      }
    },
    async apply() {
      const before = await read().catch((error: unknown) => {
        if (error instanceof AdminError) return error
        throw error
      })
      const result = await (channel === undefined
        ? admin.setTopicSettings(topic, change, options)
        : admin.setChannelSettings(topic, channel, change, { discard: options.discard }))
      throwIfDiscarding(result)
      if (!(before instanceof AdminError) && valuesOf(before) === valuesOf(result)) {
        const summary = `Nothing was changed: ${subject} has these values already.`
        return applied(result, { kind: 'unchanged', summary })
      }
      // The name may be mistyped.
      const isNew = before instanceof AdminError && before.code === 'TOPIC_NOT_FOUND'
      const creation = isNew ? ', which did not exist and has been created' : ''
      const created = isNew && result.nodes.length > 0 && ({ created: true } as const)
      return applied(
        { ...result, ...created },
        {
          kind: 'done',
          summary: `Saved ${stated} for ${subject}${creation}.`,
        },
      )
    },
  }
}

/** Empty unless the change gives the topic another count of several partitions. */
export async function previewCount(
  admin: Admin,
  topic: string,
  change: PlainTimes<SettingsChange>,
): Promise<CountEffects> {
  if (!(Number(change['partitions']) > 1)) return {}
  const current = await unlessRefused(admin.topicSettings(topic))
  const texts = Object.entries(change).map(
    ([name, value]) => [name.replaceAll('-', '_'), value?.toString()] as const,
  )
  return effectsOfCount(Object.fromEntries(texts), current?.nodes[0])
}

function valuesOf({ nodes }: AdminResult<EffectiveSettings>): string {
  return JSON.stringify(
    nodes.map(({ node, own, settings, damaged }) => [node, own, settings, damaged]),
  )
}

/** For a change that discards nothing: the nodes that it would miss. */
async function previewReach(admin: Admin, topic: string): Promise<Preview> {
  // Settings create their topic, and the change itself reports any other refusal.
  const stats = await unlessRefused(admin.stats({ topic }))
  return previewOf(stats ?? { nodes: [], failed: [], warnings: [] }, {
    kind: 'change',
    summary: '',
  })
}

async function previewLimits(
  admin: Admin,
  target: Target,
  change: PlainTimes<SettingsChange>,
): Promise<Preview | undefined> {
  if (!changesLimit(change)) return undefined
  const { topic, channel } = target
  // The filter has its own count, and partitioning moves the messages and discards none.
  const { filter: _filter, partitions: _partitions, ...settings } = change
  try {
    const result = await (channel === undefined
      ? admin.previewSettings(topic, settings)
      : admin.previewSettings(topic, {}, { channels: { [channel]: settings } }))
    const losses = result.discards.map((one) => lossOf(one, target))
    const summary = losses.join(' ') || 'Nothing is discarded.'
    return previewOf(result, { kind: losses.length > 0 || !result.ok ? 'loss' : 'change', summary })
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    // Settings create their topic, which then has nothing to lose.
    if (error.code === 'TOPIC_NOT_FOUND') return undefined
    if (error.code !== 'NOT_SUPPORTED' && error.code !== 'UNREACHABLE') throw error
    const summary = 'It may discard messages, which could not be counted.'
    return { effect: 'loss', summary, notes: [], gaps: [error.message] }
  }
}

function lossOf(discard: SettingsPreview['discards'][number], target: Target): string {
  const channel = target.channel === undefined ? discard.channel : undefined
  return `${discard.setting} ${describeDiscard({ ...discard, channel }, wordsOf(target))}.`
}

async function previewFilter(
  admin: Admin,
  { topic, channel }: Target,
  { filter }: SettingsChange,
): Promise<Preview | undefined> {
  if (channel === undefined || typeof filter !== 'string' || filter === 'off') return undefined
  const result = await admin.previewFilter(topic, channel, filter)
  const maySkip = result.skipped + result.unchecked > 0 || !result.ok
  const summary = `${describeFilterPreview(result).replace(/^the/, 'The')}.`
  return previewOf(result, { kind: maySkip ? 'loss' : 'change', summary })
}
