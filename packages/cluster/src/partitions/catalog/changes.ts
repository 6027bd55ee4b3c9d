// The changes that can be made to a catalog entry. They only edit the entry.

import assert from 'node:assert/strict'

import { MAX_PARTITIONS, partitionIdPrefix, type RawValue, SETTINGS } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { ChangeRefused } from '../errors.ts'
import {
  allPartitions,
  channelIn,
  hasApplied,
  impliedIn,
  KEY_SETTINGS,
  type Layout,
  type Operation,
  type Partition,
  type Resize,
  type Scope,
  settingsOf,
  splitsNumbers,
  type TopicEntry,
  widthOf,
} from './entry.ts'

/** A log that misses more operations than this skips the older ones. */
const MAX_OPERATIONS = 64
const MAX_REQUESTS = 128
const MAX_TOMBSTONES = 256
/** The version of a "not paused" that nobody has asked for. Real versions are times, so it precedes them all. */
export const NEVER_SET = 1

export type Settings = Readonly<Record<string, RawValue>>

/** Without `channel`, the change is to the topic. */
export type Change =
  | Operation
  | { readonly kind: 'delete'; readonly channel?: ChannelName | undefined }
  | { readonly kind: 'pause'; readonly channel?: ChannelName | undefined; readonly paused: boolean }
  | {
      readonly kind: 'set'
      readonly channel?: ChannelName | undefined
      readonly values: Settings
      /** See `ChannelEntry.isOfFirstQueue`. Applied only if the channel is new. */
      readonly isOfFirstQueue?: true | undefined
      /** Channels to create together with the topic's settings, as for `create`. */
      readonly initial?: ReadonlyMap<ChannelName, Settings> | undefined
    }
  | {
      readonly kind: 'create'
      readonly channel?: ChannelName | undefined
      /** Applied only if the channel is new. */
      readonly start?: Operation | undefined
      /** See `ChannelEntry.isOfTool`. */
      readonly isOfTool?: true | undefined
      /** By channel. Those that are new are created together, each with its settings. */
      readonly initial?: ReadonlyMap<ChannelName, Settings> | undefined
    }

/** A topic or channel as one node has it. */
export interface LocalScope {
  readonly settings: Settings
  readonly isPaused: boolean
}

export interface LocalChannel extends LocalScope {
  readonly name: ChannelName
  /** The names of the settings that partitioning has added. See `Setting.isImplied`. */
  readonly implied?: readonly string[]
}

export interface LocalTopic extends LocalScope {
  readonly channels: readonly LocalChannel[]
  /** The names of the settings whose values come from the configuration file. */
  readonly configured?: readonly string[] | undefined
}

/** Records requests that are older than those of the entry. */
export function addRequests(entry: TopicEntry, requests: readonly string[]): void {
  const missing = requests.filter((id) => !entry.requests.includes(id))
  entry.requests = [...missing, ...entry.requests].slice(-MAX_REQUESTS)
}

/** Starts a new version. Returns false if this request has been applied before. */
export function beginChange(entry: TopicEntry, nowMs: number, requestId?: string): boolean {
  if (requestId !== undefined) {
    if (hasApplied(entry, requestId)) return false
    entry.requests = [...entry.requests, requestId].slice(-MAX_REQUESTS)
  }
  entry.version = Math.max(entry.version + 1, Math.floor(nowMs))
  return true
}

/** @throws {ChangeRefused} */
export function applyChange(entry: TopicEntry, change: Change): void {
  const { version } = entry
  if (change.kind === 'delete') {
    if (change.channel === undefined) deleteTopic(entry)
    else deleteChannel(entry, change.channel)
    return
  }
  const isNew = change.channel !== undefined && channelIn(entry, change.channel) === undefined
  const scope = ensure(entry, change.channel)
  switch (change.kind) {
    case 'create':
      for (const [channel, values] of change.initial ?? []) {
        if (channel === change.channel ? isNew : channelIn(entry, channel) === undefined)
          applyChange(entry, { kind: 'set', channel, values })
      }
      if (isNew && change.isOfTool) channelIn(entry, change.channel)!.isOfTool = true
      if (isNew && change.start !== undefined) applyChange(entry, change.start)
      break
    case 'pause':
      scope.paused = { value: change.paused, version }
      break
    case 'set':
      if (widthOf(entry.layout) > 1) checkKeys(entry, change.values, change.channel)
      if (change.channel === undefined) setOnTopic(entry, change.values)
      else assign(scope, change.values, version)
      if (isNew && change.isOfFirstQueue) channelIn(entry, change.channel)!.isOfFirstQueue = true
      break
    case 'empty':
    case 'seek':
      entry.operations = [...entry.operations, { value: change, version }].slice(-MAX_OPERATIONS)
  }
}

function assign(scope: Scope, values: Settings, version: number): void {
  for (const [name, value] of Object.entries(values)) scope.settings[name] = { value, version }
}

/** @throws {ChangeRefused} */
function setOnTopic(entry: TopicEntry, given: Settings): void {
  const { layout, version } = entry
  const { partitions, ...others } = given
  const isTurnedOff = layout !== undefined && partitions !== undefined && !partitions
  if (isTurnedOff && widthOf(layout) > 1)
    throw new ChangeRefused('partitions: cannot be turned off; the lowest count is 1')
  const isRekeyed = ['order_by', 'dedupe_by'].some((name) => changes(entry, given, name))
  // A topic with one partition is not divided, which is what such a request asks for.
  assign(entry, isTurnedOff ? others : given, version)
  removeImplied(entry, given)
  if (layout?.partitions.length !== 1 || !isRekeyed) return
  if (Object.keys(layout.formerCounts ?? {}).length > 0)
    entry.layout = { ...layout, rekeyedAt: version }
  joinNumbers(entry)
}

/** For a layout in which no key can move. */
function joinNumbers(entry: TopicEntry): void {
  if (splitsNumbers(entry)) entry.layout = { ...entry.layout!, joinsNumbers: true }
}

/** On one node, a channel without a value of its own would get these values of its topic. */
function removeImplied({ channels, version }: TopicEntry, ofTopic: Settings): void {
  for (const channel of channels) {
    for (const name of impliedIn(channel)) {
      if ((ofTopic[name] ?? null) !== null) channel.settings[name] = { value: null, version }
    }
  }
}

/** @param names of settings that the scope has. */
export function markImplied({ settings }: Scope, names: readonly string[]): void {
  for (const name of names) settings[name] = { ...settings[name]!, isImplied: true }
}

function ensure(entry: TopicEntry, channel: ChannelName | undefined): Scope {
  entry.created ??= entry.version
  if (channel === undefined) return entry
  let found = entry.channels.find(({ name }) => name === channel)
  if (found === undefined) entry.channels.push((found = { name: channel, settings: {} }))
  found.created ??= entry.version
  return found
}

function deleteTopic(entry: TopicEntry): void {
  entry.deleted = entry.version
  entry.created = entry.paused = entry.layout = undefined
  entry.settings = {}
  entry.channels = []
  delete entry.outside
  entry.operations = []
}

function deleteChannel(entry: TopicEntry, name: ChannelName): void {
  const others = entry.channels.filter((channel) => channel.name !== name)
  const tombstones = others.filter(({ created }) => created === undefined)
  entry.channels = [
    ...others.filter(({ created }) => created !== undefined),
    ...tombstones.slice(1 - MAX_TOMBSTONES),
    { name, settings: {}, deleted: entry.version },
  ]
  entry.operations = entry.operations.filter(({ value }) => value.channel !== name)
}

function effective(settings: Settings, name: string): RawValue {
  const row = SETTINGS.find((one) => one.name === name)!
  return settings[name] ?? row.write(row.default)
}

/** Whether `values` have another value for a setting than the topic has. */
function changes(entry: TopicEntry, values: Settings, name: string): boolean {
  return name in values && effective(values, name) !== effective(settingsOf(entry), name)
}

/**
 * Refuses to change the {@link KEY_SETTINGS}, and to give a channel another order than its topic.
 *
 * @param when ends the error's sentence.
 * @throws {ChangeRefused}
 */
export function checkKeys(
  entry: TopicEntry,
  values: Settings,
  channel?: string,
  when = 'while the topic has several partitions; set partitions=1 first',
): void {
  const current = settingsOf(entry)
  for (const name of KEY_SETTINGS.filter((one) => changes(entry, values, one))) {
    if (channel !== undefined) {
      if ((values[name] ?? 'off') === 'off') continue
      throw new ChangeRefused(`order_by: ${channelOrderRule(effective(current, name))} ${when}`)
    }
    // The default only routes by id, so giving it up moves nothing.
    const isDefault = current[name] === undefined && current['track_ids'] !== 'yes'
    if (name === 'dedupe_by' && values[name] === 'off' && isDefault) continue
    throw new ChangeRefused(`${name}: is fixed at ${effective(current, name)} ${when}`)
  }
}

function channelOrderRule(topicOrder: RawValue): string {
  const choice = topicOrder === 'off' ? '' : ' or off'
  return `a channel must use the topic's order_by=${topicOrder}${choice}`
}

/** The settings that a channel can have. With several partitions, a key of its own would span them. */
export function allowedIn(layout: Layout | undefined, settings: Settings): Settings {
  const { order_by: own, ...others } = settings
  return widthOf(layout) <= 1 || own === 'off' ? settings : others
}

/** Adds a channel that a node had before the topic was partitioned. */
export function addLocalChannel(entry: TopicEntry, channel: LocalChannel): void {
  const allowed = allowedIn(entry.layout, channel.settings)
  const values = differingFrom(channelIn(entry, channel.name), allowed)
  applyChange(entry, { kind: 'set', channel: channel.name, values })
  markImplied(channelIn(entry, channel.name)!, channel.implied ?? [])
  takePause(entry, channel.isPaused, channel.name)
}

/**
 * The values that a topic or channel does not have yet. The others keep their versions, so that a node
 * which was down can tell whether anybody has changed them since.
 */
function differingFrom(scope: Scope | undefined, values: Settings): Settings {
  return Object.fromEntries(
    Object.entries(values).filter(([name, value]) => scope?.settings[name]?.value !== value),
  )
}

/**
 * Records whether the nodes have paused a topic or channel. Like a setting, a pause that does not
 * change keeps its version.
 */
function takePause(entry: TopicEntry, isPaused: boolean, channel?: ChannelName): void {
  const paused = (ensure(entry, channel).paused ??= { value: false, version: NEVER_SET })
  if (paused.value !== isPaused) applyChange(entry, { kind: 'pause', channel, paused: isPaused })
}

/** What decides the shards and id prefixes of new partitions. */
export interface Placement {
  /** An id that no node has used. */
  readonly spareNodeId: number
  /** The shard of each partition in the cluster. */
  readonly usedShards: readonly number[]
  /** The shard of a new topic's partition, if that is its only one. */
  readonly homeShard?: number | undefined
  /** A shard that gets a partition however many it has. */
  readonly requiredShard?: number | undefined
  /** Set while NATS creates no streams: the shards that have one. They go before all others. */
  readonly createdShards?: readonly number[] | undefined
}

export interface Partitioning extends Placement {
  /** The new settings, with `partitions`. */
  readonly values: Settings
  /** The topic as its nodes have it. From now on the catalog alone decides. */
  readonly local: LocalTopic
  /** See `TopicEntry.outside`. */
  readonly outside?: readonly string[]
}

export function setOutside(entry: TopicEntry, streams: readonly string[]): void {
  if (streams.length === 0) delete entry.outside
  else entry.outside = streams
}

/** @param existing partitions that have their logs already. @throws {ChangeRefused} */
export function partition(
  entry: TopicEntry,
  plan: Partitioning,
  existing: readonly Partition[] = [],
): void {
  const count = Number(plan.values['partitions'])
  const local = count === 1 ? withoutConfigured(plan.local) : plan.local
  if (count > 1)
    checkChannelOrders({ ...settingsOf(entry), ...local.settings, ...plan.values }, local.channels)
  takeTopic(entry, local, plan.values)
  if (count > 1) removeChannelOrders(entry)
  setOutside(entry, plan.outside ?? [])
  const all = atLeast(entry, count, plan, existing)
  const retired = all.length > count && { retired: all.slice(count) }
  entry.layout = { generation: entry.version, partitions: all.slice(0, count), ...retired }
  joinNumbers(entry)
}

/** One partition follows the configuration file, so the catalog must not hide that file's values. */
function withoutConfigured(topic: LocalTopic): LocalTopic {
  const own = Object.entries(topic.settings).filter(([name]) => !topic.configured?.includes(name))
  return { ...topic, settings: Object.fromEntries(own) }
}

/** @param given the values of the request, which precede those of `local`. */
function takeTopic(entry: TopicEntry, local: LocalTopic, given: Settings): void {
  applyChange(entry, { kind: 'set', values: { ...differingFrom(entry, local.settings), ...given } })
  takePause(entry, local.isPaused)
  for (const channel of local.channels) addLocalChannel(entry, channel)
  removeImplied(entry, given)
}

function removeChannelOrders({ channels }: TopicEntry): void {
  for (const { settings } of channels) {
    if (settings['order_by']?.value !== 'off') delete settings['order_by']
  }
}

/** Checks that a topic with these settings and channels can have several partitions. @throws {ChangeRefused} */
export function checkChannelOrders(values: Settings, channels: readonly LocalChannel[]): void {
  const orderBy = effective(values, 'order_by')
  for (const { name, settings } of channels) {
    const own = settings['order_by'] ?? orderBy
    if (own === orderBy || own === 'off') continue
    throw new ChangeRefused(
      `partitions: channel ${name} has order_by=${own}, but with several partitions ${channelOrderRule(orderBy)}`,
    )
  }
}

/** Gives a topic with one partition the keys that several will follow. Call before {@link finishResize}. */
export function fixKeys(entry: TopicEntry, topic: LocalTopic, keys: Settings): void {
  entry.layout = { ...entry.layout!, resize: undefined }
  takeTopic(entry, topic, keys)
  removeChannelOrders(entry)
}

/** The topic's partitions, and new ones in the least used shards if it has fewer than `count`. */
function atLeast(
  entry: TopicEntry,
  count: number,
  placement: Placement,
  existing: readonly Partition[] = allPartitions(entry.layout),
): Partition[] {
  const added = furtherShards(placement, count, existing).map((shard) => ({
    shard,
    idPrefix: partitionIdPrefix(placement.spareNodeId, entry.partitionCount++),
  }))
  const all = [...existing, ...added]
  const shards = new Set(all.map(({ shard }) => shard))
  assert(shards.size === all.length, `two partitions of ${entry.name} would share a shard`)
  return all
}

/** The shards that a topic needs besides its existing ones, in order to have `count` partitions. */
export function furtherShards(
  { usedShards, homeShard, requiredShard, createdShards = [] }: Omit<Placement, 'spareNodeId'>,
  count: number,
  existing: readonly Pick<Partition, 'shard'>[],
): number[] {
  const isCreated = (shard: number): number => Number(createdShards.includes(shard))
  const preferred = requiredShard ?? (count === 1 ? homeShard : undefined)
  const loads = Map.groupBy(usedShards, (shard) => shard)
  const load = (shard: number): number =>
    shard === preferred ? -1 : (loads.get(shard)?.length ?? 0)
  return Array.from({ length: MAX_PARTITIONS }, (_, shard) => shard)
    .filter((shard) => !existing.some((one) => one.shard === shard))
    .toSorted((a, b) => isCreated(b) - isCreated(a) || load(a) - load(b))
    .slice(0, Math.max(0, count - existing.length))
}

/** Pauses publishes for a change of the partition count, or resumes them with the old count. */
export function setResize(entry: TopicEntry, layout: Layout, resize: Resize | undefined): void {
  entry.layout = { ...layout, generation: entry.version, resize }
}

/** Resumes publishes with the new count. No key may be pending. @param paused the layout that began the pause. */
export function finishResize(entry: TopicEntry, paused: Layout, placement: Placement): void {
  const { version } = entry
  const layout = entry.layout!
  assert(paused.resize !== undefined, `publishes to ${entry.name} are not paused`)
  const { count } = paused.resize
  const all = atLeast(entry, count, placement)
  const migrates = splitsNumbers(entry)
  if (count !== layout.partitions.length) entry.settings['partitions'] = { value: count, version }
  entry.layout = {
    generation: version,
    partitions: all
      .slice(0, count)
      .map((one) => ({ ...one, isDrained: undefined, isLater: undefined })),
    retired: all.slice(count),
    formerCounts: { ...layout.formerCounts, [layout.partitions.length]: version },
    ...((layout.joinsNumbers ?? migrates) && { joinsNumbers: true }),
    ...((layout.hadSplitNumbers ?? migrates) && { hadSplitNumbers: true }),
    ...(layout.rekeyedAt !== undefined && { rekeyedAt: layout.rekeyedAt }),
  }
}
