// `mark_seen` and `mark_read` of a request: true, current or ids.

import { describe } from '../../activity/activity.ts'
import { isId } from '../../activity/ids.ts'
import { type Mark, type Marked, markOfAll, markOfEach, NO_MARK } from '../../aggregate/marks.ts'
import { refuse } from '../../feed-error.ts'
import type { FeedId } from '../../feed-id.ts'
import { parseFlag } from '../clients/spellings.ts'
import type { Params } from '../params.ts'
import type { Context } from '../route.ts'

/** Builds the marks for one kind of feed. */
interface Markable {
  readonly shown: readonly { readonly id: string }[]
  readonly all: () => Mark
  readonly some: (ids: readonly string[]) => Mark
}

/** Whether the request marks anything. */
export function isMarking(params: Params): boolean {
  return ['mark_seen', 'mark_read'].some(
    (name) => parseFlag(params.text(name) ?? 'false') !== false,
  )
}

/** Marks the groups that the request asks for. `all` has the newest first. */
export function markGroups(
  context: Context,
  params: Params,
  feed: FeedId,
  { all, shown }: { readonly all: readonly Marked[]; readonly shown: readonly Marked[] },
): Promise<void> {
  return mark(context, params, feed, {
    shown,
    all: () => markOfAll(all, Date.now()),
    some: (ids) => markOfEach(all.filter(({ id }) => ids.includes(id))),
  })
}

/** Marks activities of a flat feed. Rankings read the marks as `is_seen` and `is_read`. */
export async function markActivities(
  context: Context,
  params: Params,
  feed: FeedId,
  shown: Markable['shown'],
): Promise<void> {
  if (!isMarking(params)) return
  const now = context.stamps.next()
  // Only the newest marks are kept, so invented ids in the future would displace all others permanently.
  const counts = (id: string): boolean => id < now || shown.some((one) => one.id === id)
  await mark(context, params, feed, {
    shown,
    all: () => ({ all: now, groups: {} }),
    some: (ids) => markOfEach(ids.filter(counts).map((id) => ({ id, updatedAt: id }))),
  })
}

async function mark(
  { queue }: Context,
  params: Params,
  feed: FeedId,
  markable: Markable,
): Promise<void> {
  const seen = markIn(params, 'mark_seen', markable)
  const read = markIn(params, 'mark_read', markable)
  if (seen === NO_MARK && read === NO_MARK) return
  await queue.submit([{ op: 'mark', feed, seen, read }])
}

function markIn(params: Params, name: string, { shown, all, some }: Markable): Mark {
  const text = params.text(name) ?? 'false'
  const flag = parseFlag(text)
  if (flag === false) return NO_MARK
  if (flag === true || text === 'all') return all()
  const ids = text === 'current' ? shown.map(({ id }) => id) : text.split(',')
  const wrong = ids.find((id) => !isId(id))
  if (wrong !== undefined) refuse(`${name} must be true, current or ids, not ${describe(wrong)}`)
  return some(ids)
}
