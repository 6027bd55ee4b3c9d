// Commands become what the store says about activities, feeds and edges, by one rule: of two commands about the same thing the later one
// counts. Timelines follow from that, by the jobs that come out: see timelines/fan-out.ts.

import { stringifyJson } from '@tsq/daemon/json'

import type { Command, CommandOf, Job } from './command.ts'
import { changed, replaced } from '../activity/content.ts'
import { detailsFor } from '../aggregate/details.ts'
import { withMarks } from '../aggregate/marks.ts'
import { EVERYTHING, followed, knows, NOTHING, unfollowed } from '../follows/edge.ts'
import type { FeedId } from '../feed-id.ts'
import { areRemoved, idsIn, removedAt, withId } from '../activity/foreign-ids.ts'
import { addedAt, addedTo, removedFrom } from '../activity/place.ts'
import { Groups } from '../groups.ts'
import { Draft } from '../store/draft.ts'
import {
  activityKey,
  followersOf,
  followingOf,
  foreignKey,
  marksKey,
  postedPlace,
  postedTo,
  readerKey,
  sentPlace,
  within,
} from '../store/keys.ts'
import type { Store } from '../store/store.ts'

/** Writes what the commands say. The jobs must be done some time after it. */
export async function apply(
  store: Store,
  commands: readonly Command[],
  groups = new Groups(),
): Promise<Job[]> {
  // Follows come last, because they look at what is in a feed.
  const about = commands.filter(({ op }) => op !== 'follow' && op !== 'unfollow')
  const edges = commands.filter(({ op }) => op === 'follow' || op === 'unfollow')
  const jobs: Job[] = []
  for (const part of [about, edges]) {
    if (part.length === 0) continue
    const draft = new Draft(store)
    await draft.load(part.flatMap(keysOf))
    for (const command of part) jobs.push(...(await applyOne(store, draft, command, groups)))
    await store.write(draft.changes())
  }
  return jobs
}

function keysOf(command: Command): string[] {
  switch (command.op) {
    case 'add': {
      const { activity, feed, to } = command
      const places = placesOf(activity.id, activity.foreign_id, feed, to)
      return [activityKey(activity.id), ...places.flatMap(({ keys }) => keys)]
    }
    case 'remove':
      return 'id' in command
        ? [postedPlace(command.id, command.feed), sentPlace(command.id, command.feed)]
        : [foreignKey(command.feed, command.foreignId)]
    case 'replace':
      return [activityKey(command.activity.id)]
    case 'change':
      return [activityKey(command.id)]
    case 'mark':
      return [marksKey(command.feed)]
    case 'visit':
      return [readerKey(command.feed)]
    case 'send': {
      const { id, foreignId, feed, to, notTo } = command
      const places = placesOf(id, foreignId, feed, [...to, ...notTo])
      return [activityKey(id), ...places.flatMap(({ keys }) => keys)]
    }
    case 'follow':
    case 'unfollow':
      break
  }
  return [followingOf(command.source) + command.target]
}

async function applyOne(
  store: Store,
  draft: Draft,
  command: Command,
  groups: Groups,
): Promise<Job[]> {
  switch (command.op) {
    case 'add':
      return add(draft, command, groups)
    case 'remove':
      return remove(draft, command)
    case 'replace':
      return say(draft, command.activity.id, (old) => replaced(old, command.activity, command.at))
    case 'change':
      return say(draft, command.id, (old) => changed(old, command.set, command.unset, command.at))
    case 'send':
      return send(draft, command)
    case 'mark': {
      const key = marksKey(command.feed)
      draft.set(key, withMarks(draft.get(key), command))
      return []
    }
    case 'visit': {
      const key = readerKey(command.feed)
      if ((draft.get(key) ?? '') < command.at) draft.set(key, command.at)
      return [{ v: 1, op: 'visited', feed: command.feed }]
    }
    case 'follow':
    case 'unfollow':
      break
  }
  return follow(store, draft, command)
}

/** A feed that an activity is added to. */
interface Place {
  readonly key: string
  readonly foreign: string | undefined
  readonly keys: readonly string[]
  /** The feed that it is sent from; empty where it is posted. */
  readonly origin: string
}

function placesOf(
  id: string,
  foreignId: string | undefined,
  posted: FeedId | undefined,
  to: readonly FeedId[],
): Place[] {
  const place = (key: string, feed: FeedId, origin: string): Place => {
    const foreign = foreignId === undefined ? undefined : foreignKey(feed, foreignId)
    return { key, foreign, origin, keys: foreign === undefined ? [key] : [key, foreign] }
  }
  const sent = to.map((feed) => place(sentPlace(id, feed), feed, posted ?? ''))
  return posted === undefined ? sent : [place(postedPlace(id, posted), posted, ''), ...sent]
}

/** Puts the activity where no later command removed it, and says where that is. */
function putInto(draft: Draft, places: readonly Place[], id: string, at: string): Place[] {
  return places.filter(({ key, foreign, origin }) => {
    if (foreign !== undefined) {
      draft.set(foreign, withId(draft.get(foreign), id))
      if (areRemoved(draft.get(foreign), at)) return false
    }
    draft.set(key, addedTo(draft.get(key), at, origin))
    return draft.get(key)!.startsWith(`+${at}`)
  })
}

function add(draft: Draft, { activity, feed, to, at }: CommandOf<'add'>, groups: Groups): Job[] {
  const { id, foreign_id: foreignId } = activity
  const places = putInto(draft, placesOf(id, foreignId, feed, to), id, at)
  const key = activityKey(id)
  const old = draft.get(key)
  if (places.length > 0) draft.set(key, replaced(old, activity, at))
  const sent: Job = { v: 1, op: 'sent', id, at }
  if (feed === undefined) return [sent]
  if (places.some((place) => place.key === postedPlace(id, feed))) {
    const details = detailsFor(groups, stringifyJson(activity), at)
    draft.set(postedTo(feed) + id, at + details(feed))
  }
  const job: Job = { v: 1, op: 'readers', feed, id, at }
  // A command that sends it may have come first.
  return to.length === 0 && old === undefined ? [job] : [job, sent]
}

async function remove(draft: Draft, command: CommandOf<'remove'>): Promise<Job[]> {
  const { feed, at } = command
  if ('id' in command) return removeOne(draft, feed, command.id, at)
  const foreign = foreignKey(feed, command.foreignId)
  draft.set(foreign, removedAt(draft.get(foreign), at))
  const ids = idsIn(draft.get(foreign))
  await draft.load(ids.flatMap((id) => [postedPlace(id, feed), sentPlace(id, feed)]))
  return ids.flatMap((id) => removeOne(draft, feed, id, at))
}

function removeOne(draft: Draft, feed: FeedId, id: string, at: string): Job[] {
  removePlace(draft, sentPlace(id, feed), at)
  removePlace(draft, postedPlace(id, feed), at)
  if (addedAt(draft.get(postedPlace(id, feed))) === undefined) {
    draft.set(postedTo(feed) + id, undefined)
  }
  return [
    { v: 1, op: 'readers', feed, id, at },
    { v: 1, op: 'sent', id, at },
  ]
}

function removePlace(draft: Draft, key: string, at: string): void {
  draft.set(key, removedFrom(draft.get(key), at))
}

function say(draft: Draft, id: string, change: (old: string | undefined) => string): Job[] {
  const key = activityKey(id)
  draft.set(key, change(draft.get(key)))
  return []
}

function send(draft: Draft, command: CommandOf<'send'>): Job[] {
  const { feed, id, foreignId, to, notTo, at } = command
  const places = placesOf(id, foreignId, feed, to).slice(1)
  putInto(draft, places, id, at)
  for (const one of notTo) removePlace(draft, sentPlace(id, one), at)
  const key = activityKey(id)
  draft.set(key, changed(draft.get(key), {}, [], at))
  return [{ v: 1, op: 'sent', id, at }]
}

async function follow(
  store: Store,
  draft: Draft,
  command: CommandOf<'follow'> | CommandOf<'unfollow'>,
): Promise<Job[]> {
  const { source, target, at } = command
  const key = followingOf(source) + target
  const old = draft.get(key) ?? ''
  if (!knows(old, at)) {
    const edge =
      command.op === 'unfollow'
        ? unfollowed(old, at, command.keep)
        : followed(old, at, await oldestCopied(store, target, command.copy, at))
    draft.set(key, edge)
    draft.set(followersOf(target) + source, edge)
  }
  return [{ v: 1, op: 'edge', source, target }]
}

/** What was posted after the follow does not count: commands may come late, and all at once. */
async function oldestCopied(
  store: Store,
  target: FeedId,
  count: number,
  at: string,
): Promise<string> {
  if (count === 0) return NOTHING
  const prefix = postedTo(target)
  const range = { ...within(prefix, count), isBackward: true }
  for (let left = count; ;) {
    const newest = await store.range(range)
    for (const [key, since] of newest) {
      if (since < at) left -= 1
      if (left === 0) return key.slice(prefix.length)
    }
    if (newest.length < count) return EVERYTHING
    range.before = newest.at(-1)![0]
  }
}
