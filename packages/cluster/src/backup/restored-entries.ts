// How a restore edits the entries of topics and schedules.

import { restoredIdPrefix } from '@tsq/broker'

import {
  addRequests,
  applyChange,
  beginChange,
  markImplied,
  NEVER_SET,
} from '../partitions/catalog/changes.ts'
import {
  allPartitions,
  countSince,
  channelIn,
  impliedIn,
  type Partition,
  type Restore,
  type Scope,
  settingsOf,
  type TopicEntry,
} from '../partitions/catalog/entry.ts'
import { advance, changed, type ScheduleEntry } from '../partitions/catalog/schedule-entry.ts'
import type { SavedTopic } from './saved.ts'

export interface EntryContext {
  /** The id of the backup. */
  readonly backup: string
  /** Whether the backup's values replace the cluster's. */
  readonly replaces: boolean
  readonly nowMs: number
  readonly newIdPrefix: () => number
}

/** The restore of this backup that the entry records, unless the topic was deleted since. */
export function restoreIn(entry: TopicEntry | undefined, backup: string): Restore | undefined {
  const { restore, deleted = 0 } = entry ?? {}
  return restore?.backup === backup && restore.version > deleted ? restore : undefined
}

/**
 * Starts the restore of a topic. The entry gets none of the backup's tombstones and operations, because they would apply to messages
 * that the cluster has now. A partitioned topic of the same name is deleted in the same write if the restore replaces it. Otherwise
 * its partitions are retired.
 */
export function beginRestore(
  entry: TopicEntry,
  topic: SavedTopic,
  context: EntryContext,
  after: Restore['after'],
): void {
  const { entry: saved, logs } = topic
  const { backup, nowMs, newIdPrefix } = context
  const versions = [...logs.values()].map(({ state }) => state.catalogVersion ?? 0)
  entry.version = Math.max(entry.version, saved?.version ?? 0, ...versions)
  if (entry.layout !== undefined && context.replaces) {
    beginChange(entry, nowMs)
    applyChange(entry, { kind: 'delete' })
  }
  beginChange(entry, nowMs)
  const { version } = entry
  const idPrefixes = Object.fromEntries([...logs.keys()].map((shard) => [shard, newIdPrefix()]))
  entry.restore = { backup, version, idPrefixes, moves: topic.moves, after }
  // A script may still repeat a request that was applied before the backup.
  addRequests(entry, saved?.requests ?? [])
  if (saved?.layout === undefined) {
    if (saved !== undefined) copyScopes(entry, saved, context.replaces)
    return
  }
  const kept = allPartitions(entry.layout).map(({ shard, idPrefix }): Partition => ({
    shard,
    idPrefix,
    movedAt: version,
    isLater: true,
  }))
  entry.layout = undefined
  if (kept.length > 0) replayToNewChannels(entry, saved)
  // The restored messages were routed and deduplicated by the backup's settings.
  const { protected: protection } = entry.settings
  entry.settings = protection === undefined ? {} : { protected: protection }
  for (const channel of entry.channels) delete channel.settings['order_by']
  copyScopes(entry, saved, true)
  entry.restore = { ...entry.restore, countSince: countSince(saved) }
  // These prefixes are for the empty logs that leaders create until the restored ones replace them.
  const renew = (one: Partition): Partition => ({
    ...one,
    isDrained: undefined,
    idPrefix: newIdPrefix(),
  })
  // The entry is newer than the logs, so a partition that it calls drained or lacks may have messages.
  const removed = [...logs.keys()]
    .filter((shard) => !allPartitions(saved.layout).some((one) => one.shard === shard))
    .map((shard): Partition => ({ shard, idPrefix: newIdPrefix(), movedAt: version }))
  const { partitions, retired, formerCounts, joinsNumbers, hadSplitNumbers, rekeyedAt } =
    saved.layout
  const added = [...removed, ...kept]
  entry.layout = {
    generation: version,
    partitions: partitions.map(renew),
    retired: added.length > 0 ? [...(retired ?? []).map(renew), ...added] : retired?.map(renew),
    formerCounts,
    ...(joinsNumbers && { joinsNumbers }),
    ...(hadSplitNumbers && { hadSplitNumbers }),
    ...(rekeyedAt !== undefined && { rekeyedAt }),
    isRestoring: true,
  }
  entry.partitionCount = Math.max(entry.partitionCount, saved.partitionCount)
}

/**
 * Gives the channels that come back all that the live logs still have. The restored logs start at this version, and so skip the seeks.
 * A channel that the live topic has had may have finished those messages.
 */
function replayToNewChannels(entry: TopicEntry, saved: TopicEntry): void {
  for (const { name: channel, created } of saved.channels) {
    if (created === undefined || entry.channels.some(({ name }) => name === channel)) continue
    applyChange(entry, { kind: 'seek', channel, place: { kind: 'beginning' }, keepsUnread: false })
  }
}

/** Gives a topic with one partition the settings, channels and pauses that it had without partitions. */
export function restoreScopes(entry: TopicEntry, saved: TopicEntry, context: EntryContext): void {
  const { partitions: _, ...settings } = saved.settings
  beginChange(entry, context.nowMs)
  addRequests(entry, saved.requests)
  copyScopes(entry, { ...saved, settings }, context.replaces)
}

/** Lets a partitioned topic take publishes. */
export function finishRestore(entry: TopicEntry, nowMs: number): void {
  beginChange(entry, nowMs)
  entry.layout = { ...entry.layout!, generation: entry.version, isRestoring: undefined }
}

function copyScopes(entry: TopicEntry, saved: TopicEntry, replaces: boolean): void {
  const channels = saved.channels.filter(({ created }) => created !== undefined)
  for (const from of [saved, ...channels]) {
    const channel = 'format' in from ? undefined : from.name
    applyChange(entry, { kind: 'create', channel })
    const to: Scope = channel === undefined ? entry : channelIn(entry, channel)!
    const values = Object.entries(settingsOf(from)).filter(
      ([name]) => replaces || to.settings[name] === undefined,
    )
    applyChange(entry, { kind: 'set', channel, values: Object.fromEntries(values) })
    // Only partitioned topics have such values, and all of theirs have just been copied.
    markImplied(to, impliedIn(from))
    const isUnset = (to.paused?.version ?? NEVER_SET) === NEVER_SET
    if (from.paused !== undefined && (replaces || isUnset)) {
      applyChange(entry, { kind: 'pause', channel, paused: from.paused.value })
    }
  }
}

/** Returns false if the cluster's schedule stays. */
export function restoreSchedule(
  entry: ScheduleEntry,
  saved: ScheduleEntry,
  topic: SavedTopic,
  { replaces, nowMs }: EntryContext,
): boolean {
  const { version, afterMs, definition, isConfigured, run: liveRun } = entry
  if (definition !== undefined && (!replaces || isConfigured)) return false
  Object.assign(entry, structuredClone(saved), { run: liveRun })
  const { run } = saved
  // A run that was under way is settled here, by the marks of the backup.
  const marks = run && topic.logs.get(run.shard)?.state.marks
  const mark = marks?.find(({ publisher, id }) => publisher === saved.name && id === run!.id)
  if (mark !== undefined && mark.sequence < topic.logs.get(run!.shard)!.end) {
    advance(entry, run!, nowMs)
  }
  // Due times that the cluster has published since the backup are not repeated.
  entry.afterMs = Math.max(entry.afterMs, afterMs)
  entry.version = Math.max(entry.version, version)
  return changed(entry, nowMs)
}

/**
 * Returns a function that picks unused id prefixes. Their epochs are in a range that only restores use: partitions count down from the
 * top, scheduled messages are just below, and nodes count up from 1. They are random, since an earlier restore of the same backup may
 * have been destroyed without a trace.
 */
export function idPrefixSource(random: () => number, used: Set<number>): () => number {
  return () => {
    for (;;) {
      const prefix = restoredIdPrefix(random(), random())
      if (used.has(prefix)) continue
      used.add(prefix)
      return prefix
    }
  }
}
