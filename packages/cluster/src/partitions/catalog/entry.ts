// A topic's entry in the catalog. `entry-format.ts` has its stored form.
//
// Every change raises the entry's version and marks what it changed with it. A log records the version that it has applied, so it
// applies each change once. Versions are Unix milliseconds unless that would not raise them.

import type { Position, RawValue } from '@tsq/broker'
import { fieldsOf, type ChannelName, type TopicName } from '@tsq/protocol'

import type { StreamPosition } from '../../replication/metrics.ts'
import type { InheritedState } from '../../replication/record/owner-record.ts'

export const CATALOG_FORMAT = 1
/** This shard has a log of each unpartitioned topic that has schedules. */
export const SCHEDULES_SHARD = 0

/** With several partitions, these decide where a message goes and whether it is a duplicate. */
export const KEY_SETTINGS: readonly string[] = ['order_by', 'dedupe_by', 'dedupe_count']

/** The settings that an ordinary change cannot alter while a topic has this many partitions. */
export function fixedSettings(count: number): readonly string[] {
  if (count === 0) return []
  return count === 1 ? ['partitions'] : ['partitions', ...KEY_SETTINGS]
}

export interface Versioned<T> {
  readonly value: T
  readonly version: number
}

export interface Setting extends Versioned<RawValue> {
  /**
   * Set on a channel's value that nobody chose: several partitions need it, so that the channel behaves as
   * before. It yields to a declaration, and to the next value that is set for the topic.
   */
  readonly isImplied?: true | undefined
}

/** What a topic and a channel have in common. */
export interface Scope {
  /** Absent while it does not exist. */
  created?: number | undefined
  /** The tombstone of its last deletion. */
  deleted?: number | undefined
  paused?: Versioned<boolean> | undefined
  /** By name. `null` removes a node's override. */
  settings: Record<string, Setting>
}

export interface ChannelEntry extends Scope {
  readonly name: ChannelName
  /** Set if one of tsq's tools has created it. Each partition then leaves its first backlog for the application. */
  isOfTool?: true | undefined
  /** Set if it was created for the topic's first queue. Each log then gives it the jobs that were published before. */
  isOfFirstQueue?: true | undefined
}

export interface Partition {
  readonly shard: number
  /** The prefix of the partition's message ids, unless its shard already has a log of the topic. */
  readonly idPrefix: number
  /** The version that made a node's log this partition. It may have any id, whatever the hash says. */
  readonly movedAt?: number | undefined
  /** Set on a retired partition that has no message, id or schedule. It may still have dead letters and records. */
  readonly isDrained?: true | undefined
  /** Set on a partition that a restore has retired. Its messages are newer than the restored ones. */
  readonly isLater?: true | undefined
}

export interface Layout {
  /** The version that made this layout. Leaders refuse publishes that were routed by another. */
  readonly generation: number
  readonly partitions: readonly Partition[]
  /** Those that a lower count has left without publishes. They keep their logs until those are empty, and their numbers follow the others'. */
  readonly retired?: readonly Partition[] | undefined
  /** For each earlier count of partitions, the version that replaced it. A count is removed once its ids have expired. */
  readonly formerCounts?: Readonly<Record<string, number>> | undefined
  /**
   * Set if a key or id `"7"` selects the partition of the number `7`. A layout that lacks it gets it
   * only while no key is pending, because a key that moved could overtake its waiting messages.
   */
  readonly joinsNumbers?: true | undefined
  /** Set if one of the {@link formerCounts} may have been used without {@link joinsNumbers}. */
  readonly hadSplitNumbers?: true | undefined
  /** The version that last changed `order_by` or `dedupe_by`. Under the {@link formerCounts} before it, an id may be in any partition. */
  readonly rekeyedAt?: number | undefined
  /** Set while publishes are paused for a change of the count. */
  readonly resize?: Resize | undefined
  /** Set while `tsq restore` has not written every partition. Publishes are refused, or they would overtake the restored messages. */
  readonly isRestoring?: boolean | undefined
  /** By HTTP address, the version at which NSQ's nsqadmin last asked a node to delete the topic. */
  readonly deleteRequests?: Readonly<Record<string, number>> | undefined
}

export interface Resize {
  readonly count: number
  /** The longest pause. A stored entry has either this or `untilMs`. */
  readonly pauseMs?: number | undefined
  /** The wall time at which the pause ends. It is only read. */
  readonly untilMs?: number | undefined
}

/** By number, the retired ones too. Empty unless the topic is partitioned. */
export function allPartitions(layout: Layout | undefined): Partition[] {
  return [...(layout?.partitions ?? []), ...(layout?.retired ?? [])]
}

/** How many partitions take publishes, or are about to, whichever is more. */
export function widthOf(layout: Layout | undefined): number {
  return Math.max(layout?.partitions.length ?? 0, layout?.resize?.count ?? 0)
}

/** Those that may have a message with an id, or a schedule. */
export function undrainedPartitions(layout: Layout | undefined): Partition[] {
  const retired = layout?.retired?.filter(({ isDrained }) => !isDrained) ?? []
  return [...(layout?.partitions ?? []), ...retired]
}

/** Something that a partitioned topic's logs do once. */
export type Operation =
  | { readonly kind: 'empty'; readonly channel?: ChannelName | undefined }
  | {
      readonly kind: 'seek'
      readonly channel: ChannelName
      readonly place: Position
      /** For a message id: when it was published, which is the position in the other partitions. */
      readonly publishedMs?: number | undefined
      readonly keepsUnread: boolean
    }

/** A restore of a topic from a cluster backup. It lets a repeated `tsq restore` recognize the logs that it has written. */
export interface Restore {
  /** The id of the backup. */
  readonly backup: string
  /** The version that began it. */
  readonly version: number
  /** By shard, the id prefix of the restored log. */
  readonly idPrefixes: Readonly<Record<string, number>>
  /** By its shard in the backup, the shard of a log that has made way for the logs of a recreated topic. */
  readonly moves?: Readonly<Record<string, number>> | undefined
  /** The {@link countSince} of the backup, since a restore gives the count a new version. */
  readonly countSince?: number | undefined
  /** By shard, the last record of its stream before the restore. The restored logs depend on no record up to there. */
  readonly after?: Readonly<Record<string, StreamPosition>> | undefined
}

/** The ids of the latest conversions, by their outcome. They outlast a deletion of the topic. */
export interface Conversions {
  readonly committed: readonly string[]
  readonly cancelled: readonly string[]
}

export interface TopicEntry extends Scope {
  readonly format: number
  readonly name: TopicName
  version: number
  /** Every partition's stream has this version. */
  confirmed: number
  channels: ChannelEntry[]
  /** Absent unless the topic is partitioned. */
  layout?: Layout | undefined
  /** How many partitions all generations have had. Makes their id prefixes differ. */
  partitionCount: number
  /** The latest ones, oldest first. */
  operations: Versioned<Operation>[]
  /** The ids of the latest requests, so that one sent to several nodes changes the entry once. */
  requests: string[]
  /** The latest one. It is obsolete if the topic was deleted since. */
  restore?: Restore | undefined
  conversions?: Conversions | undefined
  /**
   * For a partitioned topic: the nodes' streams and data paths that may still have messages of it.
   * Before that, see `joiningNodes`.
   */
  outside?: readonly string[] | undefined
  /** Only in the entry that `DeletedStreams` keeps. */
  nodeStreams?: InheritedState | undefined
}

/** Undefined while a conversion can still end either way. */
export function outcomeOf(
  entry: TopicEntry | undefined,
  id: string,
): keyof Conversions | undefined {
  if (entry?.conversions?.committed.includes(id) === true) return 'committed'
  return entry?.conversions?.cancelled.includes(id) === true ? 'cancelled' : undefined
}

export function emptyEntry(name: TopicName): TopicEntry {
  return {
    format: CATALOG_FORMAT,
    name,
    version: 0,
    confirmed: 0,
    settings: {},
    channels: [],
    partitionCount: 0,
    operations: [],
    requests: [],
  }
}

/** Why a topic takes no publishes and no new partition count, if that is because of a restore. */
export function unfinishedRestore({ name, layout }: TopicEntry): string | undefined {
  if (layout?.isRestoring !== true) return undefined
  return `topic ${name} is being restored; if "tsq restore" has failed, run it again`
}

/** Whether the shard's stream is known to have held the topic's partition: its leader has confirmed that, or a restore wrote it. */
export function hasHadLog(entry: TopicEntry, shard: number): boolean {
  const { confirmed, settings, restore, layout } = entry
  const partitioned = settings['partitions']?.version ?? Infinity
  if (confirmed >= partitioned) return true
  const isMoved = (one: Partition): boolean => one.shard === shard && one.movedAt === partitioned
  if (allPartitions(layout).some(isMoved)) return true
  if (restore?.version !== partitioned || layout?.isRestoring === true) return false
  return Object.hasOwn(restore.idPrefixes, shard)
}

/** A version, and so a time in Unix ms, after which a partitioned topic's count has not changed. */
export function countSince({ layout, settings, restore }: TopicEntry): number {
  const setAt = settings['partitions']?.version ?? 0
  if (restore?.version === setAt && restore.countSince !== undefined) return restore.countSince
  // Each of the two versions also rises for other reasons.
  return Math.min(layout!.generation, setAt)
}

/** The epochs of the nodes' own topics that this entry continues, as far as it still records their joins. */
export function joinedEpochs({ deleted, requests }: TopicEntry): string[] {
  return deleted === undefined
    ? requests.flatMap((id) => /^join-\d+-(\d+)$/.exec(id)?.[1] ?? [])
    : []
}

/** The partitions that take publishes, or are asked about their ids whatever the count. */
export function partitionsInUse(layout: Layout | undefined): Partition[] {
  const moved = layout?.retired?.filter(({ movedAt }) => movedAt !== undefined) ?? []
  return [...(layout?.partitions ?? []), ...moved]
}

/** The shard of each partition that is in use. */
export function usedShards(entries: readonly TopicEntry[]): number[] {
  return entries.flatMap(({ layout }) => partitionsInUse(layout).map(({ shard }) => shard))
}

/** Undefined unless the channel exists. */
export function channelIn(entry: TopicEntry | undefined, name: string): ChannelEntry | undefined {
  return entry?.channels.find((one) => one.name === name && one.created !== undefined)
}

/** The settings that changed after a version, `null` for those removed. */
export function settingsSince({ settings }: Scope, since: number): Record<string, RawValue> {
  const changed = Object.entries(settings).filter(([, { version }]) => version > since)
  return Object.fromEntries(changed.map(([name, { value }]) => [name, value]))
}

/** The settings that have a value. */
export function settingsOf(scope: Scope): Record<string, RawValue> {
  return Object.fromEntries(
    Object.entries(settingsSince(scope, 0)).filter(([, value]) => value !== null),
  )
}

/** The names of the settings that are {@link Setting.isImplied}. */
export function impliedIn(scope: Scope | undefined): string[] {
  return Object.entries(scope?.settings ?? {}).flatMap(([name, one]) => (one.isImplied ? name : []))
}

/** Whether the entry records a request. A client's id has the form `id:fingerprint`, since a script may use one id for several changes. */
export function hasApplied({ requests }: TopicEntry, requestId: string): boolean {
  return requests.includes(requestId)
}

/** Whether a partitioned topic may send the number `7` and the string `"7"` to different partitions. */
export function splitsNumbers({ layout, settings }: TopicEntry): boolean {
  if (layout === undefined || layout.joinsNumbers === true) return false
  // Only the value of a field can be a number.
  return ['order_by', 'dedupe_by'].some(
    (name) => fieldsOf(String(settings[name]?.value)).length > 0,
  )
}

/** How long a change of the partition count may pause publishes. The default is shorter than the request timeout of `Admin`. */
export const PAUSE_MS = { default: 5_000, minimum: 1_000, maximum: 3_600_000 } as const
