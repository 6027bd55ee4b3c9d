import type { HttpRequest } from '@tsq/daemon'
import { valuesRead } from '@tsq/expression'

import type { Activity } from '../activity/activity.ts'
import { refuse } from '../feed-error.ts'
import type { FeedId } from '../feed-id.ts'
import type { RankedEntry } from '../rank/cells.ts'
import type { RankedPage } from '../rank/ranked-feeds.ts'
import { parseVariables } from '../rank/ranking.ts'
import { inFeed } from '../rank/window.ts'
import { formatTime } from '../activity/time.ts'
import { type Page, readTexts } from '../timelines/timeline.ts'
import { markActivities } from './marking.ts'
import { withOrigin } from './results.ts'
import { BASE, type Context, isYes } from './route.ts'

/** Answers for a feed in the order of a ranking. */
export async function readRankedPage(
  context: Context,
  request: HttpRequest,
  feed: FeedId,
  { limit, offset = 0, ...bounds }: Page,
): Promise<string> {
  const { store, ranked, limits } = context
  const { query, params } = request
  const [bound] = Object.keys(bounds)
  if (bound !== undefined) refuse('a ranked feed is not paged by id: use next, or offset')
  const after = query.get('after')
  // Stream's documents have one name, its client sends the other.
  const variables = query.get('ranking_vars') ?? query.get('rankingVars')
  const page = await ranked.read(feed, {
    ranking: query.get('ranking')!,
    limit,
    offset,
    ...(after === undefined ? {} : { after }),
    variables: parseVariables(variables, limits.variables),
  })
  const texts = await readTexts(
    store,
    page.results.map(({ id }) => id),
  )
  await markActivities(context, request, feed, page.results)
  const hasVariables = isYes(query.get('withScoreVars'))
  const results = page.results.flatMap((entry, at) => {
    const { origin, score } = entry
    const text = texts[at]
    // One may have been removed since the page was begun.
    if (text === undefined) return []
    const values = hasVariables ? `,"score_vars":${valuesOf(page, text, entry)}` : ''
    // What isn't finite is null.
    const scored = `${text.slice(0, -1)},"score":${JSON.stringify(score)}${values}}`
    return [withOrigin(scored, origin)]
  })
  const asked = { ranking: query.get('ranking'), ranking_vars: variables }
  const kept = Object.entries({ ...asked, withScoreVars: query.get('withScoreVars') }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`&${name}=${encodeURIComponent(value)}`]),
  )
  const { slug = '', user = '' } = params
  const next =
    page.next === undefined
      ? ''
      : `${BASE}feed/${slug}/${user}/?limit=${limit}${kept.join('')}&after=${page.next}`
  const rankedAt = formatTime(page.rankedAt * 1_000)
  return `"results":[${results.join(',')}],"next":${JSON.stringify(next)},"ranked_at":"${rankedAt}"`
}

/** The values that went into a score, as JSON. */
function valuesOf({ ranking, asked, marks }: RankedPage, text: string, entry: RankedEntry): string {
  const activity = JSON.parse(text) as Activity
  return JSON.stringify(
    Object.fromEntries(valuesRead(ranking.score, { activity, ...inFeed(entry, marks), asked })),
  )
}
