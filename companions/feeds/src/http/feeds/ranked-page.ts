import { valuesRead } from '@tsq/expression'

import type { Activity } from '../../activity/activity.ts'
import { withOrigin } from '../../activity/response-format.ts'
import { formatTime } from '../../activity/time.ts'
import { refuse } from '../../feed-error.ts'
import type { FeedId } from '../../feed-id.ts'
import type { RankedPage } from '../../rank/ranked-feeds.ts'
import { parseVariables } from '../../rank/ranking.ts'
import { inFeed } from '../../rank/window.ts'
import { countsKey, parseCounts } from '../../records/reaction.ts'
import { type Page, readTexts } from '../../timelines/timeline.ts'
import type { Call, Context } from '../route.ts'
import { discardedActors, withoutActors } from './discarding.ts'
import { markActivities } from './marking.ts'
import { activitiesOf, enrichmentOf, pageUrl } from './results.ts'

/** A page of a feed in the order of a ranking. */
export async function readRankedPage(
  context: Context,
  call: Call,
  feed: FeedId,
  { limit, offset = 0, ...bounds }: Page,
): Promise<string> {
  const { store, ranked, limits } = context
  const { params } = call
  if (Object.keys(bounds).length > 0) refuse('a ranked feed is paged by next or offset, not by id')
  const after = params.text('after')
  const variables = params.json('ranking_vars')
  const whole = await ranked.read(feed, {
    ranking: params.text('ranking')!,
    limit,
    offset,
    ...(after === undefined ? {} : { after }),
    variables: parseVariables(variables, limits.variables),
  })
  const page = {
    ...whole,
    results: await withoutActors(store, whole.results, discardedActors(params)),
  }
  const ids = page.results.map(({ id }) => id)
  const texts = await activitiesOf(context, ids, enrichmentOf(call))
  const inputs = params.flag('withScoreVars') ? await scoreInputs(context, page) : []
  await markActivities(context, params, feed, page.results)
  const results = page.results.flatMap(({ origin, score }, at) => {
    const text = texts[at]
    // It may have been removed since the first page.
    if (text === undefined) return []
    const values = inputs[at] === undefined ? '' : `,"score_vars":${inputs[at]}`
    // A score that is not finite becomes null.
    return [withOrigin(`${text.slice(0, -1)},"score":${JSON.stringify(score)}${values}}`, origin)]
  })
  const kept =
    params.repeat(['ranking', 'withScoreVars']) +
    (variables === undefined ? '' : `&ranking_vars=${encodeURIComponent(variables)}`)
  // `offset` is for clients that page by it alone. With `after`, it is not used.
  const next =
    page.next && pageUrl(call, feed, `limit=${limit}&offset=${page.end}${kept}&after=${page.next}`)
  const rankedAt = formatTime(page.rankedAt * 1_000)
  return `"results":[${results.join(',')}],"next":${JSON.stringify(next ?? '')},"ranked_at":"${rankedAt}"`
}

/** The values that went into each score, as JSON. */
async function scoreInputs(
  { store }: Context,
  { ranking, context, marks, results }: RankedPage,
): Promise<(string | undefined)[]> {
  const ids = results.map(({ id }) => id)
  const [texts, counts] = await Promise.all([readTexts(store, ids), store.get(ids.map(countsKey))])
  return results.map((entry, at) => {
    const text = texts[at]
    if (text === undefined) return undefined
    const activity = JSON.parse(text) as Activity
    const scored = { activity, counts: parseCounts(counts[at]), ...inFeed(entry, marks), context }
    return JSON.stringify(Object.fromEntries(valuesRead(ranking.score, scored)))
  })
}
