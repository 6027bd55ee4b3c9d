import type { HttpRequest, Route } from '@tsq/daemon'
import { stringifyJson } from '@tsq/daemon/json'

import { type Activity, isObject, parseActivity } from '../activity/activity.ts'
import type { Wish } from '../commands/command.ts'
import { refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import { isId } from '../activity/ids.ts'
import { addedAt } from '../activity/place.ts'
import { postedPlace } from '../store/keys.ts'
import { type FeedEntry, type Page, readEntries, readTexts } from '../timelines/timeline.ts'
import { checkOwner } from './access.ts'
import { readGroupPage } from './group-page.ts'
import { isMarking, markActivities } from './marking.ts'
import { readRankedPage } from './ranked-page.ts'
import { resultsOf, withOrigin } from './results.ts'
import { BASE, bodyOf, type Context, feedIn, isYes, MAX_OFFSET, numberIn, route } from './route.ts'

const DEFAULT_PAGE_SIZE = 25

/** Adds, reads and removes activities of one feed. */
export function feedRoutes(context: Context): Route[] {
  const read = (request: HttpRequest): Promise<string> => readPage(context, request)
  return [
    route(context, {
      method: 'POST',
      path: 'feed/:slug/:user/',
      resource: 'feed',
      action: 'write',
      answer: (request, user) => add(context, feedIn(request), bodyOf(request), user),
    }),
    ...['feed/:slug/:user/', 'enrich/feed/:slug/:user/'].map((path) =>
      route(context, { method: 'GET', path, resource: 'feed', action: actionOf, answer: read }),
    ),
    route(context, {
      method: 'DELETE',
      path: 'feed/:slug/:user/:id/',
      resource: 'feed',
      action: 'delete',
      answer: (request) => remove(context, request),
    }),
  ]
}

function actionOf(request: HttpRequest): 'read' | 'mark' {
  return isMarking(request) ? 'mark' : 'read'
}

async function add(
  context: Context,
  feed: FeedId,
  body: unknown,
  user: string | undefined,
): Promise<string> {
  const { limits } = context
  const given = isObject(body) && Array.isArray(body['activities']) ? body['activities'] : undefined
  if (given !== undefined && given.length > limits.activitiesPerAdd) {
    refuse(`too many activities: ${given.length}, the limit is ${limits.activitiesPerAdd}`)
  }
  const nowMs = Date.now()
  const activities = (given ?? [body]).map((one: unknown) => parseActivity(one, limits, nowMs))
  const texts = await addNew(context, feed, activities, user)
  return given === undefined ? texts[0]!.slice(1, -1) : `"activities":[${texts.join(',')}]`
}

/** What is in the feed already stays as it is: the application only didn't hear of it. */
async function addNew(
  { store, queue }: Context,
  feed: FeedId,
  activities: readonly Activity[],
  user: string | undefined,
): Promise<string[]> {
  const ids = activities.map(({ id }) => id)
  const [places, texts] = await Promise.all([
    store.get(ids.map((id) => postedPlace(id, feed))),
    readTexts(store, ids),
  ])
  const elsewhere = ids.filter(
    (_, at) => texts[at] !== undefined && addedAt(places[at]) === undefined,
  )
  await Promise.all(elsewhere.map((id) => checkOwner(store, user, id)))
  const wishes: Wish[] = []
  const answers = activities.map((activity, at) => {
    const known = addedAt(places[at]) === undefined ? undefined : texts[at]
    if (known !== undefined) return known
    const to = (activity.to ?? []).filter((one) => one !== feed)
    wishes.push({ op: 'add', feed, activity, to })
    return stringifyJson(activity)
  })
  await queue.give(wishes)
  return answers.map((text) => withOrigin(text, undefined))
}

async function readPage(context: Context, request: HttpRequest): Promise<string> {
  const { store, pulled, groups, limits, visits } = context
  const feed = feedIn(request)
  visits.note(feed)
  const page = pageOf(request, limits.pageSize)
  if (groups.of(feed).type !== 'flat') return readGroupPage(context, request, feed, page)
  if (request.query.get('ranking')) return readRankedPage(context, request, feed, page)
  const entries = await readEntries(store, feed, page, await pulled.of(feed))
  const results = await resultsOf(store, entries)
  await markActivities(context, request, feed, entries)
  const last = entries.length === page.limit ? entries.at(-1) : undefined
  return `"results":[${results.join(',')}],"next":${JSON.stringify(nextOf(request, page, last))}`
}

function pageOf(request: HttpRequest, most: number): Page {
  const id = (name: string): string | undefined => {
    const text = request.query.get(name)?.toLowerCase()
    if (text === undefined || text === '') return undefined
    return isId(text) ? text : refuse(`${name} ${text} is no id of an activity`)
  }
  const bounds = { after: id('id_gt'), from: id('id_gte'), before: id('id_lt'), upTo: id('id_lte') }
  const given = Object.entries(bounds).filter((entry) => entry[1] !== undefined)
  const limit = numberIn(request, 'limit', DEFAULT_PAGE_SIZE, most)
  if (limit === 0) refuse('limit must be at least 1')
  return {
    limit,
    offset: numberIn(request, 'offset', 0, MAX_OFFSET),
    ...(Object.fromEntries(given) as Partial<Page>),
  }
}

/** The address of the page behind this one; empty where there is none. */
function nextOf(request: HttpRequest, page: Page, last: FeedEntry | undefined): string {
  if (last === undefined) return ''
  const { slug = '', user = '' } = request.params
  const { limit, after, from } = page
  const end = after === undefined ? from && `&id_gte=${from}` : `&id_gt=${after}`
  return `${BASE}feed/${slug}/${user}/?id_lt=${last.id}&limit=${limit}${end ?? ''}`
}

async function remove({ queue }: Context, request: HttpRequest): Promise<string> {
  const feed = feedIn(request)
  const { id = '' } = request.params
  const isForeign = isYes(request.query.get('foreign_id'))
  if (!isForeign && !isId(id.toLowerCase())) refuse(`${id} is no id of an activity`)
  const which = isForeign ? { foreignId: id } : { id: id.toLowerCase() }
  await queue.give([{ op: 'remove', feed, ...which }])
  return `"removed":${JSON.stringify(id)}`
}
