import { isObject } from '@tsq/protocol'

import { type Activity, parseActivity } from '../../activity/activity.ts'
import { timeOfId } from '../../activity/ids.ts'
import { addedAt } from '../../activity/membership.ts'
import { responseJson, withOrigin } from '../../activity/response-format.ts'
import type { CommandBody } from '../../commands/command.ts'
import type { FeedId } from '../../feed-id.ts'
import { postedMembershipKey, sentMembershipKey } from '../../store/keys.ts'
import { readTexts } from '../../timelines/timeline.ts'
import { checkActor, checkOwner, checkTargets } from '../access.ts'
import { batchOf, bodyOf, fieldsOf } from '../body.ts'
import { checkReferences } from '../readable.ts'
import { type Call, type Context, feedIn, withoutBraces } from '../route.ts'

/** An activity without a time gets a microsecond of its own, so the last of a batch is the newest. */
export function parseNow({ limits, stamps }: Context, given: unknown): Activity {
  return parseActivity(given, limits, timeOfId(stamps.next()) / 1_000)
}

/** Adds one activity or a batch. An activity that the feed has already is replaced. */
export async function addActivities(context: Context, { request, user }: Call): Promise<string> {
  const { store, queue, groups, limits } = context
  const feed = feedIn(request)
  const body = bodyOf(request)
  // With a verb, `activities` is a custom field.
  const isBatch = isObject(body) && 'activities' in body && !('verb' in body)
  const parse = (one: unknown): Activity => parseNow(context, one)
  const activities = isBatch
    ? batchOf(
        fieldsOf(body, ['activities'])['activities'],
        'activities',
        limits.activitiesPerAdd,
        parse,
      )
    : [parse(body)]
  for (const { actor, to = [] } of activities) {
    checkActor(user, actor)
    checkTargets(groups, user, to)
  }
  await checkReferences(context, user, activities)
  // If a batch has the same activity twice, the last one wins.
  const distinct = [...new Map(activities.map((one) => [one.id, one])).values()]
  const ids = distinct.map(({ id }) => id)
  const [memberships, texts] = await Promise.all([
    store.get(ids.map((id) => postedMembershipKey(id, feed))),
    readTexts(store, ids),
  ])
  const isUnchanged = (activity: Activity, at: number): boolean =>
    addedAt(memberships[at]) !== undefined && texts[at] === JSON.stringify(activity)
  const commands = await Promise.all(
    distinct.map(async (activity, at): Promise<CommandBody[]> => {
      const old = texts[at]
      const isHere = old !== undefined && addedAt(memberships[at]) !== undefined
      const to = (activity.to ?? []).filter((one) => one !== feed)
      // Unlike `add`, this does not notify readers again. Its intent wins over a removal that is still queued.
      const repeat = { op: 'replace', activity, intent: { feed, isAdded: true, to } } as const
      if (isUnchanged(activity, at)) return [repeat]
      if (old !== undefined) await checkOwner(store, user, activity.id)
      if (!isHere) return [{ op: 'add', feed, activity, to }]
      const oldTo = (JSON.parse(old) as Activity).to ?? []
      const dropped = oldTo.filter((one) => !to.includes(one))
      return [...(await retarget(context, feed, activity, to, dropped)), repeat]
    }),
  )
  if (distinct.every(isUnchanged)) await queue.confirm(commands.flat())
  else await queue.submit(commands.flat())
  const results = activities.map((activity) => withOrigin(responseJson(JSON.stringify(activity))))
  return isBatch ? `"activities":[${results.join(',')}]` : withoutBraces(results[0]!)
}

/** Targets that have the activity are left alone, so they are not notified again. */
async function retarget(
  { store }: Context,
  feed: FeedId,
  { id, foreign_id: foreignId }: Activity,
  targets: readonly FeedId[],
  notTo: readonly FeedId[],
): Promise<CommandBody[]> {
  const memberships = await store.get(targets.map((one) => sentMembershipKey(id, one)))
  const to = targets.filter((_, at) => addedAt(memberships[at]) === undefined)
  if (to.length + notTo.length === 0) return []
  return [{ op: 'send', feed, id, ...(foreignId !== undefined && { foreignId }), to, notTo }]
}
