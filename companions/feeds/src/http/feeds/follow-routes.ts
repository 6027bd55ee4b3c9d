import type { Route } from '@tsq/daemon'

import { describe, requireFeed } from '../../activity/activity.ts'
import { isId, timeOfId } from '../../activity/ids.ts'
import { formatTime } from '../../activity/time.ts'
import type { CommandBody } from '../../commands/command.ts'
import { FeedError, forbid, refuse } from '../../feed-error.ts'
import { type FeedId, slugOf } from '../../feed-id.ts'
import { countFollowers, countFollowing, followers, following } from '../../follows/follow.ts'
import { batchOf, bodyOf, fieldsOf, flagOf } from '../body.ts'
import { type Call, type Context, type Endpoint, feedIn, MAX_OFFSET, route } from '../route.ts'

export const DEFAULT_COPIED = 100
const DEFAULT_LISTED = 25
const MAX_LISTED = 1_000
const LIST_PARAMETERS = ['limit', 'offset', 'filter', 'after']

/** Follows, unfollows, and their lists and counts. */
export function followRoutes(context: Context): Route[] {
  const path = 'feed/:slug/:user/following/'
  const endpoints: Omit<Endpoint, 'resource'>[] = [
    { method: 'POST', path, handle: followOne },
    {
      method: 'DELETE',
      path: `${path}:target/`,
      parameters: ['keep_history'],
      handle: unfollowOne,
    },
    {
      method: 'GET',
      path,
      parameters: LIST_PARAMETERS,
      handle: (_, call) => list(context, call, following),
    },
    {
      method: 'GET',
      path: 'feed/:slug/:user/followers/',
      parameters: LIST_PARAMETERS,
      handle: (_, call) => list(context, call, followers),
    },
    {
      method: 'GET',
      path: 'stats/follow/',
      parameters: ['followers', 'following', 'followers_slugs', 'following_slugs'],
      handle: statistics,
    },
    {
      method: 'POST',
      path: 'follow_many/',
      isServerOnly: true,
      parameters: ['activity_copy_limit'],
      handle: followMany,
    },
    { method: 'POST', path: 'unfollow_many/', isServerOnly: true, handle: unfollowMany },
  ]
  return endpoints.map((endpoint) =>
    route(context, { ...endpoint, resource: 'follower', allowsBacklog: true }),
  )
}

async function followOne(context: Context, { request, user }: Call): Promise<string> {
  const { queue, groups, limits } = context
  const body = fieldsOf(bodyOf(request), ['target', 'target_token', 'activity_copy_limit'])
  const command = follow(context, feedIn(request), body, Math.min(DEFAULT_COPIED, limits.copied))
  if (user !== undefined && !groups.allows(user, 'follow', command.target)) {
    forbid(
      `the token has no permission to follow ${command.target}; follow it with a server token, or set permissions.follow of the group ${slugOf(command.target)}`,
    )
  }
  await queue.submit([command])
  return ''
}

async function unfollowOne({ queue }: Context, { request, params }: Call): Promise<string> {
  const target = requireFeed(request.params['target'])
  const keep = params.flag('keep_history')
  await queue.submit([{ op: 'unfollow', source: feedIn(request), target, keep }])
  return ''
}

async function followMany(context: Context, { request, params }: Call): Promise<string> {
  const { queue, limits } = context
  const copied = params.count('activity_copy_limit', Math.min(DEFAULT_COPIED, limits.copied))
  if (copied > limits.copied) {
    // Stream's text, since a Ruby program can tell this error from others only by it.
    refuse(`activity_copy_limit must be a non-negative number not greater than ${limits.copied}`)
  }
  const commands = batchOf(bodyOf(request), 'follows', limits.followsPerCall, (given) => {
    const one = fieldsOf(given, ['source', 'target', 'activity_copy_limit'], 'a follow')
    return follow(context, requireFeed(one['source']), one, copied)
  })
  await queue.submit(commands)
  return ''
}

async function unfollowMany({ queue, limits }: Context, { request }: Call): Promise<string> {
  const commands = batchOf(
    bodyOf(request),
    'unfollows',
    limits.followsPerCall,
    (given): CommandBody => {
      const one = fieldsOf(given, ['source', 'target', 'keep_history'], 'an unfollow')
      const [source, target] = [requireFeed(one['source']), requireFeed(one['target'])]
      return { op: 'unfollow', source, target, keep: flagOf(one, 'keep_history') }
    },
  )
  await queue.submit(commands)
  return ''
}

/** @throws {FeedError} `InputException`, `FeedConfigException` */
export function follow(
  { groups, limits }: Context,
  source: FeedId,
  given: Record<string, unknown>,
  copied: number,
): Extract<CommandBody, { op: 'follow' }> {
  const target = requireFeed(given['target'])
  if (source === target) refuse(`${source} cannot follow itself`)
  const { type } = groups.of(target)
  if (type !== 'flat') {
    throw new FeedError(
      'FeedConfigException',
      `${target} cannot be followed: its type is ${type}, not flat`,
    )
  }
  const copy = given['activity_copy_limit'] ?? copied
  if (typeof copy !== 'number' || !Number.isInteger(copy) || copy < 0 || copy > limits.copied) {
    refuse(
      `activity_copy_limit must be an integer from 0 to ${limits.copied}, not ${describe(copy)}`,
    )
  }
  return { op: 'follow', source, target, copy }
}

async function list(
  { store }: Context,
  { request, params }: Call,
  read: typeof following,
): Promise<string> {
  const among = params.list('filter').map(requireFeed)
  const after = params.text('after')
  const limit = params.count('limit', DEFAULT_LISTED, MAX_LISTED)
  const follows = await read(store, feedIn(request), {
    limit,
    offset: params.count('offset', 0, MAX_OFFSET),
    ...(after !== undefined && { after: isId(after) ? after : requireFeed(after) }),
    ...(among.length > 0 && { among }),
  })
  const results = follows.map(({ source, target, since }) => {
    const at = formatTime(timeOfId(since))
    return { feed_id: source, target_id: target, created_at: at, updated_at: at }
  })
  const last = follows[limit - 1]
  const path = request.url.split('?', 1)[0]
  const next = last && `${path}?limit=${limit}&after=${last.since}${params.repeat(['filter'])}`
  return `"results":${JSON.stringify(results)},"next":${JSON.stringify(next ?? '')}`
}

async function statistics({ store }: Context, { params }: Call): Promise<string> {
  const count = async (
    side: string,
    other: string,
    read: typeof countFollowers,
  ): Promise<object> => {
    const feed = requireFeed(params.text(side) ?? params.text(other))
    const slugs = params.list(`${side}_slugs`)
    const invalid = slugs.find((slug) => !/^\w+$/.test(slug))
    if (invalid !== undefined) refuse(`invalid group name ${describe(invalid)} in ${side}_slugs`)
    return { feed, count: await read(store, feed, slugs) }
  }
  const results = {
    followers: await count('followers', 'following', countFollowers),
    following: await count('following', 'followers', countFollowing),
  }
  return `"results":${JSON.stringify(results)}`
}
