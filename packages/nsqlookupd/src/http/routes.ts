import {
  HttpError,
  type HttpRequest,
  IgnoredInput,
  probeRoutes,
  type RecordingLogger,
  type Route,
} from '@tsq/daemon'

import type { SharedDirectory } from '../gossip/shared-directory.ts'
import { bump, type Counters } from '../stats/counters.ts'
import { metricsRoute, type MetricsSource } from '../stats/metrics.ts'
import { queryRoutes } from './query-routes.ts'
import { writeRoutes } from './write-routes.ts'

/** The parameters that each path reads. */
const PARAMETERS: Readonly<Record<string, readonly string[]>> = {
  '/lookup': ['topic'],
  '/channels': ['topic'],
  '/nodes': ['only_topic'],
  '/topic/create': ['topic'],
  // The others are for an nsqd that serves as nsqlookupd. Admin cannot tell the two apart.
  '/topic/delete': ['topic', 'cluster', 'request_id'],
  '/topic/tombstone': ['topic', 'node'],
  '/departed': ['topic'],
  '/departed/forget': ['node'],
  '/channel/create': ['topic', 'channel'],
  '/channel/delete': ['topic', 'channel'],
}

/** All HTTP endpoints of nsqlookupd. */
export function nsqlookupdRoutes(
  source: MetricsSource,
  logger: RecordingLogger,
  shared?: SharedDirectory,
): Route[] {
  const { registry, counters } = source
  const log = (text: string): void => logger.info(text)
  const routes = [...queryRoutes(registry, shared), ...writeRoutes(registry, log, shared)]
  const ignored = new IgnoredInput(logger)
  return [
    ...routes.map((route) =>
      counting(ignored.watch(route, { query: PARAMETERS[route.path] ?? [] }), counters),
    ),
    { method: 'GET', path: '/warnings', handle: () => ({ logged: logger.recent.lines }) },
    metricsRoute(source),
    ...probeRoutes(),
  ]
}

/** Counts a route's responses by status. */
function counting(route: Route, { requests }: Counters): Route {
  const handle = (request: HttpRequest): ReturnType<Route['handle']> => {
    let status = 500
    try {
      const result = route.handle(request)
      status = 200
      return result
    } catch (error) {
      if (error instanceof HttpError) status = error.status
      throw error
    } finally {
      bump(requests, `${route.path} ${status}`)
    }
  }
  return { ...route, handle }
}
