// Applies commands to the stored activities, memberships and follow edges. Of two commands about the same thing the
// later stamp wins. Timelines are derived from this state by the returned jobs: see timelines/fan-out.ts.

import { idsIn } from '../activity/foreign-ids.ts'
import { SharedRanges } from '../store/shared-ranges.ts'
import type { Command, CommandOf, Job } from './command.ts'
import { changed, updated } from '../activity/content.ts'
import { withMarks } from '../aggregate/marks.ts'
import { EVERYTHING, followed, hasEvent, NOTHING, unfollowed } from '../follows/edge.ts'
import { followIndexChanges } from '../follows/follow.ts'
import type { FeedId } from '../feed-id.ts'
import { Groups } from '../groups.ts'
import { recordKey } from '../records/record.ts'
import { WriteBuffer } from '../store/write-buffer.ts'
import {
  acceptedKey,
  activityKey,
  followersOf,
  followingOf,
  foreignKey,
  intentsKey,
  marksKey,
  postedTo,
  readerKey,
  within,
} from '../store/keys.ts'
import type { Store, StoreReads } from '../store/store.ts'
import { enforceIntents, keysToEnforce } from './intents.ts'
import {
  add,
  erase,
  feedsWith,
  keysToAdd,
  keysToRemove,
  remove,
  send,
  setContent,
} from './placement.ts'
import { keysAffectedBy, put } from './put.ts'

/** Commands whose ranges are in memory at once. */
const READ_TOGETHER = 250

/** Writes the commands to the store, and returns the jobs that the caller must run or queue. */
export async function apply(
  store: Store,
  commands: readonly Command[],
  groups = new Groups(),
): Promise<Job[]> {
  // Follows come last, because they read the contents of their target.
  const updates = commands.filter(({ op }) => op !== 'follow' && op !== 'unfollow')
  const edges = commands.filter(({ op }) => op === 'follow' || op === 'unfollow')
  const jobs: Job[] = []
  for (const part of [updates, edges]) {
    if (part.length === 0) continue
    const buffer = new WriteBuffer(store)
    await buffer.load(part.flatMap(keysOf))
    for (let at = 0; at < part.length; at += READ_TOGETHER) {
      const some = part.slice(at, at + READ_TOGETHER)
      const reads = new SharedRanges(store)
      const keys = await Promise.all(some.map((command) => readAhead(reads, buffer, command)))
      await buffer.load(keys.flat())
      for (const command of some) {
        jobs.push(...(await applyOne(reads, buffer, command, groups)))
        jobs.push(...(await enforceIntents(reads, buffer, command, groups)))
      }
    }
    for (const { store: owner, first = false } of part) {
      if (first && owner !== undefined) buffer.set(acceptedKey(owner), '')
    }
    await store.write(buffer.changes())
  }
  return jobs
}

function keysOf(command: Command): string[] {
  switch (command.op) {
    case 'add': {
      const { activity, feed, to } = command
      return keysToAdd(activity.id, activity.foreign_id, feed, to)
    }
    case 'remove':
      return 'id' in command
        ? keysToRemove(command.id, command.feed)
        : [foreignKey(command.feed, command.foreignId)]
    case 'replace':
      return [activityKey(command.activity.id)]
    case 'change':
    case 'erase':
      return [activityKey(command.id), intentsKey(command.id)]
    case 'put':
      return [recordKey(command.kind, command.name)]
    case 'mark':
      return [marksKey(command.feed)]
    case 'visit':
      return [readerKey(command.feed)]
    case 'send': {
      const { id, foreignId, feed, to, notTo } = command
      return [
        ...keysToAdd(id, foreignId, feed, to),
        ...notTo.flatMap((one) => keysToRemove(id, one)),
      ]
    }
    case 'follow':
    case 'unfollow':
      break
  }
  return [followingOf(command.source) + command.target]
}

/**
 * Commands are applied one by one, which must not take a query each. This reads the ranges that a command will need, and
 * returns the keys that it needs besides those of {@link keysOf}.
 */
async function readAhead(
  reads: SharedRanges,
  buffer: WriteBuffer,
  command: Command,
): Promise<string[]> {
  if (command.op === 'put') return keysAffectedBy(buffer, command)
  if (command.op === 'replace' && command.intent !== undefined) {
    return keysToEnforce(reads, buffer, command.activity.id, command.intent)
  }
  if (command.op === 'change' && command.intent !== undefined) {
    return keysToEnforce(reads, buffer, command.id, command.intent)
  }
  if (command.op === 'erase') {
    const feeds = await feedsWith(reads, buffer, command.id)
    return feeds.flatMap((feed) => keysToRemove(command.id, feed))
  }
  if (command.op === 'remove' && 'foreignId' in command) {
    const ids = idsIn(buffer.get(foreignKey(command.feed, command.foreignId)))
    return ids.flatMap((id) => keysToRemove(id, command.feed))
  }
  if (command.op === 'follow') await oldestCopied(reads, command.target, command.copy, command.at)
  return []
}

async function applyOne(
  store: StoreReads,
  buffer: WriteBuffer,
  command: Command,
  groups: Groups,
): Promise<Job[]> {
  switch (command.op) {
    case 'add':
      return add(buffer, command, groups)
    case 'remove':
      return remove(buffer, command)
    case 'replace':
      return edit(buffer, command.activity.id, (old) =>
        updated(old, command.activity, command.at, command.keepsTargets),
      )
    case 'change':
      return edit(buffer, command.id, (old) => changed(old, command.set, command.unset, command.at))
    case 'send':
      return send(buffer, command)
    case 'erase':
      return erase(store, buffer, command)
    case 'put':
      return put(buffer, command, groups)
    case 'mark': {
      const key = marksKey(command.feed)
      buffer.set(key, withMarks(buffer.get(key), command))
      return []
    }
    case 'visit': {
      const key = readerKey(command.feed)
      if ((buffer.get(key) ?? '') < command.at) buffer.set(key, command.at)
      return [{ v: 1, op: 'visited', feed: command.feed }]
    }
    case 'follow':
    case 'unfollow':
      break
  }
  return follow(store, buffer, command)
}

function edit(buffer: WriteBuffer, id: string, change: (old: string | undefined) => string): Job[] {
  setContent(buffer, id, change(buffer.get(activityKey(id))))
  return []
}

async function follow(
  store: StoreReads,
  buffer: WriteBuffer,
  command: CommandOf<'follow'> | CommandOf<'unfollow'>,
): Promise<Job[]> {
  const { source, target, at } = command
  const key = followingOf(source) + target
  const old = buffer.get(key) ?? ''
  if (!hasEvent(old, at)) {
    const edge =
      command.op === 'unfollow'
        ? unfollowed(old, at, command.keep)
        : followed(old, at, await oldestCopied(store, target, command.copy, at))
    buffer.set(key, edge)
    buffer.set(followersOf(target) + source, edge)
    buffer.setAll(followIndexChanges(source, target, old, edge))
  }
  return [{ v: 1, op: 'edge', source, target }]
}

/** The oldest id that a follow copies. It skips activities added after the follow, since commands may be applied late. */
async function oldestCopied(
  store: StoreReads,
  target: FeedId,
  count: number,
  at: string,
): Promise<string> {
  if (count === 0) return NOTHING
  const prefix = postedTo(target)
  const range = { ...within(prefix, count), isBackward: true }
  for (let left = count; ;) {
    const newest = await store.range({ ...range })
    for (const [key, since] of newest) {
      if (since < at) left -= 1
      if (left === 0) return key.slice(prefix.length)
    }
    if (newest.length < count) return EVERYTHING
    range.before = newest.at(-1)![0]
  }
}
