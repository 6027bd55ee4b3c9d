// Imports activities and follows.

import { isObject } from '@tsq/protocol'

import { describe, requireFeed } from '../../activity/activity.ts'
import { areRemoved } from '../../activity/foreign-ids.ts'
import { timeOfId } from '../../activity/ids.ts'
import { addedAt, removedAt } from '../../activity/membership.ts'
import { isErasedAfter } from '../../commands/intents.ts'
import { refuse } from '../../feed-error.ts'
import { followedAt, isFollowing } from '../../follows/edge.ts'
import type { Submitted } from '../../queue/queue.ts'
import { followingOf, foreignKey, intentsKey, postedMembershipKey } from '../../store/keys.ts'
import { batchOf, fieldsOf } from '../body.ts'
import { parseNow } from '../feeds/adding.ts'
import { DEFAULT_COPIED, follow } from '../feeds/follow-routes.ts'
import type { Context } from '../route.ts'
import { nowMicros, requirePast, type Result, stampAt } from './stamps.ts'

const FOLLOW_FIELDS = ['feed_id', 'target_id', 'created_at', 'updated_at', 'activity_copy_limit']

/** Each activity counts as added at its `time`, or now if that is in the future. */
export async function importActivities(context: Context, given: unknown): Promise<Result[]> {
  const { store, queue, limits, stamps } = context
  const now = nowMicros(context)
  const commands = batchOf(given, 'activities', limits.activitiesPerAdd, (one) => {
    const fields = fieldsOf(one, ['feed', 'activity'], 'an item')
    const feed = requireFeed(fields['feed'])
    const activity = parseNow(context, requireOriginal(fields['activity']))
    const micros = timeOfId(activity.id)
    const at = micros > now ? stamps.next() : stampAt(micros, `${feed} ${activity.id}`)
    const to = (activity.to ?? []).filter((target) => target !== feed)
    return { op: 'add', feed, activity, to, at } as const
  })
  const keys = commands.map(({ activity, feed }) => postedMembershipKey(activity.id, feed))
  const [memberships, foreignIds, intents] = await Promise.all([
    store.get(keys),
    store.get(commands.map(({ activity, feed }) => foreignKey(feed, activity.foreign_id ?? ''))),
    store.get(commands.map(({ activity }) => intentsKey(activity.id))),
  ])
  const erased = await Promise.all(
    commands.map(({ activity, at }, index) =>
      isErasedAfter(store, activity.id, intents[index], at),
    ),
  )
  const statuses = commands.map(({ at }, index): Result['status'] => {
    if (addedAt(memberships[index]) !== undefined) return 'exists'
    const isRemoved = (removedAt(memberships[index]) ?? '') > at || erased[index]!
    return isRemoved || areRemoved(foreignIds[index], at) ? 'deleted' : 'imported'
  })
  const results = await applyNew(queue, commands, keys, statuses)
  return results.map((result, index) => ({ id: commands[index]!.activity.id, ...result }))
}

function requireOriginal(given: unknown): unknown {
  if (!isObject(given)) refuse(`activity must be an object, not ${describe(given)}`)
  const { time, origin } = given
  if (!time) refuse('time is required')
  if (origin) {
    refuse(
      `the activity came from following ${describe(origin)}; import it into that feed, and import the follow`,
    )
  }
  return given
}

export async function importFollows(context: Context, given: unknown): Promise<Result[]> {
  const { store, queue, limits } = context
  const now = nowMicros(context)
  const commands = batchOf(given, 'follows', limits.followsPerCall, (one) => {
    const fields = fieldsOf(one, FOLLOW_FIELDS, 'a follow')
    const command = follow(
      context,
      requireFeed(fields['feed_id']),
      { ...fields, target: fields['target_id'] },
      Math.min(DEFAULT_COPIED, limits.copied),
    )
    const name = `${command.source} ${command.target}`
    return { ...command, at: stampAt(requirePast(fields, 'created_at', now), name) }
  })
  const keys = commands.map(({ source, target }) => followingOf(source) + target)
  const statuses = (await store.get(keys)).map((edge = '', index): Result['status'] => {
    if (isFollowing(edge)) return 'exists'
    return followedAt(edge) > commands[index]!.at ? 'deleted' : 'imported'
  })
  return applyNew(queue, commands, keys, statuses)
}

/** Applies the commands with the status `imported`. Of those with one key, only the first counts. */
async function applyNew(
  queue: Context['queue'],
  commands: readonly Submitted[],
  keys: readonly string[],
  statuses: readonly Result['status'][],
): Promise<Result[]> {
  const chosen = new Map<string, Submitted>()
  const results = statuses.map((status, index): Result => {
    if (chosen.has(keys[index]!)) return { status: 'exists' }
    if (status === 'imported') chosen.set(keys[index]!, commands[index]!)
    return { status }
  })
  await queue.apply([...chosen.values()])
  return results
}
