import type { Replication } from '@tsq/cluster'
import type { HttpRequest, Route } from '@tsq/daemon'

/** The routes that need NATS or the replicated topics, whichever topic they name. */
const NEEDS_NATS = /^\/(?:schedule|stranded|drain$)/
/** The routes that describe all topics unless they name one. */
const OVERVIEW = /^\/(?:stats|metrics|diagnosis)$/

/**
 * Holds the requests for replicated topics while a starting node opens them. Those for local topics pass.
 *
 * An overview would show no backlog for a closed topic, so it waits too. But it also covers the local
 * topics, and tells operators what is wrong, so it stops waiting as soon as NATS fails a request.
 */
export function awaitOpening(
  routes: readonly Route[],
  replication: Pick<Replication, 'holdOf' | 'firstAttempt'>,
): Route[] {
  return routes.map((route) => {
    const waitOf = (request: HttpRequest): Promise<void> | undefined => {
      if (NEEDS_NATS.test(route.path)) return replication.holdOf(undefined)?.ended
      const topic = topicOf(request)
      if (topic !== '') return replication.holdOf(topic)?.ended
      return OVERVIEW.test(route.path) ? replication.firstAttempt : undefined
    }
    const handle: Route['handle'] = (request) => {
      const wait = replication.holdOf(undefined) && waitOf(request)
      return wait === undefined ? route.handle(request) : wait.then(() => route.handle(request))
    }
    return { ...route, handle }
  })
}

/** Empty for a malformed query, which the route itself refuses or ignores. */
function topicOf(request: HttpRequest): string {
  try {
    return request.query.get('topic') ?? ''
  } catch {
    return ''
  }
}
