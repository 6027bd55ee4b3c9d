import { HttpReply, type HttpRequest, JSON_TYPE, type Route } from '@tsq/daemon'

import { withPathAliases } from './clients/spellings.ts'
import { activityRoutes } from './feeds/activity-routes.ts'
import { feedRoutes } from './feeds/feed-routes.ts'
import { followRoutes } from './feeds/follow-routes.ts'
import { importRoutes } from './import/import-routes.ts'
import { collectionRoutes } from './records/collection-routes.ts'
import { privacyRoutes } from './records/privacy-routes.ts'
import { reactionListRoutes } from './records/reaction-lists.ts'
import { reactionRoutes } from './records/reaction-routes.ts'
import { userRoutes } from './records/user-routes.ts'
import type { Context } from './route.ts'

/** The body of `/ready`. */
export interface Readiness {
  /** Why the process cannot serve reads and writes, or with `for=reads` only reads; empty if it can. */
  readonly problems: readonly string[]
  readonly writer: boolean
  /** As bound; empty if realtime is off. */
  readonly realtime_address: string
}

/** Version 1.0 of Stream's API, and the health checks. */
export function feedsRoutes(
  context: Context,
  readiness: (needsWrites: boolean) => Promise<Readiness>,
): Route[] {
  const ready = async ({ query }: HttpRequest): Promise<HttpReply> => {
    const state = await readiness(query.get('for') !== 'reads')
    const isReady = state.problems.length === 0
    const body = JSON.stringify({ ready: isReady, ...state })
    return new HttpReply({ status: isReady ? 200 : 503, contentType: JSON_TYPE, body })
  }
  const api = [
    ...followRoutes(context),
    ...activityRoutes(context),
    ...feedRoutes(context),
    ...reactionListRoutes(context),
    ...reactionRoutes(context),
    ...userRoutes(context),
    ...collectionRoutes(context),
    ...privacyRoutes(context),
    ...importRoutes(context),
  ]
  return [
    ...withPathAliases(api),
    { method: 'GET', path: '/ping', quiet: true, plain: true, handle: () => 'OK' },
    { method: 'GET', path: '/ready', quiet: true, plain: true, handle: ready },
  ]
}
