// What a cluster backup holds, apart from its messages.

import { deadTopicName, isDeadLetterTopic, MAX_PARTITIONS, recordTopicName } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { TOPICS } from '../partitions/catalog/catalog.ts'
import {
  allPartitions,
  outcomeOf,
  type Restore,
  type TopicEntry,
} from '../partitions/catalog/entry.ts'
import * as json from '../json-codec.ts'
import { readRecord } from '../replication/record/record.ts'
import { SCHEDULES, type ScheduleEntry } from '../partitions/catalog/schedule-entry.ts'
import { BackupError, damaged } from './envelope.ts'
import { decodeFrames, END, FRAME, type Loss, SHARD, START } from './format.ts'
import type { OnProgress } from './progress.ts'
import { type ShardLog, ShardLogs } from './shard-logs.ts'
import { decodeEntry } from './stored-entries.ts'

export interface SavedShard {
  /** The key of the shard's stream. */
  readonly key: string
  readonly logs: ReadonlyMap<TopicName, ShardLog>
}

export interface SavedCluster {
  readonly id: string
  /** When the backup began, in ISO 8601. */
  readonly createdAt: string
  readonly schedules: readonly ScheduleEntry[]
  readonly entries: readonly TopicEntry[]
  readonly shards: ReadonlyMap<number, SavedShard>
  readonly losses: readonly Loss[]
}

/** A backup that has been read to its end, and whose checksum is right. */
export interface VerifiedBackup extends SavedCluster {
  /** By shard, where its records are in the file. The end is exclusive. */
  readonly offsets: ReadonlyMap<number, readonly [from: number, to: number]>
}

export interface SavedTopic {
  readonly name: TopicName
  /** Undefined unless the catalog had the topic. Dead letters and scheduled messages need no entry. */
  readonly entry: TopicEntry | undefined
  /** By shard. */
  readonly logs: ReadonlyMap<number, ShardLog>
  readonly schedules: readonly ScheduleEntry[]
  /** Set if the topic is restored beside a recreated one. Its entry and logs then name their shards in the cluster. */
  readonly moves?: Restore['moves']
}

export interface ClusterBackupReport {
  /** When the backup began, in ISO 8601. */
  readonly createdAt: string
  readonly partitionedTopics: readonly string[]
  /**
   * Topics of which the backup has only the settings, channels, schedules and the messages in
   * shards. Their other messages are on their nodes.
   */
  readonly otherTopics: readonly string[]
  readonly schedules: number
  readonly bytes: number
  /** What was missing in NATS. */
  readonly problems: readonly string[]
}

/** Reads a backup to its end. @param totalBytes of the file, for the progress. @throws {BackupError} */
export async function verifyClusterBackup(
  source: AsyncIterable<Buffer>,
  totalBytes = 0,
  onProgress?: OnProgress,
): Promise<VerifiedBackup> {
  const schedules: ScheduleEntry[] = []
  const entries: TopicEntry[] = []
  const shards = new Map<number, { key: string; logs: ShardLogs; offsets: [number, number] }>()
  let current: ReturnType<typeof shards.get>
  let start: { id: string; createdAt: string } | undefined
  let losses: readonly Loss[] = []
  for await (const { kind, body, endOffset } of decodeFrames(source)) {
    if (kind === FRAME.start) start = valid(json.tryParse(START, body))
    else if (kind === FRAME.schedule) schedules.push(valid(decodeEntry(SCHEDULES, body)))
    else if (kind === FRAME.topic) entries.push(valid(decodeEntry(TOPICS, body)))
    else if (kind === FRAME.end) losses = valid(json.tryParse(END, body)).losses
    else if (kind === FRAME.shard) {
      const { shard, key } = valid(json.tryParse(SHARD, body))
      if (!Number.isInteger(shard) || shard < 0 || shard >= MAX_PARTITIONS) valid(undefined)
      current = { key, logs: new ShardLogs(), offsets: [endOffset, endOffset] }
      shards.set(shard, current)
    } else {
      valid(current).logs.add(valid(kind === FRAME.record ? readRecord(body) : undefined))
      current!.offsets[1] = endOffset
    }
    onProgress?.({ topic: '', doneBytes: endOffset, totalBytes: Math.max(totalBytes, endOffset) })
  }
  return {
    ...valid(start),
    schedules,
    entries,
    losses,
    shards: new Map([...shards].map(([at, { key, logs }]) => [at, { key, logs: logs.byName }])),
    offsets: new Map([...shards].map(([at, { offsets }]) => [at, offsets])),
  }
}

function valid<T>(value: T | undefined): T {
  return value ?? damaged('a part of it is invalid, or needs a newer tsq')
}

/** The topics of a backup, by name, without those that were deleted before it ended. */
export function topicsOf({ entries, schedules, shards }: SavedCluster): SavedTopic[] {
  const byName = new Map(entries.map((entry) => [entry.name, entry]))
  const names = new Set([
    ...entries.filter(({ created }) => created !== undefined).map(({ name }) => name),
    ...schedules.flatMap(({ definition }) => definition?.topic ?? []),
    ...[...shards.values()].flatMap(({ logs }) => [...logs.keys()]),
  ])
  return [...names].toSorted().flatMap((name) => {
    const known = byName.get(name)
    const logs = [...shards].flatMap(([shard, saved]) => {
      const log = saved.logs.get(name)
      if (log === undefined || wasDeleted(log, known)) return []
      // Until its conversion is committed, a copy only repeats the log of a node.
      const mark = log.state.conversion
      if (mark && outcomeOf(byName.get(mark.topic as TopicName), mark.id) !== 'committed') return []
      return [[shard, log] as const]
    })
    const entry = known?.created === undefined ? undefined : known
    const own = schedules.filter(({ definition }) => definition?.topic === name)
    const exists = entry !== undefined || logs.length + own.length > 0
    return exists ? { name, entry, logs: new Map(logs), schedules: own } : []
  })
}

/** Whether a log is older than its topic's last deletion. Dead letters are kept, because a new log of them has no version. */
export function wasDeleted({ state }: ShardLog, entry: TopicEntry | undefined): boolean {
  return !isDeadLetterTopic(state.name) && (entry?.deleted ?? 0) > (state.catalogVersion ?? 0)
}

/** The named topics with their dead letters and records; all if none is named. @throws {BackupError} for a name that the backup lacks. */
export function selectTopics(saved: SavedCluster, names: readonly string[]): SavedTopic[] {
  const all = topicsOf(saved)
  if (names.length === 0) return all
  const wanted = new Set<string | undefined>(names)
  for (const name of names) {
    const topic = all.find((one) => one.name === name)
    if (topic === undefined) {
      const known = all.map((one) => one.name).join(', ') || 'none'
      throw new BackupError(`the backup has no topic ${JSON.stringify(name)}; it has: ${known}`)
    }
    // A deleted channel's dead letters outlive it, so its tombstone counts too.
    const channels = [
      ...(topic.entry?.channels ?? []).map((channel) => channel.name),
      ...[...topic.logs.values()].flatMap((log) => [...log.channels.keys()]),
    ]
    for (const channel of channels)
      wanted.add(deadTopicName(name, channel)).add(recordTopicName(name, channel))
  }
  return all.filter(({ name }) => wanted.has(name))
}

export function summarize(saved: SavedCluster, names: readonly string[] = []): ClusterBackupReport {
  const topics = selectTopics(saved, names)
  const partitioned = topics.filter(({ entry }) => entry?.layout !== undefined)
  const all = [...new Set(saved.losses.map(({ text }) => text))]
  return {
    createdAt: saved.createdAt,
    partitionedTopics: partitioned.map(({ name }) => name),
    otherTopics: topics.filter((topic) => !partitioned.includes(topic)).map(({ name }) => name),
    schedules: topics.reduce((sum, { schedules }) => sum + schedules.length, 0),
    bytes: topics
      .flatMap(({ logs }) => [...logs.values()])
      .reduce((sum, log) => sum + log.bytes, 0),
    problems: names.length === 0 ? all : problemsOf(saved, topics),
  }
}

/** The shards that a topic needs. */
export function shardsOf({ entry, logs }: SavedTopic): number[] {
  return [...new Set([...logs.keys(), ...allPartitions(entry?.layout).map(({ shard }) => shard)])]
}

/** What NATS had lost in the shards of these topics. A lost record may belong to any topic of its shard. */
export function problemsOf({ losses }: SavedCluster, topics: readonly SavedTopic[]): string[] {
  const shards = new Set(topics.flatMap(shardsOf))
  return [...new Set(losses.filter(({ shard }) => shards.has(shard)).map(({ text }) => text))]
}
