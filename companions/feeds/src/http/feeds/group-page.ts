import { describe } from '../../activity/activity.ts'
import { isMarked, type Mark, readMarks } from '../../aggregate/marks.ts'
import { type ActivityGroup, readGroups } from '../../aggregate/read-groups.ts'
import { refuse } from '../../feed-error.ts'
import type { FeedId } from '../../feed-id.ts'
import { isId, timeOfId } from '../../activity/ids.ts'
import { marksKey } from '../../store/keys.ts'
import { formatTime } from '../../activity/time.ts'
import type { Page } from '../../timelines/timeline.ts'
import { discardedActors } from './discarding.ts'
import { isMarking, markGroups } from './marking.ts'
import { enrichmentOf, pageUrl, resultsOf } from './results.ts'
import type { Call, Context } from '../route.ts'

/** A page of an aggregated or notification feed. The seen and read state is that from before this request's marks. */
export async function readGroupPage(
  context: Context,
  call: Call,
  feed: FeedId,
  page: Page,
): Promise<string> {
  const { store, groups } = context
  const isNotification = groups.of(feed).type === 'notification'
  if (!isNotification && isMarking(call.params)) call.params.ignore('mark_seen', 'mark_read')
  const enrichment = enrichmentOf(call)
  const all = await readGroups(context, feed, discardedActors(call.params))
  const start = startOf(all, page, call.params.text('after'))
  const end = endOf(all, page)
  const shown = all.slice(start, Math.min(end, start + page.limit))
  const [value] = isNotification ? await store.get([marksKey(feed)]) : []
  const { seen, read } = readMarks(value)
  const results = await Promise.all(
    shown.map(async (group) => {
      const state = isNotification
        ? { is_seen: isMarked(seen, group), is_read: isMarked(read, group) }
        : {}
      const fields = JSON.stringify({ ...fieldsOf(group), ...state })
      const activities = await resultsOf(context, group.entries, enrichment)
      return `${fields.slice(0, -1)},"activities":[${activities.join(',')}]}`
    }),
  )
  const last = start + page.limit < end ? shown.at(-1) : undefined
  const bounds = call.params.repeat(['id_gt', 'id_gte'])
  const next =
    last &&
    pageUrl(call, feed, `id_lt=${last.id}&limit=${page.limit}&after=${last.updatedAt}${bounds}`)
  const body = `"results":[${results.join(',')}],"next":${JSON.stringify(next ?? '')}`
  if (!isNotification) return body
  await markGroups(context, call.params, feed, { all, shown })
  const unmarked = (of: Mark): number => all.filter((group) => !isMarked(of, group)).length
  return `${body},"unseen":${unmarked(seen)},"unread":${unmarked(read)}`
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
 * A page starts after the last group of the previous page.
 *
 * @param lastStamp that group's `updatedAt`, from `next`. The group may since have moved to the top or been removed.
 */
function startOf(
  all: readonly ActivityGroup[],
  { offset = 0, before, upTo }: Page,
  lastStamp: string | undefined,
): number {
  if (lastStamp !== undefined) {
    if (!isId(lastStamp)) refuse(`invalid after ${describe(lastStamp)}: use the next of a page`)
    return all.filter(({ updatedAt }) => updatedAt >= lastStamp).length + offset
  }
  const named = before ?? upTo
  if (named === undefined) return offset
  return indexOf(all, named) + (before === undefined ? 0 : 1) + offset
}

function endOf(all: readonly ActivityGroup[], { after, from }: Page): number {
  if (after !== undefined) return indexOf(all, after)
  return from === undefined ? all.length : indexOf(all, from) + 1
}

function indexOf(all: readonly ActivityGroup[], group: string): number {
  const at = all.findIndex(({ id }) => id === group)
  return at === -1 ? refuse(`the feed has no group ${group}; it may have been removed`) : at
}
