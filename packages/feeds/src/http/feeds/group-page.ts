import type { HttpRequest } from '@tsq/daemon'

import { isMarked, type Mark, readMarks } from '../aggregate/marks.ts'
import { type ActivityGroup, readGroups } from '../aggregate/read-groups.ts'
import { refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import { isId, timeOfId } from '../activity/ids.ts'
import { marksKey } from '../store/keys.ts'
import { formatTime } from '../activity/time.ts'
import type { Page } from '../timelines/timeline.ts'
import { markGroups } from './marking.ts'
import { resultsOf } from './results.ts'
import { BASE, type Context } from './route.ts'

/** A page of a feed in which activities stand together. Notification feeds say what is new in it, as it was before this reading. */
export async function readGroupPage(
  context: Context,
  request: HttpRequest,
  feed: FeedId,
  page: Page,
): Promise<string> {
  const { store, pulled, groups, limits } = context
  const isNotification = groups.of(feed).type === 'notification'
  const all = await readGroups(store, groups, feed, limits.timelineEntries, await pulled.of(feed))
  const start = startOf(all, page, request.query.get('after'))
  const shown = all.slice(start, start + page.limit)
  const [value] = isNotification ? await store.get([marksKey(feed)]) : []
  const { seen, read } = readMarks(value)
  const results = await Promise.all(
    shown.map(async (group) => {
      const state = isNotification
        ? { is_seen: isMarked(seen, group), is_read: isMarked(read, group) }
        : {}
      const fields = JSON.stringify({ ...fieldsOf(group), ...state })
      const activities = await resultsOf(store, group.entries)
      return `${fields.slice(0, -1)},"activities":[${activities.join(',')}]}`
    }),
  )
  const last = start + page.limit < all.length ? shown.at(-1) : undefined
  const next =
    last === undefined
      ? ''
      : `${BASE}feed/${feed.replace(':', '/')}/?id_lt=${last.id}&limit=${page.limit}&after=${last.updatedAt}`
  const answer = `"results":[${results.join(',')}],"next":"${next}"`
  if (!isNotification) return answer
  await markGroups(context, request, feed, { all, shown })
  const unmarked = (of: Mark): number => all.filter((group) => !isMarked(of, group)).length
  return `${answer},"unseen":${unmarked(seen)},"unread":${unmarked(read)}`
}

function fieldsOf(group: ActivityGroup): object {
  return {
    id: group.id,
    group: group.key,
    verb: group.verb,
    activity_count: group.count,
    actor_count: group.actors,
    created_at: formatTime(timeOfId(group.createdAt)),
    updated_at: formatTime(timeOfId(group.updatedAt)),
  }
}

/**
 * A page begins behind the group that the last one ended with.
 *
 * @param lastStamp says where that group stood, and comes from `next`. It may have moved to the top since, or be gone.
 */
function startOf(
  all: readonly ActivityGroup[],
  { offset = 0, before, after, from, upTo }: Page,
  lastStamp: string | undefined,
): number {
  if (after !== undefined || from !== undefined) refuse('groups are paged by id_lt or offset')
  if (lastStamp !== undefined) {
    if (!isId(lastStamp)) refuse(`after ${lastStamp} does not come from the next of a page`)
    return all.filter(({ updatedAt }) => updatedAt >= lastStamp).length + offset
  }
  const named = before ?? upTo
  if (named === undefined) return offset
  const at = all.findIndex(({ id }) => id === named)
  if (at === -1) refuse(`there is no group ${named} in the feed any more`)
  return at + (before === undefined ? 0 : 1) + offset
}
