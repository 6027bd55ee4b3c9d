// Adds activities to feeds and removes them. Of two commands about one activity and feed, the later stamp wins.

import { actorChanges, stringField } from '../activity/actors.ts'
import { changed, replaced, textOf } from '../activity/content.ts'
import { areRemoved, idsIn, removedAt, withId } from '../activity/foreign-ids.ts'
import { addedAt, addedTo, removedFrom, stampOf } from '../activity/membership.ts'
import { detailsFor } from '../aggregate/details.ts'
import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import type { WriteBuffer } from '../store/write-buffer.ts'
import {
  activityKey,
  feedOfMembership,
  foreignKey,
  HIDDEN,
  intentsKey,
  postedMembershipKey,
  postedTo,
  sentMembershipKey,
  timelineOf,
  within,
} from '../store/keys.ts'
import { scan, type StoreReads } from '../store/store.ts'
import type { CommandOf, Job } from './command.ts'

/** A feed that an activity is added to. */
interface Destination {
  readonly key: string
  readonly foreign: string | undefined
  /** The feed that it is sent from; empty if it is added directly. */
  readonly origin: string
}

function destinationsOf(
  id: string,
  foreignId: string | undefined,
  posted: FeedId | undefined,
  to: readonly FeedId[],
): Destination[] {
  const membership = (key: string, feed: FeedId, origin: string): Destination => {
    const foreign = foreignId === undefined ? undefined : foreignKey(feed, foreignId)
    return { key, foreign, origin }
  }
  const sent = to.map((feed) => membership(sentMembershipKey(id, feed), feed, posted ?? ''))
  return posted === undefined
    ? sent
    : [membership(postedMembershipKey(id, posted), posted, ''), ...sent]
}

/** The keys that must be loaded to add an activity to these feeds. */
export function keysToAdd(
  id: string,
  foreignId: string | undefined,
  posted: FeedId | undefined,
  to: readonly FeedId[],
): string[] {
  const memberships = destinationsOf(id, foreignId, posted, to)
  const keys = memberships.flatMap(({ key, foreign }) =>
    foreign === undefined ? [key] : [key, foreign],
  )
  return [activityKey(id), intentsKey(id), ...keys]
}

/** The keys that must be loaded to remove an activity from a feed. */
export function keysToRemove(id: string, feed: FeedId): string[] {
  return [
    activityKey(id),
    intentsKey(id),
    postedMembershipKey(id, feed),
    sentMembershipKey(id, feed),
  ]
}

/** Adds the activity to the destinations that no later command removed it from, and returns those. */
function addToDestinations(
  buffer: WriteBuffer,
  memberships: readonly Destination[],
  id: string,
  at: string,
): Destination[] {
  return memberships.filter(({ key, foreign, origin }) => {
    if (foreign !== undefined) {
      buffer.set(foreign, withId(buffer.get(foreign), id))
      if (areRemoved(buffer.get(foreign), at)) return false
    }
    buffer.set(key, addedTo(buffer.get(key), at, origin))
    return buffer.get(key)!.startsWith(`+${at}`)
  })
}

/** Replaces an activity's stored content, and updates the index of actors. */
export function setContent(buffer: WriteBuffer, id: string, content: string): void {
  const key = activityKey(id)
  buffer.setAll(actorChanges(id, textOf(buffer.get(key)), textOf(content)))
  buffer.set(key, content)
}

export function add(
  buffer: WriteBuffer,
  { activity, feed, to, at }: Omit<CommandOf<'add'>, 'v' | 'op'>,
  groups: Groups,
): Job[] {
  const { id, foreign_id: foreignId } = activity
  const memberships = addToDestinations(buffer, destinationsOf(id, foreignId, feed, to), id, at)
  const old = buffer.get(activityKey(id))
  if (memberships.length > 0) setContent(buffer, id, replaced(old, activity, at))
  const sent: Job = { v: 1, op: 'sent', id, at }
  if (feed === undefined) return [sent]
  if (memberships.some((membership) => membership.key === postedMembershipKey(id, feed))) {
    const details = detailsFor(groups, JSON.stringify(activity), at)
    buffer.set(postedTo(feed) + id, at + details(feed))
  }
  const job: Job = { v: 1, op: 'readers', feed, id, at }
  // A command that sends it may have come first.
  return to.length === 0 && old === undefined ? [job] : [job, sent]
}

export async function remove(buffer: WriteBuffer, command: CommandOf<'remove'>): Promise<Job[]> {
  const { feed, at } = command
  if ('id' in command)
    return (command.hide === true ? hide : removeOne)(buffer, feed, command.id, at)
  const foreign = foreignKey(feed, command.foreignId)
  buffer.set(foreign, removedAt(buffer.get(foreign), at))
  const ids = idsIn(buffer.get(foreign))
  await buffer.load(ids.flatMap((id) => keysToRemove(id, feed)))
  return ids.flatMap((id) => removeOne(buffer, feed, id, at))
}

export function removeOne(buffer: WriteBuffer, feed: FeedId, id: string, at: string): Job[] {
  const job = markRemoved(buffer, feed, id, at, [
    sentMembershipKey(id, feed),
    postedMembershipKey(id, feed),
  ])
  return [job, { v: 1, op: 'sent', id, ...removalOf(buffer, id, at) }]
}

/** Removes an activity that the feed got by following. The marker stays, since fan-out would write the entry again. */
function hide(buffer: WriteBuffer, feed: FeedId, id: string, at: string): Job[] {
  buffer.set(`${timelineOf(feed)}${id} ${HIDDEN}`, '')
  const update: Job = { v: 1, op: 'readers', feed, id, hide: true, ...removalOf(buffer, id, at) }
  return [...removeOne(buffer, feed, id, at), update]
}

/** Marks the memberships as removed, and returns the job for the feed's followers. */
function markRemoved(
  buffer: WriteBuffer,
  feed: FeedId,
  id: string,
  at: string,
  keys: readonly string[],
): Job {
  // The second condition holds when the command is redelivered.
  const wasPresent = keys.some((key) => {
    const membership = buffer.get(key)
    return addedAt(membership) !== undefined || stampOf(membership ?? '') === at
  })
  for (const key of keys) buffer.set(key, removedFrom(buffer.get(key), at))
  // If a later command has sent it here, the `sent` job restores the entry.
  if (addedAt(buffer.get(postedMembershipKey(id, feed))) === undefined) {
    buffer.set(postedTo(feed) + id, undefined)
  }
  return { v: 1, op: 'readers', feed, id, ...(wasPresent && removalOf(buffer, id, at)) }
}

/** The fields of a removal's update event. */
function removalOf(
  buffer: WriteBuffer,
  id: string,
  at: string,
): { at: string; foreignId?: string } {
  const foreignId = stringField(textOf(buffer.get(activityKey(id))), 'foreign_id')
  return foreignId === undefined ? { at } : { at, foreignId }
}

export function send(buffer: WriteBuffer, command: CommandOf<'send'>): Job[] {
  const key = activityKey(command.id)
  buffer.set(key, changed(buffer.get(key), {}, [], command.at))
  return sendToFeeds(buffer, command)
}

/** Changes the memberships of targets, and not the content. */
export function sendToFeeds(
  buffer: WriteBuffer,
  command: Omit<CommandOf<'send'>, 'v' | 'op'>,
): Job[] {
  const { feed, id, foreignId, to, notTo, at } = command
  addToDestinations(buffer, destinationsOf(id, foreignId, feed, to).slice(1), id, at)
  const jobs = notTo.map((one) => markRemoved(buffer, one, id, at, [sentMembershipKey(id, one)]))
  return [...jobs, { v: 1, op: 'sent', id, at }]
}

/** Removes an activity from every feed that has it, and deletes its content at once. */
export async function erase(
  store: StoreReads,
  buffer: WriteBuffer,
  { id, at }: CommandOf<'erase'>,
): Promise<Job[]> {
  const feeds = await feedsWith(store, buffer, id)
  await buffer.load(feeds.flatMap((feed) => keysToRemove(id, feed)))
  const jobs = feeds.map((feed) =>
    markRemoved(buffer, feed, id, at, [sentMembershipKey(id, feed), postedMembershipKey(id, feed)]),
  )
  // Content begins with its stamp. It is newer if the activity was added again before this command was redelivered.
  if ((buffer.get(activityKey(id)) ?? '') < at) setContent(buffer, id, `${at}\n`)
  return [...jobs, { v: 1, op: 'sent', id }]
}

/** The feeds that have or had an activity. */
export async function feedsWith(
  store: StoreReads,
  buffer: WriteBuffer,
  id: string,
): Promise<FeedId[]> {
  const prefix = `place ${id} `
  const keys = buffer.changedKeys(prefix)
  for await (const entries of scan(store, within(prefix, 0))) {
    for (const [key] of entries) keys.push(key)
  }
  return [...new Set(keys.map(feedOfMembership))]
}
