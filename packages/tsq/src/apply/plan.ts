// Compares a topology with a cluster. Nothing here changes anything.

import type { TopicSummary } from '@tsq/admin/api'
import { parsePosition } from '@tsq/broker'
import { fixedSettings } from '@tsq/cluster/catalog'

import { isImplied, withDefaultLevel } from './defaults.ts'
import { isAutomatic, type NodeSettings, overridesOf, type RunningCluster } from './running.ts'
import { fieldsOf, type ScheduleFields } from './schedules.ts'
import type { Settings, Topology, WantedChannel, WantedTopic } from './topology.ts'

export type Target =
  | { readonly kind: 'topic'; readonly topic: string }
  | { readonly kind: 'channel'; readonly topic: string; readonly channel: string }
  | { readonly kind: 'schedule'; readonly schedule: string }

export interface Difference {
  readonly name: string
  /** The values that it has now: several if the nodes differ, and none if it is not set. */
  readonly old: readonly string[]
  /** Null for a setting that is reset, or a field that a schedule loses. */
  readonly value: string | null
}

export type Change = Target & {
  readonly action: 'create' | 'update'
  readonly values: readonly Difference[]
  /** Where a new channel starts. Absent if its topic is new too, and so has no past. */
  readonly from?: string
}

export type ChangeOf<Kind extends Target['kind']> = Extract<Change, { kind: Kind }>

/** Something that the cluster has and the file lacks. With `setting`, only that is missing. */
export type Extra = Target & {
  readonly setting?: string
  readonly value?: string
  /** Set if the setting cannot be reset, because its topic has several partitions. */
  readonly isFixed?: true
}

export interface Plan {
  /** In the order in which they are made. */
  readonly changes: Change[]
  readonly extras: Extra[]
  /** Topics with settings that some nodes have not had yet. A node that requires credentials cannot fetch those itself. */
  readonly toCopy: string[]
  /** The topics that the cluster has. */
  readonly running: ReadonlyMap<string, TopicSummary>
}

export async function makePlan(cluster: RunningCluster, topology: Topology): Promise<Plan> {
  const running = new Map((await cluster.topics()).map((one) => [one.name, one]))
  const plan: Plan = { changes: [], extras: [], toCopy: [], running }
  for (const topic of topology.topics)
    await planTopic(cluster, topic, plan, topology.resets === true)
  const inFile = new Map(topology.topics.map(({ name, channels }) => [name, namesOf(channels)]))
  for (const { name: topic, channels } of running.values()) {
    const wanted = inFile.get(topic)
    if (wanted === undefined && !isAutomatic(topic)) {
      plan.extras.push({ kind: 'topic', topic })
      continue
    }
    for (const { name: channel } of channels) {
      if (isAutomatic(topic, channel) || wanted?.has(channel)) continue
      plan.extras.push({ kind: 'channel', topic, channel })
    }
  }
  await planSchedules(cluster, topology.schedules, plan)
  return plan
}

async function planTopic(
  cluster: RunningCluster,
  wanted: WantedTopic,
  plan: Plan,
  resets: boolean,
): Promise<void> {
  const topic = wanted.name
  const running = plan.running.get(topic)
  const nodes = running === undefined ? [] : (await cluster.settings(topic)).nodes
  const hasSettings = [wanted, ...wanted.channels].some(
    ({ settings }) => Object.keys(settings).length > 0,
  )
  if (hasSettings && running && !running.partitions && nodes.length < cluster.nodes.length)
    plan.toCopy.push(topic)
  /** Reports the settings that the file lacks, or returns the differences that reset them. */
  const settle = (extras: readonly Extra[]): Difference[] => {
    const reset = resets ? extras.filter(({ isFixed }) => !isFixed) : []
    plan.extras.push(...extras.filter((one) => !reset.includes(one)))
    return reset.map(({ setting, value }) => ({ name: setting!, old: [value!], value: null }))
  }
  // A file that only adds channels to a topic leaves its settings to whoever owns it. That cannot
  // hold for a reset, since a revert may have removed the topic's last setting from the file.
  const isOwner = resets || Object.keys(wanted.settings).length > 0 || wanted.channels.length === 0
  const ofTopic =
    isOwner && running ? withDefaultLevel(cluster, wanted, running, nodes, resets) : wanted.settings
  const count =
    running?.partitions === undefined ? 0 : Number(nodes[0]?.settings['partitions'] ?? 0)
  // One partition is an undivided topic, which a file need not state.
  const values = differences(ofTopic, nodes).filter(
    ({ name, value }) => !(name === 'partitions' && value === '0' && count === 1),
  )
  if (isOwner) {
    const fixed = fixedSettings(ofTopic['partitions'] === '1' ? 1 : count)
    const extras = extraSettings({ kind: 'topic', topic }, ofTopic, nodes).filter(
      ({ setting, value }) => !isImplied(wanted, setting!, value!),
    )
    values.push(
      ...settle(
        extras.map((one) => (fixed.includes(one.setting!) ? { ...one, isFixed: true } : one)),
      ),
    )
  }
  if (running === undefined || values.length > 0)
    plan.changes.push({ kind: 'topic', topic, action: running ? 'update' : 'create', values })

  const existing = namesOf(running?.channels ?? [])
  for (const { name: channel, settings, from } of inOrderOfStart(wanted.channels)) {
    const target = { kind: 'channel', topic, channel } as const
    const found = existing.has(channel) ? await cluster.settings(topic, channel) : undefined
    const resetValues = settle(extraSettings(target, settings, found?.nodes ?? []))
    if (found === undefined || found.absent.some(({ code }) => code === 'CHANNEL_NOT_FOUND')) {
      const start = running !== undefined && from !== undefined && { from }
      plan.changes.push({
        ...target,
        action: 'create',
        values: [...differences(settings, []), ...resetValues],
        ...start,
      })
    } else {
      const changed = [...differences(settings, found.nodes), ...resetValues]
      if (changed.length > 0) plan.changes.push({ ...target, action: 'update', values: changed })
    }
  }
}

function namesOf(items: readonly { readonly name: string }[]): Set<string> {
  return new Set(items.map(({ name }) => name))
}

/**
 * A topic's first channel releases the messages before its position, so the earliest position must
 * come first. A copy of another channel comes last.
 */
function inOrderOfStart(channels: readonly WantedChannel[]): WantedChannel[] {
  const nowMs = Date.now()
  const rankOf = ({ from }: WantedChannel): number => {
    const position = from === undefined ? undefined : parsePosition(from, nowMs)
    if (position === undefined) return -1
    if (position.kind === 'time') return Math.max(1, Math.min(position.ms, nowMs))
    if (position.kind === 'beginning') return 0
    return position.kind === 'end' ? nowMs : nowMs + 1
  }
  return channels.toSorted((a, b) => rankOf(a) - rankOf(b))
}

/** A value must be set on the topic or channel itself, so that it does not follow a later change elsewhere. */
function differences(wanted: Settings, nodes: readonly NodeSettings[]): Difference[] {
  return Object.entries(wanted).flatMap(([name, value]) => {
    const differing = nodes.filter(
      ({ own, settings }) => own[name] !== value || settings[name] !== value,
    )
    if (nodes.length > 0 && differing.length === 0) return []
    const old = differing
      .filter(
        ({ own, from, settings }) => (name in own || name in from) && settings[name] !== value,
      )
      .map(({ settings }) => settings[name]!)
    return { name, old: [...new Set(old)], value }
  })
}

function extraSettings(target: Target, wanted: Settings, nodes: readonly NodeSettings[]): Extra[] {
  return [...new Map(nodes.flatMap((node) => overridesOf(node, 'operator')))]
    .filter(([setting]) => !(setting in wanted))
    .map(([setting, value]) => ({ ...target, setting, value }))
}

async function planSchedules(
  cluster: RunningCluster,
  wanted: ReadonlyMap<string, ScheduleFields>,
  plan: Plan,
): Promise<void> {
  const all = await cluster.schedules()
  const byName = Map.groupBy(all, ({ name }) => name)
  for (const [schedule, fields] of wanted) {
    const copies = byName.get(schedule) ?? []
    const running = (await Promise.all(copies.map((one) => cluster.withBody(one)))).map(fieldsOf)
    const names = new Set([fields, ...running].flatMap((one) => Object.keys(one)))
    const values = [...names].flatMap((name) => {
      const differing = running.filter((one) => one[name] !== fields[name])
      if (running.length > 0 && differing.length === 0) return []
      const old = new Set(differing.flatMap((one) => one[name]?.toString() ?? []))
      return { name, old: [...old], value: fields[name]?.toString() ?? null }
    })
    const action = running.length === 0 ? 'create' : 'update'
    if (values.length > 0) plan.changes.push({ kind: 'schedule', schedule, action, values })
  }
  const others = all.filter(({ name, configured }) => !configured && !wanted.has(name))
  for (const schedule of new Set(others.map(({ name }) => name)))
    plan.extras.push({ kind: 'schedule', schedule })
}

/** The changes of topics and channels, by topic. */
export function changesByTopic({ changes }: Plan): Map<string, ChangeOf<'topic' | 'channel'>[]> {
  const ofQueues = changes.filter((one) => one.kind !== 'schedule')
  return Map.groupBy(ofQueues, ({ topic }) => topic)
}

export function settingsOf({ values }: Change): Readonly<Record<string, string | null>> {
  return Object.fromEntries(values.map(({ name, value }) => [name, value]))
}

export function labelOf(target: Target): string {
  if (target.kind === 'schedule') return `schedule ${target.schedule}`
  return target.kind === 'topic'
    ? `topic ${target.topic}`
    : `channel ${target.topic}/${target.channel}`
}
