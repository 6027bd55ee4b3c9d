import { IgnoredInput, type Route } from '@tsq/daemon'

import { Cluster } from '../jobs/cluster/nodes.ts'
import { answerPeers } from '../jobs/cluster/peer-calls.ts'
import { JobCalls } from '../jobs/job-calls.ts'
import { OFFERS_PATH, offersOf } from '../shared-topics/offers.ts'
import { metricsRoute } from '../stats/metrics/route.ts'
import { adminRoutes } from './admin/admin-routes.ts'
import { messageRoute } from './admin/message-route.ts'
import { scheduleRoutes } from './admin/schedule-routes.ts'
import { unregisterRoutes } from './admin/unregister-routes.ts'
import { configRoutes } from './config-routes.ts'
import { debugRoutes } from './debug/debug-routes.ts'
import type { HttpHost } from './host.ts'
import { callsRoute } from './jobs/calls-route.ts'
import { cancelRoute, promoteRoute } from './jobs/change-routes.ts'
import { countsRoute } from './jobs/counts-route.ts'
import { declareRoute } from './jobs/declare-route.ts'
import { listRoute } from './jobs/list-route.ts'
import { rerunRoute } from './jobs/rerun-route.ts'
import { replaceRoute } from './jobs/replace-route.ts'
import { watchRoute } from './jobs/watch-route.ts'
import { peekRoutes } from './peek-routes.ts'
import { batchRoute } from './publish/batch-route.ts'
import { withKeyCheck } from './publish/keys.ts'
import { withOptionCheck } from './publish/options.ts'
import { publishRoutes } from './publish/publish-routes.ts'
import { consumerRoutes } from './receive/receive-route.ts'
import { checkGivenValues } from './spec/given-values.ts'
import { inputOf, strict } from './spec/strict.ts'
import { statusRoutes } from './status-routes.ts'
import { strandedRoutes } from './stranded-routes.ts'
import { oncePerRequestId } from './middleware/repeats.ts'
import { withTombstones } from './middleware/tombstones.ts'
import { growRoute } from './admin/grow-route.ts'

/** All HTTP routes of nsqd. */
export function nsqdRoutes(nsqd: HttpHost): Route[] {
  const ignored = new IgnoredInput(nsqd.logger)
  const calls = new JobCalls(nsqd, new Cluster(nsqd))
  answerPeers(nsqd)
  const routes = [
    ...statusRoutes(nsqd),
    metricsRoute(nsqd),
    drainRoute(nsqd),
    offersRoute(nsqd),
    ...strandedRoutes(nsqd),
    ...unregisterRoutes(nsqd),
    ...(nsqd.options.debugEndpoints ? debugRoutes() : []),
    ...publishRoutes(nsqd).map((route) => withKeyCheck(withOptionCheck(route, nsqd), nsqd)),
    batchRoute(nsqd),
    ...peekRoutes(nsqd),
    messageRoute(nsqd),
    ...adminRoutes(nsqd).map((route) => oncePerRequestId(withTombstones(route, nsqd))),
    ...scheduleRoutes(nsqd).map(oncePerRequestId),
    growRoute(nsqd),
    declareRoute(nsqd),
    replaceRoute(nsqd, calls),
    listRoute(nsqd),
    countsRoute(nsqd),
    cancelRoute(nsqd),
    promoteRoute(nsqd),
    rerunRoute(nsqd),
    ...configRoutes(nsqd),
  ].map((route) => strict(ignored.watch(checkGivenValues(route), inputOf(route))))
  // These refuse all input that they do not read.
  const ofJobs = [callsRoute(nsqd, calls), watchRoute(nsqd, calls)]
  return [...routes, ...ofJobs, ...consumerRoutes(nsqd.httpConsumers, nsqd)]
}

function offersRoute({ broker, sharedNames }: HttpHost): Route {
  return { method: 'GET', path: OFFERS_PATH, handle: () => offersOf(broker.list(), sharedNames) }
}

function drainRoute(nsqd: HttpHost): Route {
  return {
    method: 'POST',
    path: '/drain',
    handle: () => {
      nsqd.drain()
      const { messagesLeft, leftBehind } = nsqd
      return {
        draining: true,
        messages_left: messagesLeft,
        ...(leftBehind.length > 0 && { left_behind: leftBehind }),
      }
    },
  }
}
