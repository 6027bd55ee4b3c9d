// A restore keeps the logs of a topic that was deleted since the backup and then created again. They stay in their shards, as
// retired partitions. A shard has one log of a topic, so the backup's logs make way for them.
// See docs/dev/backups.md#a-topic-that-was-created-again.

import { SCHEDULES_FORMAT } from '@tsq/broker'

import { furtherShards } from '../partitions/catalog/changes.ts'
import { allPartitions, type Partition, type TopicEntry } from '../partitions/catalog/entry.ts'
import { type SavedTopic, shardsOf } from './saved.ts'
import type { ShardLog } from './shard-logs.ts'

/** By its shard in the backup, the other shard to which a log is written. */
export type Moves = Readonly<Record<string, number>>

/** Whether the live topic began after the backup's was deleted. One that has been restored since may have the backup's messages. */
export function isRecreated({ entry: saved }: SavedTopic, live: TopicEntry | undefined): boolean {
  if (saved?.layout === undefined || live?.layout === undefined) return false
  const { deleted = 0, restore } = live
  return deleted > saved.version && (restore?.version ?? 0) <= deleted
}

/** Whether two logs may have the same message, or give one id to different messages. */
export function shareIds(a: ShardLog, b: ShardLog): boolean {
  return a.state.idPrefixes.some((prefix) => b.state.idPrefixes.includes(prefix))
}

/** Why the logs of a recreated topic cannot run beside the backup's; undefined if they can. */
export function obstacleTo(topic: SavedTopic, liveLogs: readonly ShardLog[]): string | undefined {
  const saved = [...topic.logs.values()]
  if (saved.some((log) => liveLogs.some((live) => shareIds(log, live))))
    return 'both may have the same messages'
  const hadSchedules = topic.schedules.length > 0 || saved.some(mayHaveSchedules)
  if (hadSchedules && liveLogs.some(mayHaveSchedules))
    return 'both have had schedules, which could run twice'
  return undefined
}

function mayHaveSchedules({ state }: ShardLog): boolean {
  return state.version >= SCHEDULES_FORMAT
}

/** The shards of the live topic that the backup's topic needs too. */
export function contestedShards(topic: SavedTopic, live: TopicEntry): number[] {
  return shardsOf(topic).filter((shard) =>
    allPartitions(live.layout).some((one) => one.shard === shard),
  )
}

/**
 * Undefined if too few shards are free.
 *
 * @param related the backup's dead letters and records of the topic.
 * @param usedShards the shard of each partition in the cluster.
 */
export function chooseMoves(
  topic: SavedTopic,
  related: readonly SavedTopic[],
  live: TopicEntry,
  usedShards: readonly number[],
): Moves | undefined {
  const contested = contestedShards(topic, live)
  const saved = [topic, ...related].flatMap(shardsOf)
  const taken = [...saved.map((shard) => ({ shard })), ...allPartitions(live.layout)]
  const placement = { usedShards, createdShards: usedShards }
  const free = furtherShards(placement, taken.length + contested.length, taken)
  if (free.length < contested.length) return undefined
  return Object.fromEntries(contested.map((shard, i) => [shard, free[i]!]))
}

/** The topic with the shards that it gets in the cluster. */
export function relocate(topic: SavedTopic, moves: Moves): SavedTopic {
  const { entry, logs } = topic
  const move = (one: Partition): Partition => ({ ...one, shard: moves[one.shard] ?? one.shard })
  const layout = entry?.layout && {
    ...entry.layout,
    partitions: entry.layout.partitions.map(move),
    retired: entry.layout.retired?.map(move),
  }
  return {
    ...topic,
    entry: entry && { ...entry, layout },
    logs: new Map([...logs].map(([shard, log]) => [moves[shard] ?? shard, log])),
    moves,
  }
}

/** The shard of the backup that has the log for this shard of the cluster. */
export function sourceOf({ moves = {} }: SavedTopic, shard: number): number {
  return Number(Object.keys(moves).find((from) => moves[from] === shard) ?? shard)
}
