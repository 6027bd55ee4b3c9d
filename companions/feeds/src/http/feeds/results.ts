// The enrichment parameters of a request, and its activities as JSON.

import type { HttpRequest } from '@tsq/daemon'

import { describe } from '../../activity/activity.ts'
import { responseJson, withOrigin } from '../../activity/response-format.ts'
import { type Enrichment, RECENT_REACTIONS } from '../../enrich/enrichment.ts'
import { refuse } from '../../feed-error.ts'
import type { FeedId } from '../../feed-id.ts'
import { NAME } from '../../records/record.ts'
import { readTexts } from '../../timelines/timeline.ts'
import { packQuery } from '../clients/go-paging.ts'
import type { Params } from '../params.ts'
import { BASE, type Call, type Context } from '../route.ts'
import { DISCARD_PARAMETERS } from './discarding.ts'

export const MAX_LISTED_REACTIONS = 25

/** .NET names the reader with the last two. */
const READER_PARAMETERS = ['user_id', 'filter_user_id', 'children_user_id']

export const ENRICHMENT_PARAMETERS = [
  'withReactionCounts',
  'withOwnReactions',
  'withRecentReactions',
  'withFirstReactions',
  'recentReactionsLimit',
  'reactionKindsFilter',
  'withOwnChildren',
  'withOwnChildrenKinds',
  ...READER_PARAMETERS,
]

/** These stay the same from page to page. */
const PAGE_OPTIONS = [...ENRICHMENT_PARAMETERS, ...DISCARD_PARAMETERS]

const DROPPED_BY_GO = [
  ...'after id_gt id_gte ranking_vars withScoreVars ownReactions withUserId'.split(' '),
  ...DISCARD_PARAMETERS,
]

/** Undefined if the activities are wanted as stored. */
export function enrichmentOf(call: Call): Enrichment | undefined {
  const { request, params } = call
  const isOldestFirst = params.flag('withFirstReactions')
  if (isOldestFirst && params.flag('withRecentReactions')) {
    refuse('withFirstReactions and withRecentReactions cannot be combined')
  }
  const wanted = {
    references: isEnrichPath(request),
    counts: params.flag('withReactionCounts'),
    own: params.flag('withOwnReactions'),
    recent: params.flag('withRecentReactions') || isOldestFirst,
    ownChildren: params.flag('withOwnChildren'),
  }
  if (!Object.values(wanted).includes(true)) return undefined
  const isPersonal = wanted.own || wanted.ownChildren
  const reader = isPersonal ? readerOf(call, READER_PARAMETERS) : undefined
  return {
    ...wanted,
    isOldestFirst,
    recentLimit: params.count('recentReactionsLimit', RECENT_REACTIONS, MAX_LISTED_REACTIONS),
    kinds: kindsIn(params, 'reactionKindsFilter'),
    ownChildrenKinds: kindsIn(params, 'withOwnChildrenKinds'),
    reader,
    ownIncludesAll: isPersonal && reader === undefined,
    baseUrl: wanted.recent ? baseUrlOf(request) : '',
  }
}

function isEnrichPath({ url }: HttpRequest): boolean {
  return url.startsWith(`${BASE}enrich/`)
}

export function kindsIn(params: Params, name: string): string[] {
  return params
    .list(name)
    .map((kind) => kind.trim())
    .filter(Boolean)
}

/** Whose reactions count as the reader's own: the user in one of these parameters, or in the token. */
export function readerOf({ params, user }: Call, names: readonly string[]): string | undefined {
  const reader = names.map((name) => params.text(name)).find(Boolean) ?? user
  params.ignore(...names.filter((name) => params.text(name) !== reader))
  return reader === undefined || NAME.test(reader)
    ? reader
    : refuse(`invalid user id ${describe(reader)}`)
}

/** The API's address as the client sees it, also behind a reverse proxy. */
export function baseUrlOf({ headers }: HttpRequest): string {
  const first = (name: string): string | undefined =>
    headers[name]?.toString().split(',')[0]?.trim()
  const scheme = first('x-forwarded-proto') === 'https' ? 'https' : 'http'
  const address = `${scheme}://${first('x-forwarded-host') ?? headers.host ?? ''}`
  return (URL.parse(address)?.origin ?? 'http://localhost') + BASE
}

/** The address of another page of the feed, with the same enrichment. */
export function pageUrl({ request, params }: Call, feed: FeedId, query: string): string {
  const path = `${BASE}${isEnrichPath(request) ? 'enrich/' : ''}feed/${feed.replace(':', '/')}/`
  return `${path}?${packQuery(request, query + params.repeat(PAGE_OPTIONS), DROPPED_BY_GO)}`
}

/** Activities as JSON without `origin`; undefined for one that does not exist. */
export async function activitiesOf(
  { store, enricher }: Context,
  ids: readonly string[],
  enrichment: Enrichment | undefined,
): Promise<(string | undefined)[]> {
  if (enrichment !== undefined) return enricher.activities(ids, enrichment)
  return (await readTexts(store, ids)).map((text) => text && responseJson(text))
}

/** Activities as JSON, each with the feed it came from. */
export async function resultsOf(
  context: Context,
  entries: readonly { readonly id: string; readonly origin?: FeedId | undefined }[],
  enrichment: Enrichment | undefined,
): Promise<string[]> {
  const ids = entries.map(({ id }) => id)
  const texts = await activitiesOf(context, ids, enrichment)
  // An activity may have been removed since the entries were read.
  return entries.flatMap(({ origin }, at) => {
    const text = texts[at]
    return text === undefined ? [] : [withOrigin(text, origin)]
  })
}
