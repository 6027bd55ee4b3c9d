import type { Route } from '@tsq/daemon'

import { describe } from '../../activity/activity.ts'
import { isId } from '../../activity/ids.ts'
import { FeedError, refuse } from '../../feed-error.ts'
import { type FeedId, slugOf } from '../../feed-id.ts'
import { parseVariables } from '../../rank/ranking.ts'
import type { Page } from '../../timelines/timeline.ts'
import type { Params } from '../params.ts'
import { type Call, type Context, feedIn, MAX_OFFSET, route } from '../route.ts'
import { addActivities } from './adding.ts'
import { DISCARD_PARAMETERS, discardedActors, readFlatEntries } from './discarding.ts'
import { readGroupPage } from './group-page.ts'
import { isMarking, markActivities } from './marking.ts'
import { readRankedPage } from './ranked-page.ts'
import { removalsByForeignId, removalsById } from './removing.ts'
import { ENRICHMENT_PARAMETERS, enrichmentOf, pageUrl, resultsOf } from './results.ts'

const DEFAULT_PAGE_SIZE = 25
/** Other requests' commands get a turn between the parts of a large group. */
const REMOVED_TOGETHER = 1_000
const PAGE_PARAMETERS = [
  ...'limit offset id_lt id_lte id_gt id_gte after mark_seen mark_read'.split(' '),
  ...'ranking ranking_vars withScoreVars refresh discard_deleted_activities'.split(' '),
  // JavaScript and .NET offer these for every read, although only other requests use them.
  ...'session with_activity_data'.split(' '),
  ...DISCARD_PARAMETERS,
  ...ENRICHMENT_PARAMETERS,
]

/** Adds, reads and removes activities of one feed. */
export function feedRoutes(context: Context): Route[] {
  return [
    route(context, {
      method: 'POST',
      path: 'feed/:slug/:user/',
      resource: 'feed',
      allowsBacklog: true,
      handle: addActivities,
    }),
    ...['feed/:slug/:user/', 'enrich/feed/:slug/:user/'].map((path) =>
      route(context, {
        method: 'GET',
        path,
        resource: 'feed',
        action: (params) => (isMarking(params) ? 'mark' : 'read'),
        parameters: PAGE_PARAMETERS,
        handle: readPage,
      }),
    ),
    route(context, {
      method: 'DELETE',
      path: 'feed/:slug/:user/:id/',
      resource: 'feed',
      // `user_id` names the remover for Stream's audit log.
      parameters: ['foreign_id', 'user_id'],
      allowsBacklog: true,
      handle: remove,
    }),
  ]
}

async function readPage(context: Context, call: Call): Promise<string> {
  const { groups, limits, activeFeeds } = context
  const { request, params } = call
  const feed = feedIn(request)
  activeFeeds.recordRead(feed)
  const page = pageOf(params, limits.pageSize)
  const ranking = params.text('ranking')
  const { type } = groups.of(feed)
  // `refresh` asks for current scores, which every first page has.
  params.unused.delete('refresh')
  // Deleted activities are never returned.
  params.flag('discard_deleted_activities')
  if (type === 'flat' && ranking !== undefined) return readRankedPage(context, call, feed, page)
  if (ranking !== undefined) {
    throw new FeedError(
      'MissingRankingException',
      `${type} feeds such as ${slugOf(feed)} cannot be ranked`,
    )
  }
  // Clients send these with unranked reads too.
  parseVariables(params.json('ranking_vars'), limits.variables)
  params.ignore('ranking_vars')
  return (type === 'flat' ? readFlatPage : readGroupPage)(context, call, feed, page)
}

async function readFlatPage(
  context: Context,
  call: Call,
  feed: FeedId,
  page: Page,
): Promise<string> {
  const { limit, after, from } = page
  if (call.params.text('after') !== undefined)
    refuse('an unranked flat feed is paged by id_lt, not after')
  const actors = discardedActors(call.params)
  const { entries, cursor } = await readFlatEntries(context, feed, page, actors)
  const results = await resultsOf(context, entries, enrichmentOf(call))
  await markActivities(context, call.params, feed, entries)
  const end = after === undefined ? from && `&id_gte=${from}` : `&id_gt=${after}`
  const next = cursor && pageUrl(call, feed, `${cursor}&limit=${limit}${end ?? ''}`)
  return `"results":[${results.join(',')}],"next":${JSON.stringify(next ?? '')}`
}

function pageOf(params: Params, max: number): Page {
  const id = (name: string): string | undefined => {
    const text = params.text(name)
    return text && requireId(text, name)
  }
  const bounds = { after: id('id_gt'), from: id('id_gte'), before: id('id_lt'), upTo: id('id_lte') }
  if ((bounds.after && bounds.from) ?? (bounds.before && bounds.upTo)) {
    refuse('give only one of id_lt and id_lte, and only one of id_gt and id_gte')
  }
  const given = Object.entries(bounds).filter((entry) => entry[1] !== undefined)
  return {
    limit: params.count('limit', Math.min(DEFAULT_PAGE_SIZE, max), max),
    offset: params.count('offset', 0, MAX_OFFSET),
    ...(Object.fromEntries(given) as Partial<Page>),
  }
}

/** @throws {FeedError} `InputException` */
export function requireId(given: unknown, name: string): string {
  const id = typeof given === 'string' ? given.toLowerCase() : ''
  return isId(id) ? id : refuse(`invalid ${name} ${describe(given)}: expected a UUID`)
}

async function remove(context: Context, { request, params }: Call): Promise<string> {
  const { id = '' } = request.params
  const feed = feedIn(request)
  const commands = params.flag('foreign_id')
    ? await removalsByForeignId(context, feed, id)
    : await removalsById(context, feed, requireId(id, 'activity id'))
  for (let at = 0; at < commands.length; at += REMOVED_TOGETHER) {
    await context.queue.submit(commands.slice(at, at + REMOVED_TOGETHER))
  }
  return `"removed":${JSON.stringify(id)}`
}
