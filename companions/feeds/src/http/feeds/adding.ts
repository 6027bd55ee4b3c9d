import { stringifyJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import { type Activity, parseActivity } from '../../activity/activity.ts'
import { timeOfId } from '../../activity/ids.ts'
import { addedAt, originOf } from '../../activity/membership.ts'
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
  const { groups, limits } = context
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
  await write(context, feed, user, distinct)
  const results = activities.map((activity) => withOrigin(responseJson(stringifyJson(activity))))
  return isBatch ? `"activities":[${results.join(',')}]` : withoutBraces(results[0]!)
}

/**
 * An `add` command is right whatever is queued before it, but notifies readers again. So an activity that the feed has
 * already gets only its changes, provided that the store is current.
 */
async function write(
  context: Context,
  feed: FeedId,
  user: string | undefined,
  activities: readonly Activity[],
): Promise<void> {
  const { queue } = context
  const additions = activities.map((activity): CommandBody => ({
    op: 'add',
    feed,
    activity,
    to: targetsOf(activity, feed),
  }))
  const found = await findAll(context, feed, user, activities)
  if (found.every((one) => one === undefined)) return queue.submit(additions)
  if (!(await queue.isCurrent())) return queue.submitLate(additions)
  await context.catchUp()
  const current = await findAll(context, feed, user, activities)
  const commands = await Promise.all(
    activities.map(async (activity, at): Promise<CommandBody[]> => {
      const old = current[at]
      if (old === undefined) return [additions[at]!]
      if (old.text === stringifyJson(activity)) return []
      return [...(await retarget(context, feed, activity, old)), { op: 'replace', activity }]
    }),
  )
  return queue.submit(commands.flat())
}

/** An activity that a feed has. */
interface Posted {
  readonly text: string
  /** The stamp of its addition. */
  readonly since: string
}

/** @throws {FeedError} `NotAllowedException` if an activity would replace that of another user. */
async function findAll(
  { store }: Context,
  feed: FeedId,
  user: string | undefined,
  activities: readonly Activity[],
): Promise<(Posted | undefined)[]> {
  const ids = activities.map(({ id }) => id)
  const [memberships, texts] = await Promise.all([
    store.get(ids.map((id) => postedMembershipKey(id, feed))),
    readTexts(store, ids),
  ])
  return Promise.all(
    activities.map(async (activity, at) => {
      const [text, since] = [texts[at], addedAt(memberships[at])]
      if (text === undefined) return undefined
      const isRepeat = since !== undefined && text === stringifyJson(activity)
      if (!isRepeat) await checkOwner(store, user, activity.id)
      return since === undefined ? undefined : { text, since }
    }),
  )
}

function targetsOf({ to = [] }: Activity, feed: FeedId): FeedId[] {
  return to.filter((one) => one !== feed)
}

/** Targets that have the activity are left alone, so they are not notified again. */
async function retarget(
  { store }: Context,
  feed: FeedId,
  activity: Activity,
  old: Posted,
): Promise<CommandBody[]> {
  const { id, foreign_id: foreignId } = activity
  const targets = targetsOf(activity, feed)
  const notTo = ((JSON.parse(old.text) as Activity).to ?? []).filter(
    (one) => !targets.includes(one),
  )
  const memberships = await store.get(targets.map((one) => sentMembershipKey(id, one)))
  const to = targets.filter((_, at) => {
    const since = addedAt(memberships[at])
    // The targets of an earlier addition lost the activity with the next one.
    return since === undefined || (originOf(memberships[at]!) === feed && since < old.since)
  })
  if (to.length + notTo.length === 0) return []
  return [{ op: 'send', feed, id, ...(foreignId !== undefined && { foreignId }), to, notTo }]
}
