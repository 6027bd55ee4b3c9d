// Some requests change less than they ask for. A repeated addition leaves the memberships alone, since new stamps would notify
// readers again, and an erasure reaches only the feeds that have the activity. An older command that arrives afterwards would
// then undo the request. So what it asked for is stored as an intent, and enforced again after each such command.

import { parseJson } from '@tsq/daemon/json'

import type { Activity } from '../activity/activity.ts'
import { stringField } from '../activity/actors.ts'
import { textOf } from '../activity/content.ts'
import { idsIn } from '../activity/foreign-ids.ts'
import { timeOfId } from '../activity/ids.ts'
import { addedAt, originOf, removedAt, stampOf } from '../activity/membership.ts'
import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import {
  activityKey,
  foreignKey,
  intentsKey,
  postedMembershipKey,
  sentMembershipKey,
  within,
} from '../store/keys.ts'
import { scan, type StoreReads } from '../store/store.ts'
import type { WriteBuffer } from '../store/write-buffer.ts'
import type { Command, Job, Placement } from './command.ts'
import { add, erase, feedsWith, keysToAdd, keysToRemove, sendToFeeds } from './placement.ts'

/** Per activity. The newest are kept. */
const MAX_INTENTS = 20

interface Intent {
  readonly at: string
  /** Absent for an erasure. */
  readonly placement?: Placement
}

/** The erasure of an activity that no feed has had does not count, so that clearing before an import is harmless. */
export async function isErasedAfter(
  store: StoreReads,
  id: string,
  storedIntents: string | undefined,
  stamp: string,
): Promise<boolean> {
  const intents = JSON.parse(storedIntents ?? '[]') as Intent[]
  if (!intents.some(({ at, placement }) => placement === undefined && at > stamp)) return false
  for await (const entries of scan(store, within(`place ${id} `, 0))) {
    if (entries.length > 0) return true
  }
  return false
}

/** The activities that a command can add to feeds or remove from them. */
function placedBy(buffer: WriteBuffer, command: Command): string[] {
  if (command.op === 'add') {
    // An import has a stamp from its activity's time, although it is not late.
    const { id } = command.activity
    return timeOfId(id) === timeOfId(command.at) ? [] : [id]
  }
  if (command.op === 'replace') return command.intent === undefined ? [] : [command.activity.id]
  if (command.op === 'change') return command.intent === undefined ? [] : [command.id]
  if (command.op === 'send' || command.op === 'erase') return [command.id]
  if (command.op !== 'remove') return []
  if ('id' in command) return [command.id]
  return idsIn(buffer.get(foreignKey(command.feed, command.foreignId)))
}

/** The keys that are needed to enforce a placement, besides the content, which must be loaded already. */
export async function keysToEnforce(
  store: StoreReads,
  buffer: WriteBuffer,
  id: string,
  { feed, to, notTo }: Placement,
): Promise<string[]> {
  const feeds = [feed, ...to, ...(notTo ?? (await feedsWith(store, buffer, id)))]
  const foreignId = stringField(textOf(buffer.get(activityKey(id))), 'foreign_id')
  return [...keysToAdd(id, foreignId, feed, to), ...feeds.flatMap((one) => keysToRemove(id, one))]
}

/** Follows the application of a command. Stores its intent, and enforces that and all later ones. */
export async function enforceIntents(
  store: StoreReads,
  buffer: WriteBuffer,
  command: Command,
  groups: Groups,
): Promise<Job[]> {
  const jobs: Job[] = []
  for (const id of placedBy(buffer, command)) {
    for (const { at, placement } of record(buffer, id, command)) {
      if (placement !== undefined && at >= command.at) {
        jobs.push(...(await place(store, buffer, { id, at, ...placement }, groups)))
      } else if (at > command.at) {
        jobs.push(...(await erase(store, buffer, { v: 1, op: 'erase', id, at })))
      }
    }
  }
  return jobs
}

/** Adds the command's intent, if it has one. Returns all of the activity's intents, oldest first. */
function record(buffer: WriteBuffer, id: string, command: Command): Intent[] {
  const key = intentsKey(id)
  const old = JSON.parse(buffer.get(key) ?? '[]') as Intent[]
  const placement = 'intent' in command ? command.intent : undefined
  if (placement === undefined && command.op !== 'erase') return old
  const { at } = command
  const isSuperseded = (one: Intent): boolean =>
    one.at === at ||
    (one.at < at && placement?.isAdded === true && one.placement?.feed === placement.feed)
  const intents = [
    ...old.filter((one) => !isSuperseded(one)),
    { at, ...(placement && { placement }) },
  ].toSorted((one, other) => (one.at < other.at ? -1 : 1))
  buffer.set(key, JSON.stringify(intents.slice(-MAX_INTENTS)))
  return intents
}

/** Changes only the memberships that are older than the intent and contradict it. */
async function place(
  store: StoreReads,
  buffer: WriteBuffer,
  intent: Placement & { readonly id: string; readonly at: string },
  groups: Groups,
): Promise<Job[]> {
  const { id, at, feed, to, isAdded = false } = intent
  await buffer.load(await keysToEnforce(store, buffer, id, intent))
  const text = textOf(buffer.get(activityKey(id)))
  const posted = buffer.get(postedMembershipKey(id, feed))
  if (text === undefined || stampOf(posted ?? '') > at) return []
  const activity = parseJson(text) as Activity
  const { foreign_id: foreignId } = activity
  const since = addedAt(posted)
  // Here and for the targets, what the intent has changed already is done again: its jobs may not have been queued.
  if (since === undefined || since === at) {
    return isAdded ? add(buffer, { activity, feed, to, at }, groups) : []
  }
  const sentTo = (target: FeedId): string => buffer.get(sentMembershipKey(id, target)) ?? ''
  const lacks = (target: FeedId): boolean => {
    const sentAt = addedAt(sentTo(target))
    // The targets of an earlier addition lost the activity with the next one.
    if (sentAt !== undefined) return originOf(sentTo(target)) === feed && sentAt < since
    // A target that has removed the activity itself does not get it back.
    const dismissedAt = removedAt(buffer.get(postedMembershipKey(id, target))) ?? ''
    return dismissedAt < since || dismissedAt < stampOf(sentTo(target))
  }
  const has = (target: FeedId): boolean =>
    addedAt(sentTo(target)) !== undefined && originOf(sentTo(target)) === feed
  const toChange = (targets: readonly FeedId[], isWrong: (target: FeedId) => boolean): FeedId[] =>
    targets.filter((target) => {
      const stamp = stampOf(sentTo(target))
      return stamp === at || (stamp < at && isWrong(target))
    })
  const unwanted =
    intent.notTo ?? (await feedsWith(store, buffer, id)).filter((one) => !to.includes(one))
  const changes = { to: toChange(to, lacks), notTo: toChange(unwanted, has) }
  if (changes.to.length + changes.notTo.length === 0) return []
  return sendToFeeds(buffer, {
    feed,
    id,
    at,
    ...(foreignId !== undefined && { foreignId }),
    ...changes,
  })
}
