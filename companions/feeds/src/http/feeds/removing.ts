// The commands that remove activities from one feed, however they got there.

import { idSuffixOf } from '../../activity/ids.ts'
import { type Member, membersOf, ownMembers } from '../../aggregate/members.ts'
import { readGroups } from '../../aggregate/read-groups.ts'
import type { CommandBody } from '../../commands/command.ts'
import type { FeedId } from '../../feed-id.ts'
import { followingOf, within } from '../../store/keys.ts'
import { type FeedEntry, type Page, readEntries, readTexts } from '../../timelines/timeline.ts'
import { maxTimelineEntries } from '../../timelines/trimmer.ts'
import { type Context, requireCurrent } from '../route.ts'

/** @param id of an activity or a group. */
export async function removalsById(
  context: Context,
  feed: FeedId,
  id: string,
): Promise<CommandBody[]> {
  const { store, groups } = context
  if (groups.of(feed).type !== 'flat' && (await readTexts(store, [id]))[0] === undefined) {
    await requireCurrent(context)
    const group = (await readGroups(context, feed)).find((one) => one.id === id)
    if (group !== undefined) return removalsOfGroup(context, feed, group.key)
  }
  const page = { from: id, upTo: id, limit: 1 }
  if ((await read(context, feed, page)).length === 0) await awaitFollowed(context, feed)
  const followed = await read(context, feed, { ...page, only: 'followed' })
  return [removal(feed, id, followed.length > 0)]
}

export async function removalsByForeignId(
  context: Context,
  feed: FeedId,
  foreignId: string,
): Promise<CommandBody[]> {
  const suffix = idSuffixOf(foreignId)
  await awaitFollowed(context, feed)
  const followed = await read(context, feed, { only: 'followed' })
  return [
    { op: 'remove', feed, foreignId },
    ...followed.filter(({ id }) => id.endsWith(suffix)).map(({ id }) => removal(feed, id, true)),
  ]
}

/** A feed's own activities can be removed unseen. One from a followed feed must be found, and may still be queued. */
async function awaitFollowed(context: Context, feed: FeedId): Promise<void> {
  const edges = await context.store.range(within(followingOf(feed), 1))
  if (edges.length > 0) await requireCurrent(context)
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
