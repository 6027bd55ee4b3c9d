// The two ways in which a conversion ends in the catalog. Whichever is written first holds.

import assert from 'node:assert/strict'

import { beginChange, type LocalScope, partition, type Partitioning } from '../catalog/changes.ts'
import {
  type Conversions,
  outcomeOf,
  type Partition,
  type Scope,
  settingsSince,
  type TopicEntry,
} from '../catalog/entry.ts'

/** Of each outcome. A topic that is never deleted cannot commit more conversions than there are shards. */
const MAX_OUTCOMES = 64

export interface Commit {
  readonly id: string
  /** The shards that hold the copies, the one for new messages first. */
  readonly moved: readonly Partition[]
  /** The shards with other logs of the topic, which have no pending message. */
  readonly others: readonly Partition[]
  /** Undefined if the topic is partitioned already. */
  readonly partitioning: Partitioning | undefined
  /** The version of the entry that {@link partitioning} was derived from. */
  readonly version: number
}

/** Returns false if the conversion has an outcome already. */
export function cancelConversion(entry: TopicEntry, id: string, nowMs: number): boolean {
  if (outcomeOf(entry, id) !== undefined) return false
  beginChange(entry, nowMs)
  record(entry, 'cancelled', id)
  return true
}

/** Makes the copies partitions. The caller has begun a change. @throws {ChangeRefused} */
export function commitConversion(entry: TopicEntry, commit: Commit): void {
  const { version, layout } = entry
  const added = [...commit.moved.map((one) => ({ ...one, movedAt: version })), ...commit.others]
  assert(commit.moved.length > 0, `a conversion of ${entry.name} moves no log`)
  assert(
    (layout === undefined) === (commit.partitioning !== undefined),
    `a conversion of ${entry.name} was planned for another layout`,
  )
  const shards = new Set(added.map(({ shard }) => shard))
  assert(shards.size === added.length, `a conversion puts two logs of ${entry.name} into one shard`)
  record(entry, 'committed', commit.id)
  entry.partitionCount += added.length
  // A conversion takes the logs of all streams.
  delete entry.outside
  if (layout !== undefined) {
    // No key moves, so the generation stays, and publishes that are on their way remain valid.
    entry.layout = { ...layout, retired: [...(layout.retired ?? []), ...added] }
    return
  }
  partition(entry, withChangesSince(commit.partitioning!, entry, commit.version), added)
}

function record(entry: TopicEntry, outcome: keyof Conversions, id: string): void {
  assert(outcomeOf(entry, id) === undefined, `a conversion of ${entry.name} ends twice`)
  const known = entry.conversions ?? { committed: [], cancelled: [] }
  entry.conversions = { ...known, [outcome]: [...known[outcome], id].slice(-MAX_OUTCOMES) }
}

/** What the nodes have reported must not undo a later change. */
export function withChangesSince(
  plan: Partitioning,
  entry: TopicEntry,
  since: number,
): Partitioning {
  const update = <T extends LocalScope>(local: T, scope: Scope): T => ({
    ...local,
    settings: { ...local.settings, ...settingsSince(scope, since) },
    isPaused: (scope.paused?.version ?? 0) > since ? scope.paused!.value : local.isPaused,
  })
  const channels = plan.local.channels.flatMap((channel) => {
    const scope = entry.channels.find(({ name }) => name === channel.name)
    if (scope === undefined) return channel
    return (scope.deleted ?? 0) > since ? [] : update(channel, scope)
  })
  return { ...plan, local: { ...update(plan.local, entry), channels } }
}
