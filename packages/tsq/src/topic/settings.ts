// `tsq topic show|set|unset` and `tsq channel show|set|unset`

import { isUndivided } from '@tsq/admin'
import {
  type Admin,
  AdminError,
  type AdminResult,
  type EffectiveSettings,
  type KeyBacklog,
  type PartitionSummary,
  type SettingsResult,
  type TopicSummary,
} from '@tsq/admin/api'
import { type Change, changingSettings, previewCount } from '@tsq/admin/changes'
import { defineOptions, duration } from '@tsq/daemon'
import {
  alignColumns,
  type Argument,
  argument,
  type Column,
  defineVerb,
  plain,
  repeated,
  tableLines,
  UsageError,
  type Verb,
} from '@tsq/daemon/command'
import { CHANNEL_SETTINGS, problemsOfSettings, SETTINGS } from '@tsq/nsqd'
import { formatDuration } from '@tsq/protocol'

import { confirm, isInteractive, safetyOptions } from '../common/safety.ts'
import { changeOnCluster, confirmPreview } from '../common/change.ts'
import { channelArgs } from '../common/channel-argument.ts'
import { clusterOptions, hint, onCluster, topicArgs } from '../common/nodes.ts'
import { escaped } from '../common/output.ts'
import { confirmFilter } from './filter-change.ts'
import { levelLines } from './level.ts'
import { confirmReordering } from './reordering.ts'

type Subject = 'topic' | 'channel'
type Setting = readonly [name: string, value: string | null]

interface ShownSettings extends EffectiveSettings {
  /** By channel, the values that are in effect although `channels` has others. */
  readonly inEffect?: EffectiveSettings['channels']
}

const changeOptions = defineOptions({ yes: safetyOptions.yes, ...clusterOptions })
const setTopicOptions = defineOptions({
  ...changeOptions,
  maxPauseMs: duration({
    flag: 'max-pause',
    default: 0,
    max: 3_600_000,
    doc: 'how long a change of the partition count may pause publishes before it is given up; 0 for 5s',
  }),
})
const NOT_COVERED = 'not covered: any node that has the topic and is down now'

const partitionColumns: readonly Column<PartitionSummary>[] = [
  { name: 'PARTITION', of: ({ partition }) => String(partition) },
  { name: 'LEADER', of: ({ leader }) => leader ?? 'none', isText: true },
  {
    name: 'BACKLOG',
    of: ({ depth, lastKnown }) => (lastKnown ? `${lastKnown.depth} (stale)` : String(depth ?? '?')),
  },
  {
    name: 'LAG',
    of: ({ oldestMs }) =>
      oldestMs === null ? '?' : formatDuration(Math.round(oldestMs / 1_000) * 1_000),
  },
]

const keyColumns: readonly Column<KeyBacklog>[] = [
  { name: 'KEY', of: ({ key }) => key ?? '(no key)', isText: true },
  { name: 'WAITING', of: ({ waiting }) => String(waiting) },
  { name: 'IN-FLIGHT', of: ({ inFlight }) => String(inFlight) },
]

export const showTopic = defineVerb({
  options: clusterOptions,
  args: topicArgs,
  examples: ['orders'],
  notes: [
    "It also shows the leader of a replicated topic. With several partitions, it lists each one's leader, backlog and lag.",
  ],
  run: (call) =>
    onCluster(
      call,
      async (admin) => {
        const result = await withState(admin, call.args.topic)
        return withValuesInEffect(admin, call.args.topic, result)
      },
      (result) => [
        ...describe(result),
        ...levelLines(result),
        ...partitionLines(result.partitions),
      ],
    ),
})

export const showChannel = defineVerb({
  options: clusterOptions,
  args: channelArgs,
  examples: ['orders billing'],
  notes: ['With fair_by or order_by it also lists the ten keys with the largest backlog.'],
  run: (call) =>
    onCluster(
      call,
      (admin) => withKeys(admin, call.args.topic, call.args.channel),
      (result) => [...describe(result), ...keyLines(result.keys)],
    ),
})

export const setTopic = changing('topic', 'set', 'orders retain_for=7d max_depth=20GB')
export const unsetTopic = changing('topic', 'unset', 'orders max_depth')
export const setChannel = changing('channel', 'set', 'orders billing max_attempts=4')
export const unsetChannel = changing('channel', 'unset', 'orders billing max_attempts')

function changing(subject: Subject, verb: 'set' | 'unset', example: string): Verb {
  const rows = subject === 'topic' ? SETTINGS : CHANNEL_SETTINGS
  const words = rows.map(({ name }) => (verb === 'set' ? `${name}=` : name))
  const setting: Argument<Setting> =
    verb === 'set'
      ? argument('name=value', parseAssignment)
      : argument(words.join(', '), (name) => [name, null] as const)
  const notes = [
    'The change applies to every running nsqd; `tsq topic set` creates a topic that none has, and says so. A change that would discard stored messages, dead letters or records asks first, and without a terminal needs `--yes`. With replication it goes into the catalog, and also reaches nodes that are down or join later. Otherwise a node that lacks the topic keeps the settings for its first message, and one that joins later asks the others. The [settings](../settings.md) are:',
    ...rows.map(({ name, doc, allowed }) => `- \`${name}\`: ${doc}; ${allowed}`),
  ]
  return defineVerb({
    options: (subject === 'topic' && verb === 'set'
      ? setTopicOptions
      : changeOptions) as typeof setTopicOptions,
    args: {
      ...(subject === 'topic' ? topicArgs : channelArgs),
      setting: repeated({ ...setting, words }),
    },
    examples: [example],
    adviceOnFlag: () => `write a setting without dashes, as in: tsq ${subject} ${verb} ${example}`,
    notes: verb === 'set' ? notes : [],
    async run(call) {
      const { topic, channel }: { topic: string; channel?: string } = call.args
      const change = Object.fromEntries(call.args.setting)
      const problems = problemsOfSettings(change, subject)
      if (problems.length > 0 && verb === 'set' && Object.values(change).includes(''))
        problems.push('write each setting as one word, name=value, and quote it if it has spaces')
      for (const [name, value] of call.args.setting)
        if (value !== change[name])
          problems.push(`${name} is given as both ${value} and ${change[name]}`)
      if (problems.length > 0) throw new UsageError(problems.join('\n'))
      const { maxPauseMs } = call.options
      const isPartitioning = Number(change['partitions']) > 0
      if (!isPartitioning && maxPauseMs > 0) call.ignore(['maxPauseMs'], 'without partitions=')
      const confirmed = async (admin: Admin): Promise<Change<SettingsResult>> => {
        const advice = `create it first: tsq channel create ${topic} ${channel}`
        const { filter, ...others } = change
        let discard = call.options.yes
        const { final, pause } = await previewCount(admin, topic, change)
        const effects = [final, pause].filter((text) => text !== undefined).map(escaped)
        if (effects.length > 0 && isInteractive() && !call.options.yes)
          await confirm(`${effects.join(' ')} Change the partitions of ${topic}?`)
        else for (const text of effects) call.warn(`note: ${text}`)
        if (channel !== undefined && (filter ?? 'off') !== 'off') {
          const maySkip = await confirmFilter(call, admin, topic, channel, filter!).catch(
            hint('CHANNEL_NOT_FOUND', advice),
          )
          discard ||= maySkip
        }
        // A script needs no preview, because nsqd refuses what would discard.
        if (isInteractive() && !call.options.yes) {
          const preview = await changingSettings(admin, { topic, channel }, others).preview()
          if (preview.effect === 'loss') {
            await confirmPreview(call, preview)
            discard = true
          }
        }
        if (isPartitioning && !call.options.yes) await confirmReordering(admin, topic, change)
        const options = { discard, ...(isPartitioning && maxPauseMs > 0 && { maxPauseMs }) }
        // Nothing can be unset of a topic that does not exist, so its name is a mistake.
        if (verb === 'unset' && channel === undefined) await admin.topicSettings(topic)
        const saving = changingSettings(admin, { topic, channel }, change, options)
        const apply = async () => {
          const done = await saving.apply().catch(hint('CHANNEL_NOT_FOUND', advice))
          if (done.result.failed.some(({ code }) => code === 'CHANNEL_NOT_FOUND'))
            call.warn(`the channel is missing on some nodes; ${advice}`)
          if (done.result.created)
            call.warn(`note: topic ${topic} did not exist, and has been created`)
          for (const note of listingNotes(topic, done.result)) call.warn(note)
          return done
        }
        return { ...saving, apply }
      }
      return changeOnCluster(call, { change: confirmed, lines: coverageLines })
    },
  })
}

function coverageLines({ nodes, unlisted }: SettingsResult): string[] {
  const all = new Set([...nodes.map(({ node }) => node), ...(unlisted ?? [])])
  const lines = [...all]
    .toSorted()
    .map((node) =>
      unlisted?.includes(node) ? `${node}: OK, unlisted until its first message` : `${node}: OK`,
    )
  return unlisted === undefined || all.size === 1 ? lines : [...lines, NOT_COVERED]
}

/** Any node delivers all messages of a replicated topic, so only other topics need the note. */
function listingNotes(topic: string, { nodes, newlyListed = [] }: SettingsResult): string[] {
  const count = newlyListed.length
  if (count < 2 || nodes.some(({ settings }) => Number(settings['partitions']) > 0)) return []
  return [
    `note: ${topic} is now listed on ${count} nodes. Give its consumers a max_in_flight of at least ${count}: with their default of 1, go-nsq and pynsq wait on idle nodes.`,
  ]
}

async function withState(
  admin: Admin,
  topic: string,
): Promise<
  AdminResult<EffectiveSettings> & Pick<TopicSummary, 'partitions' | 'durability' | 'durabilityGap'>
> {
  const result = await admin.topicSettings(topic)
  const { topics, warnings } = await admin.stats({ topic })
  const { durability, durabilityGap, partitions = [] } = topics[0] ?? {}
  const isPartitioned = result.nodes.some(({ settings }) => Number(settings['partitions']) > 0)
  return {
    ...result,
    warnings: [...new Set([...result.warnings, ...warnings])],
    ...(durability && { durability }),
    ...(durabilityGap !== undefined && { durabilityGap }),
    ...(isPartitioned && { partitions }),
  }
}

/**
 * Adds the values that channels have in place of their own. A value that an application has declared
 * yields to an operator's on the topic, so only a setting that the topic also has can be hidden.
 */
async function withValuesInEffect<R extends AdminResult<EffectiveSettings>>(
  admin: Admin,
  topic: string,
  result: R,
): Promise<R> {
  const names = result.nodes.flatMap(({ channels, own, from }) =>
    Object.keys(channels).filter((channel) =>
      Object.keys(channels[channel]!).some((name) => name in own || name in from),
    ),
  )
  const views = new Map<string, AdminResult<EffectiveSettings>['nodes']>()
  const warnings = new Set(result.warnings)
  for (const channel of new Set(names)) {
    const view = await admin.channelSettings(topic, channel).catch((error: unknown) => {
      // A node can keep the settings of a channel that it does not have yet.
      if (error instanceof AdminError && error.code === 'CHANNEL_NOT_FOUND') return undefined
      throw error
    })
    for (const { node, message } of view?.failed ?? [])
      warnings.add(`${node}: the values of channel ${channel} may not be in effect: ${message}`)
    views.set(channel, view?.nodes ?? [])
  }
  const nodes = result.nodes.map((one): ShownSettings => {
    const hiding = [...views].flatMap(([channel, all]) => {
      const { own = {}, settings = {} } = all.find(({ node }) => node === one.node) ?? {}
      const hidden = Object.keys(own).filter((name) => settings[name] !== own[name])
      const values = Object.fromEntries(hidden.map((name) => [name, settings[name]!]))
      return hidden.length === 0 ? [] : [[channel, values] as const]
    })
    return hiding.length === 0 ? one : { ...one, inEffect: Object.fromEntries(hiding) }
  })
  return { ...result, nodes, warnings: [...warnings] }
}

async function withKeys(
  admin: Admin,
  topic: string,
  channel: string,
): Promise<AdminResult<EffectiveSettings> & { keys?: readonly KeyBacklog[] }> {
  const result = await admin.channelSettings(topic, channel)
  const hasKeys = result.nodes.some(
    ({ settings: { fair_by: fairBy, order_by: orderBy } }) => fairBy !== 'off' || orderBy !== 'off',
  )
  if (!hasKeys) return result
  const { keys, failed, absent } = await admin.channelKeys(topic, channel)
  const missing = [...failed, ...absent.filter(({ code }) => code === 'NOT_SUPPORTED')]
  const warnings = missing.map(({ message }) => `the list of keys is incomplete: ${message}`)
  return { ...result, warnings: [...result.warnings, ...warnings], keys }
}

function keyLines(keys: readonly KeyBacklog[] = []): string[] {
  return keys.length === 0 ? [] : ['', ...tableLines(keyColumns, keys, plain)]
}

function partitionLines(partitions: readonly PartitionSummary[] = []): string[] {
  if (isUndivided(partitions))
    return [`leader: ${partitions.find(({ retired }) => !retired)!.leader ?? 'none'}`]
  return partitions.length === 0 ? [] : ['', ...tableLines(partitionColumns, partitions, plain)]
}

function parseAssignment(word: string): Setting {
  const [name = '', ...value] = word.split('=')
  if (name === '')
    throw new UsageError('write each setting as name=value, without spaces around "="')
  return [name, value.join('=')]
}

/** Nodes with equal settings are printed together. */
function describe({ nodes, absent }: AdminResult<EffectiveSettings>): string[] {
  const groups = new Map<string, string[]>()
  for (const one of [...nodes, ...absent]) {
    const text = 'settings' in one ? linesOf(one).join('\n  ') : one.message
    groups.getOrInsert(text, []).push(one.node)
  }
  const parts = [...groups].map(([text, names]) => `${names.join(', ')}\n  ${text}`)
  return [...parts, ...(groups.size > 1 ? ['the nodes differ'] : [])].join('\n\n').split('\n')
}

function linesOf({ settings, own, from, channels, damaged, inEffect }: ShownSettings): string[] {
  const rows = Object.entries(settings).map(([name, value]) => {
    // Every replicated topic has one partition, without anybody setting it.
    const isOwn = Object.hasOwn(own, name) && !(name === 'partitions' && value === '1')
    const hides = isOwn && own[name] !== value ? `, in place of ${own[name]}` : ''
    const source = isOwn && hides === '' ? 'set here' : from[name]
    return [name, escaped(`${value || '-'}${source === undefined ? '' : `  (${source}${hides})`}`)]
  })
  const lines = alignColumns(rows)
  for (const [name, overrides] of Object.entries(channels)) {
    const pairs = Object.entries(overrides).map(([setting, value]) => {
      const actual = inEffect?.[name]?.[setting]
      return `${setting}=${actual === undefined ? value : `${actual} (in place of its own ${value})`}`
    })
    lines.push(escaped(`channel ${name}: ${pairs.join(' ')}`))
  }
  return damaged ? [...lines, 'the stored settings are damaged and not in effect'] : lines
}
