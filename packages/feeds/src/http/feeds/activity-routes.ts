import type { HttpRequest, Route } from '@tsq/daemon'
import { parseJson, stringifyJson } from '@tsq/daemon/json'

import {
  type Activity,
  checkChange,
  checkSize,
  isObject,
  parseActivity,
  parseTargets,
} from '../activity/activity.ts'
import type { Wish } from '../commands/command.ts'
import { withChanges } from '../activity/content.ts'
import { FeedError, refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import { activityId, isId } from '../activity/ids.ts'
import { readTexts } from '../timelines/timeline.ts'
import { parseTime } from '../activity/time.ts'
import { checkOwner } from './access.ts'
import { bodyOf, type Context, feedIn, route } from './route.ts'

/** Feeds in one message, so that it stays small. */
const FEEDS_PER_COMMAND = 1_000

/** What is done with activities wherever they are. */
export function activityRoutes(context: Context): Route[] {
  const read = (request: HttpRequest): Promise<string> => readMany(context, request)
  return [
    ...['activities/', 'enrich/activities/'].map((path) =>
      route(context, { method: 'GET', path, resource: 'activities', action: 'read', answer: read }),
    ),
    route(context, {
      method: 'POST',
      path: 'activities/',
      resource: 'activities',
      action: 'write',
      answer: (request) => replace(context, request),
    }),
    route(context, {
      method: 'POST',
      path: 'activity/',
      resource: 'activities',
      action: 'write',
      answer: (request) => change(context, request),
    }),
    route(context, {
      method: 'POST',
      path: 'feed/add_to_many/',
      resource: 'feed',
      action: 'write',
      answer: (request) => addToMany(context, request),
    }),
    route(context, {
      method: 'POST',
      path: 'feed_targets/:slug/:user/activity_to_targets/',
      resource: 'feed_targets',
      action: 'write',
      answer: (request, user) => send(context, request, user),
    }),
  ]
}

function idOf(foreignId: unknown, time: unknown): string {
  const micros = typeof time === 'string' ? parseTime(time) : undefined
  if (typeof foreignId !== 'string' || foreignId === '') refuse('foreign_id is missing')
  if (micros === undefined) refuse(`time ${stringifyJson(time)} is none`)
  return activityId(micros, foreignId)
}

/** @throws {FeedError} `MissingActivityException` */
async function readAll({ store }: Context, ids: readonly string[]): Promise<Activity[]> {
  const texts = await readTexts(store, ids)
  return texts.map((text, at) => {
    if (text !== undefined) return parseJson(text) as Activity
    throw new FeedError('MissingActivityException', `there is no activity ${ids[at]}`)
  })
}

async function readMany({ store, limits }: Context, { query }: HttpRequest): Promise<string> {
  const words = (name: string): string[] => (query.get(name) ?? '').split(',').filter(Boolean)
  const times = words('timestamps')
  const ids = query.has('ids')
    ? words('ids').map((id) => (isId(id) ? id : refuse(`${id} is no id of an activity`)))
    : words('foreign_ids').map((foreignId, at) => idOf(foreignId, times[at]))
  if (ids.length === 0) refuse('ids are missing, or foreign_ids with timestamps')
  if (ids.length > limits.pageSize) {
    refuse(`too many ids: ${ids.length}, the limit is ${limits.pageSize}`)
  }
  const texts = await readTexts(store, ids)
  return `"results":[${texts.filter((text) => text !== undefined).join(',')}]`
}

function listIn(request: HttpRequest, name: string, limit: number): Record<string, unknown>[] {
  const body = bodyOf(request)
  const list = isObject(body) ? body[name] : undefined
  if (!Array.isArray(list) || !list.every(isObject)) refuse(`${name} must be a list of objects`)
  if (list.length > limit) refuse(`too many ${name}: ${list.length}, the limit is ${limit}`)
  return list
}

async function replace(context: Context, request: HttpRequest): Promise<string> {
  const { limits, queue } = context
  const given = listIn(request, 'activities', limits.activitiesPerAdd)
  const ids = given.map((one) => idOf(one['foreign_id'], one['time']))
  const old = await readAll(context, ids)
  const wishes = given.map((one, at): Wish => {
    // Where it is sent is changed by itself.
    const { to } = old[at]!
    const activity = parseActivity({ ...one, to }, limits, Date.now())
    return { op: 'replace', activity }
  })
  await queue.give(wishes)
  return ''
}

async function change(context: Context, request: HttpRequest): Promise<string> {
  const { limits, queue } = context
  const given = listIn(request, 'changes', limits.activitiesPerAdd)
  const ids = given.map(({ id, foreign_id: foreignId, time }) =>
    typeof id === 'string' && isId(id) ? id : idOf(foreignId, time),
  )
  const old = await readAll(context, ids)
  const wishes = given.map(({ set = {}, unset = [] }, at): Wish => {
    const fields = checkChange(set, unset, limits)
    const changes = Object.entries(fields.set).map(([path, value]) => ({ path, value }))
    checkSize(withChanges(old[at]!, changes), limits)
    return { op: 'change', id: ids[at]!, ...fields }
  })
  await queue.give(wishes)
  return `"activities":${stringifyJson(await readAll(context, ids))}`
}

async function addToMany({ limits, queue }: Context, request: HttpRequest): Promise<string> {
  const body = bodyOf(request)
  if (!isObject(body) || !isObject(body['activity'])) refuse('activity is missing')
  if (body['activity']['to'] !== undefined) refuse('an activity for many feeds has no to')
  const activity = parseActivity(body['activity'], limits, Date.now())
  const feeds = parseTargets(body['feeds'], limits.feedsPerAdd)
  if (feeds.length === 0) refuse('feeds are missing')
  const wishes: Wish[] = []
  for (let at = 0; at < feeds.length; at += FEEDS_PER_COMMAND) {
    wishes.push({ op: 'add', activity, to: feeds.slice(at, at + FEEDS_PER_COMMAND) })
  }
  await queue.give(wishes)
  return ''
}

async function send(
  context: Context,
  request: HttpRequest,
  user: string | undefined,
): Promise<string> {
  const feed = feedIn(request)
  const body = bodyOf(request)
  const given = Array.isArray(body) ? (body as unknown[]) : [body]
  const { limits, queue } = context
  if (given.length > limits.activitiesPerAdd) {
    refuse(`too many activities: ${given.length}, the limit is ${limits.activitiesPerAdd}`)
  }
  const asked = given.map((one) => (isObject(one) ? one : refuse('the body must be an object')))
  const ids = asked.map((one) => idOf(one['foreign_id'], one['time']))
  const old = await readAll(context, ids)
  await Promise.all(ids.map((id) => checkOwner(context.store, user, id)))
  const changes = asked.map((one, at) => newTargets(old[at]!, one, feed, limits.targets))
  const wishes = changes.flatMap(({ added, removed, to }, at): Wish[] => {
    const id = ids[at]!
    const foreignId = String(asked[at]!['foreign_id'])
    return [
      { op: 'send', feed, id, foreignId, to: added, notTo: removed },
      { op: 'change', id, set: { to }, unset: [] },
    ]
  })
  await queue.give(wishes)
  const results = changes.map(({ added, removed, to }, at) => ({
    activity: { ...old[at], to },
    added,
    removed,
  }))
  return Array.isArray(body)
    ? `"results":${stringifyJson(results)}`
    : stringifyJson(results[0]).slice(1, -1)
}

function newTargets(
  { to: old = [] }: Activity,
  given: Record<string, unknown>,
  home: FeedId,
  limit: number,
): { added: FeedId[]; removed: FeedId[]; to: FeedId[] } {
  const list = (name: string): FeedId[] | undefined =>
    given[name] === undefined ? undefined : parseTargets(given[name], limit)
  const removed = list('removed_targets') ?? []
  const changed = [...old.filter((one) => !removed.includes(one)), ...(list('added_targets') ?? [])]
  const to = [...new Set(list('new_targets') ?? changed)].filter((one) => one !== home)
  if (to.length > limit) refuse(`too many feeds in to: ${to.length}, the limit is ${limit}`)
  return {
    to,
    added: to.filter((one) => !old.includes(one)),
    removed: old.filter((one) => !to.includes(one)),
  }
}
