// The commands that remove activities from one feed, however they got there.

import { idSuffixOf } from '../../activity/ids.ts'
import { type Member, membersOf, ownMembers } from '../../aggregate/members.ts'
import { readGroups } from '../../aggregate/read-groups.ts'
import type { CommandBody } from '../../commands/command.ts'
import type { FeedId } from '../../feed-id.ts'
import { activityKey, followingOf, within } from '../../store/keys.ts'
import { type FeedEntry, type Page, readEntries, readTexts } from '../../timelines/timeline.ts'
import { maxTimelineEntries } from '../../timelines/trimmer.ts'
import type { Context } from '../route.ts'

/** @param id of an activity or a group. */
export async function removalsById(
  context: Context,
  feed: FeedId,
  id: string,
): Promise<CommandBody[]> {
  const { store, groups } = context
  if (groups.of(feed).type !== 'flat' && (await readTexts(store, [id]))[0] === undefined) {
    const group = (await readGroups(context, feed)).find((one) => one.id === id)
    if (group !== undefined) return removalsOfGroup(context, feed, group.key)
  }
  const followed = await read(context, feed, { only: 'followed', from: id, upTo: id, limit: 1 })
  return [removal(feed, id, followed.length > 0 || (await mayArrive(context, feed, id)))]
}

/** An activity that the store has never had may still be queued for a feed that this one follows. */
async function mayArrive({ store }: Context, feed: FeedId, id: string): Promise<boolean> {
  const [content] = await store.get([activityKey(id)])
  return content === undefined && (await store.range(within(followingOf(feed), 1))).length > 0
}

export async function removalsByForeignId(
  context: Context,
  feed: FeedId,
  foreignId: string,
): Promise<CommandBody[]> {
  const suffix = idSuffixOf(foreignId)
  const followed = await read(context, feed, { only: 'followed' })
  return [
    { op: 'remove', feed, foreignId },
    ...followed.filter(({ id }) => id.endsWith(suffix)).map(({ id }) => removal(feed, id, true)),
  ]
}

/** Includes the members that are too old to be shown, which would otherwise take the others' place. */
async function removalsOfGroup(
  context: Context,
  feed: FeedId,
  key: string,
): Promise<CommandBody[]> {
  const { store, groups } = context
  const removals = new Map<string, CommandBody>()
  const add = (members: readonly Member[]): void => {
    for (const { entry } of members.filter((one) => one.key === key)) {
      removals.set(entry.id, removal(feed, entry.id, entry.origin !== undefined))
    }
  }
  for await (const chunk of ownMembers(store, groups, feed)) add(chunk)
  add(await membersOf(store, groups, feed, await read(context, feed, { only: 'received' })))
  return [...removals.values()]
}

async function read(
  { store, pulled, limits }: Context,
  feed: FeedId,
  page: Partial<Page>,
): Promise<FeedEntry[]> {
  const limit = maxTimelineEntries(limits.timelineEntries)
  return readEntries(store, feed, { limit, ...page }, await pulled.of(feed))
}

function removal(feed: FeedId, id: string, isFollowed: boolean): CommandBody {
  return { op: 'remove', feed, id, ...(isFollowed && { hide: true }) }
}
