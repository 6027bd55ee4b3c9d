import type { Route } from '@tsq/daemon'

import { ConfirmationOverdue } from '../admin/confirmation.ts'
import { readersOf } from '../spec/parameter.ts'
import { dryRun, requestId } from '../spec/parameters.ts'

const params = readersOf({ optional: { ...dryRun, ...requestId } })

/** The routes whose repetition would do more, such as discard the messages that were published in between. */
const PATHS = [
  '/topic/delete',
  '/topic/empty',
  '/channel/delete',
  '/channel/empty',
  '/channel/seek',
  '/dead/return',
  '/dead/drop',
  '/schedule/run',
]
/** For each route. */
const MAX_REMEMBERED = 1_024

/**
 * Answers the repetition of a request that has a `request_id` with the response to the first, unless that failed. If the first
 * is still waiting for a quorum, the repetition waits for the same confirmation. This memory ends with the process. Changes to the catalog are also recognized by other nodes, and after a restart.
 */
export function oncePerRequestId(route: Route): Route {
  if (!PATHS.includes(route.path)) return route
  const responses = new Map<string, () => Promise<unknown>>()
  return {
    ...route,
    handle: (request) => {
      if (params.request_id(request) === undefined || params.dry_run(request))
        return route.handle(request)
      const query = new URLSearchParams(/\?(.*)/.exec(request.url)?.[1])
      query.sort()
      const key = query.toString()
      const response = responses.get(key)?.() ?? Promise.resolve(route.handle(request))
      responses.set(key, () => response)
      if (responses.size > MAX_REMEMBERED) responses.delete(responses.keys().next().value!)
      response.catch((error: unknown) => {
        if (error instanceof ConfirmationOverdue) responses.set(key, error.waitAgain)
        else responses.delete(key)
      })
      return response
    },
  }
}
