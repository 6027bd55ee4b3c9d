import type { HttpRequest, Route } from '@tsq/daemon'

import { isObject, requireFeed } from '../activity/activity.ts'
import type { Wish } from '../commands/command.ts'
import { FeedError, refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import { type Asked, countFollows, type Follow, followers, following } from '../follows/follow.ts'
import { timeOfId } from '../activity/ids.ts'
import { formatTime } from '../activity/time.ts'
import { bodyOf, type Context, feedIn, isYes, MAX_OFFSET, numberIn, route } from './route.ts'

const DEFAULT_COPIED = 100
const DEFAULT_LISTED = 25
const MOST_LISTED = 1_000

/** Who follows whom. */
export function followRoutes(context: Context): Route[] {
  const { queue, store, limits } = context
  return [
    route(context, {
      method: 'POST',
      path: 'feed/:slug/:user/following/',
      resource: 'follower',
      action: 'write',
      answer: async (request) => {
        const body = bodyOf(request)
        if (!isObject(body)) refuse('the body must be an object with a target')
        await queue.give([follow(context, feedIn(request), body, DEFAULT_COPIED)])
        return ''
      },
    }),
    route(context, {
      method: 'DELETE',
      path: 'feed/:slug/:user/following/:target/',
      resource: 'follower',
      action: 'delete',
      answer: async (request) => {
        const target = requireFeed(request.params['target'])
        const keep = isYes(request.query.get('keep_history'))
        await queue.give([{ op: 'unfollow', source: feedIn(request), target, keep }])
        return ''
      },
    }),
    route(context, {
      method: 'GET',
      path: 'feed/:slug/:user/following/',
      resource: 'follower',
      action: 'read',
      answer: async (request) => {
        const asked = askedIn(request)
        const found = await following(store, feedIn(request), asked)
        return list(found) + nextOf(request, asked, found.at(asked.limit - 1)?.target)
      },
    }),
    route(context, {
      method: 'GET',
      path: 'feed/:slug/:user/followers/',
      resource: 'follower',
      action: 'read',
      answer: async (request) => {
        const asked = askedIn(request)
        const found = await followers(store, feedIn(request), asked)
        return list(found) + nextOf(request, asked, found.at(asked.limit - 1)?.source)
      },
    }),
    route(context, {
      method: 'GET',
      path: 'stats/follow/',
      resource: 'follower',
      action: 'read',
      answer: (request) => statistics(context, request),
    }),
    route(context, {
      method: 'POST',
      path: 'follow_many/',
      resource: 'follower',
      action: 'write',
      answer: async (request) => {
        const copied = numberIn(request, 'activity_copy_limit', DEFAULT_COPIED, limits.copied)
        const follows = listIn(request, limits.followsPerCall)
        await queue.give(
          follows.map((one) => follow(context, requireFeed(one['source']), one, copied)),
        )
        return ''
      },
    }),
    route(context, {
      method: 'POST',
      path: 'unfollow_many/',
      resource: 'follower',
      action: 'write',
      answer: async (request) => {
        const unfollows = listIn(request, limits.followsPerCall).map((one): Wish => ({
          op: 'unfollow',
          source: requireFeed(one['source']),
          target: requireFeed(one['target']),
          keep: one['keep_history'] === true,
        }))
        await queue.give(unfollows)
        return ''
      },
    }),
  ]
}

function follow(
  { groups, limits }: Context,
  source: FeedId,
  given: Record<string, unknown>,
  copied: number,
): Wish {
  const target = requireFeed(given['target'])
  if (source === target) refuse(`${source} can't follow itself`)
  const { type } = groups.of(target)
  if (type !== 'flat') {
    throw new FeedError('FeedConfigException', `${target} can't be followed: its group is ${type}`)
  }
  const copy = given['activity_copy_limit'] ?? copied
  if (typeof copy !== 'number' || !Number.isInteger(copy) || copy < 0 || copy > limits.copied) {
    refuse(
      `activity_copy_limit ${JSON.stringify(copy)} must be a whole number up to ${limits.copied}`,
    )
  }
  return { op: 'follow', source, target, copy }
}

function listIn(request: HttpRequest, limit: number): Record<string, unknown>[] {
  const body = bodyOf(request)
  if (!Array.isArray(body) || !body.every(isObject)) refuse('the body must be a list of objects')
  if (body.length > limit) refuse(`too many in one call: ${body.length}, the limit is ${limit}`)
  return body
}

function askedIn(request: HttpRequest): Asked {
  const filter = request.query.get('filter') ?? ''
  const after = request.query.get('after') ?? ''
  return {
    limit: numberIn(request, 'limit', DEFAULT_LISTED, MOST_LISTED),
    offset: numberIn(request, 'offset', 0, MAX_OFFSET),
    ...(after === '' ? {} : { after: requireFeed(after) }),
    ...(filter === '' ? {} : { among: filter.split(',').map(requireFeed) }),
  }
}

function list(follows: readonly Follow[]): string {
  const results = follows.map(({ source, target, since }) => {
    const at = formatTime(timeOfId(since))
    return { feed_id: source, target_id: target, created_at: at, updated_at: at }
  })
  return `"results":${JSON.stringify(results)}`
}

/** The address of the feeds behind the last one; empty where there are none. */
function nextOf({ url }: HttpRequest, { limit, among }: Asked, last: FeedId | undefined): string {
  const isEnd = last === undefined || among !== undefined
  const path = url.split('?', 1)[0]
  return `,"next":"${isEnd ? '' : `${path}?limit=${limit}&after=${last}`}"`
}

async function statistics({ store }: Context, { query }: HttpRequest): Promise<string> {
  const feed = requireFeed(query.get('followers') ?? query.get('following'))
  const slugs = (name: string): string[] => (query.get(name) ?? '').split(',').filter(Boolean)
  const counts = await countFollows(store, feed, {
    followers: slugs('followers_slugs'),
    following: slugs('following_slugs'),
  })
  const results = {
    followers: { feed, count: counts.followers },
    following: { feed, count: counts.following },
  }
  return `"results":${JSON.stringify(results)}`
}
