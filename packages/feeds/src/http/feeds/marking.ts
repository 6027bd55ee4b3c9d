// `mark_seen` and `mark_read` of a request: true, current or ids.

import type { HttpRequest } from '@tsq/daemon'

import { activityId, isId } from '../activity/ids.ts'
import { type Mark, type Marked, markOfAll, markOfEach, NO_MARK } from '../aggregate/marks.ts'
import { refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import type { Context } from './route.ts'

/** What can be marked in a feed. */
interface Markable {
  readonly shown: readonly { readonly id: string }[]
  readonly all: () => Mark
  readonly some: (ids: readonly string[]) => Mark
}

/** Whether somebody marks what he reads. */
export function isMarking({ query }: HttpRequest): boolean {
  return query.has('mark_seen') || query.has('mark_read')
}

/** Marks the groups that the request asks for. `all` has the newest first. */
export function markGroups(
  context: Context,
  request: HttpRequest,
  feed: FeedId,
  { all, shown }: { readonly all: readonly Marked[]; readonly shown: readonly Marked[] },
): Promise<void> {
  return mark(context, request, feed, {
    shown,
    all: () => markOfAll(all, Date.now()),
    some: (ids) => markOfEach(all.filter(({ id }) => ids.includes(id))),
  })
}

/** The same for activities that stand alone: a score may ask for it. */
export async function markActivities(
  context: Context,
  request: HttpRequest,
  feed: FeedId,
  shown: Markable['shown'],
): Promise<void> {
  if (!isMarking(request)) return
  const now = activityId(Date.now() * 1_000, undefined)
  // Only the newest marks are kept. Made-up ids in the future would keep out all others for good.
  const counts = (id: string): boolean => id < now || shown.some((one) => one.id === id)
  await mark(context, request, feed, {
    shown,
    all: () => ({ all: now, groups: {} }),
    some: (ids) => markOfEach(ids.filter(counts).map((id) => ({ id, updatedAt: id }))),
  })
}

async function mark(
  { queue }: Context,
  request: HttpRequest,
  feed: FeedId,
  markable: Markable,
): Promise<void> {
  const seen = markIn(request, 'mark_seen', markable)
  const read = markIn(request, 'mark_read', markable)
  if (seen === NO_MARK && read === NO_MARK) return
  await queue.give([{ op: 'mark', feed, seen, read }])
}

function markIn(request: HttpRequest, name: string, { shown, all, some }: Markable): Mark {
  const text = request.query.get(name) ?? ''
  if (text === '' || text === 'false') return NO_MARK
  if (text === 'true' || text === 'all') return all()
  const ids = text === 'current' ? shown.map(({ id }) => id) : text.split(',')
  const wrong = ids.find((id) => !isId(id))
  if (wrong !== undefined) refuse(`${name} must be true, current or ids, not ${wrong}`)
  return some(ids)
}
