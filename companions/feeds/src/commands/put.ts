// Applies `put` commands. A reaction's lists, counts and target feeds change in the same write as the reaction, and
// only if it changes, so a redelivered command is never counted twice.

import { replaced } from '../activity/content.ts'
import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import {
  activityIdOf,
  activityOf,
  countsKey,
  foreignIdOf,
  listKeys,
  listValue,
  ownedBy,
  parseCounts,
  type Reaction,
  subjectOf,
} from '../records/reaction.ts'
import { afterPut, isLive, parseRecord, recordKey, type StoredRecord } from '../records/record.ts'
import type { WriteBuffer } from '../store/write-buffer.ts'
import { activityKey } from '../store/keys.ts'
import type { CommandOf, Job } from './command.ts'
import { add, keysToAdd, keysToRemove, removeOne, setContent } from './placement.ts'

type Stored = StoredRecord<Reaction>

/** Earlier targets that a reaction remembers. */
const MAX_REMEMBERED_FEEDS = 100

/** The keys that the command needs besides the record, which must be loaded already. */
export function keysAffectedBy(buffer: WriteBuffer, command: CommandOf<'put'>): string[] {
  const { kind, name, at } = command
  if (kind !== 'reaction') return []
  const old = parseRecord<Reaction>(buffer.get(recordKey(kind, name)))
  return [old, afterPut(old, command, at) as Stored]
    .filter(isLive)
    .flatMap(({ created, value }) => {
      const keys = value.targets.flatMap((feed) => {
        const id = activityIdOf(name, created)
        return [...keysToAdd(id, foreignIdOf(name), feed, []), ...keysToRemove(id, feed)]
      })
      return [...countsKeysOf(value), ...keys]
    })
}

export async function put(
  buffer: WriteBuffer,
  command: CommandOf<'put'>,
  groups: Groups,
): Promise<Job[]> {
  const { kind, name, at } = command
  const key = recordKey(kind, name)
  const old = parseRecord<Reaction>(buffer.get(key))
  const next = afterPut(old, command, at) as Stored
  if (next === old) return repeatedJobs(name, old)
  if (kind !== 'reaction') {
    buffer.set(key, JSON.stringify(next))
    return []
  }
  await buffer.load(keysAffectedBy(buffer, command))
  if (isLive(old)) index(buffer, name, old.created, old.value, -1)
  if (isLive(next)) index(buffer, name, next.created, next.value, 1)
  const earlier = old?.created === next.created ? (old.feeds ?? []) : []
  const feeds = [...new Set([...targetsOf(next), ...earlier])].slice(0, MAX_REMEMBERED_FEEDS)
  buffer.set(key, JSON.stringify(feeds.length === 0 ? next : { ...next, feeds }))
  return retarget(buffer, name, old, next, groups)
}

/** The process may have died after writing the command and before queueing its jobs. */
function repeatedJobs(name: string, { created, feeds = [] }: Stored): Job[] {
  if (feeds.length === 0) return []
  const id = activityIdOf(name, created)
  const jobs = feeds.map((feed): Job => ({ v: 1, op: 'readers', feed, id }))
  return [...jobs, { v: 1, op: 'sent', id }]
}

function index(
  buffer: WriteBuffer,
  id: string,
  created: string,
  reaction: Reaction,
  step: 1 | -1,
): void {
  const { kind, isSoftDeleted = false } = reaction
  const value = step === 1 ? listValue({ id, kind }) : undefined
  for (const key of listKeys(reaction, created)) buffer.set(key, value)
  if (isSoftDeleted) return
  const [all, own] = countsKeysOf(reaction)
  for (const key of [all, own]) {
    const counts = parseCounts(buffer.get(key))
    counts.set(kind, (counts.get(kind) ?? 0) + step)
    // The total keeps a kind at 0, as Stream does.
    if (key === own && counts.get(kind) === 0) counts.delete(kind)
    buffer.set(key, counts.size === 0 ? undefined : JSON.stringify(Object.fromEntries(counts)))
  }
}

function countsKeysOf(reaction: Reaction): [all: string, own: string] {
  const subject = subjectOf(reaction)
  return [countsKey(subject), countsKey(ownedBy(subject, reaction.userId))]
}

function targetsOf(record: Stored | undefined): readonly FeedId[] {
  return isLive(record) && record.value.isSoftDeleted !== true ? record.value.targets : []
}

function retarget(
  buffer: WriteBuffer,
  name: string,
  old: Stored | undefined,
  next: Stored,
  groups: Groups,
): Job[] {
  const { at } = next
  const [before, after] = [targetsOf(old), targetsOf(next)]
  const kept = old?.created === next.created ? before.filter((feed) => after.includes(feed)) : []
  const jobs = before
    .filter((feed) => !kept.includes(feed))
    .flatMap((feed) => removeOne(buffer, feed, activityIdOf(name, old!.created), at))
  if (!isLive(next) || after.length === 0) return jobs
  const activity = activityOf(name, next.created, next.value)
  for (const feed of after.filter((one) => !kept.includes(one))) {
    jobs.push(...add(buffer, { activity, feed, to: [], at }, groups))
  }
  const content = buffer.get(activityKey(activity.id))
  // Content that ends with its stamp was deleted, because readers removed the activity from all its feeds.
  if (kept.length > 0 && content?.endsWith('\n') === false) {
    setContent(buffer, activity.id, replaced(content, activity, at))
  }
  return jobs
}
