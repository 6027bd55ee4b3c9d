import { type Broker, TimeSlicer } from '@tsq/broker'
import type { Route } from '@tsq/daemon'

import { adminRoutes } from '../http/admin/admin-routes.ts'
import { messageRoute } from '../http/admin/message-route.ts'
import { scheduleRoutes } from '../http/admin/schedule-routes.ts'
import { callsRoute } from '../http/jobs/calls-route.ts'
import { cancelRoute, promoteRoute } from '../http/jobs/change-routes.ts'
import { countsRoute } from '../http/jobs/counts-route.ts'
import { declareRoute } from '../http/jobs/declare-route.ts'
import { listRoute } from '../http/jobs/list-route.ts'
import { rerunRoute } from '../http/jobs/rerun-route.ts'
import { replaceRoute } from '../http/jobs/replace-route.ts'
import { watchRoute } from '../http/jobs/watch-route.ts'
import { strict } from '../http/spec/strict.ts'
import { FEATURES, statsRoute } from '../http/status-routes.ts'
import { JobCalls } from '../jobs/job-calls.ts'
import type { Watchers } from '../jobs/watching/watchers.ts'
import type { NsqdOptions } from '../options/options.ts'
import type { ScheduleService } from '../schedules/service.ts'
import type { Sessions } from '../session/sessions.ts'
import { DiskSpace } from '../stats/disk-space.ts'
import { Lags } from '../stats/lag.ts'
import type { StatsSource } from '../stats/snapshot.ts'
import { NSQ_VERSION, VERSION_TEXT } from '../version.ts'

/** A node's own routes for Admin and Queue. An embedded broker lacks every route that is not listed here. */
export function embeddedRoutes(
  broker: Broker,
  options: NsqdOptions,
  sessions: Sessions,
  schedules: ScheduleService,
  watchers: Watchers,
  dataPath: string,
  startedAt: Date,
): Route[] {
  const slicer = new TimeSlicer(broker.clock)
  const startMs = broker.clock.now()
  const lags = new Lags(broker.clock)
  const disk = new DiskSpace(dataPath)
  const statsSource = (): StatsSource => {
    const failure = broker.failure()
    return {
      version: NSQ_VERSION,
      health: failure === undefined ? 'OK' : `NOK - ${failure.message}`,
      startTime: Math.floor(startedAt.getTime() / 1000),
      broker,
      topics: broker.list(),
      upMs: broker.clock.now() - startMs,
      schedules,
      percentiles: [],
      sessions,
      lags,
      disk,
      replication: undefined,
      gossip: undefined,
    }
  }
  const jobHost = { broker, slicer, options, schedules, statsSource, watchers }
  const calls = new JobCalls(jobHost)
  return [
    { method: 'GET', path: '/info', handle: () => ({ features: FEATURES }) },
    statsRoute({ slicer, startedAt, statsSource, versionText: VERSION_TEXT }),
    ...adminRoutes({ broker, slicer, schedules }).map(strict),
    callsRoute(jobHost, calls),
    watchRoute(jobHost, calls),
    strict(declareRoute({ broker, slicer, schedules })),
    strict(replaceRoute({ broker, options }, calls)),
    strict(messageRoute({ broker, slicer, statsSource })),
    strict(listRoute({ broker, slicer, statsSource })),
    strict(countsRoute({ broker })),
    strict(cancelRoute(jobHost)),
    strict(promoteRoute(jobHost)),
    strict(rerunRoute({ broker, slicer })),
    ...scheduleRoutes({ broker, schedules, slicer, options: { httpAuth: false } }).map(strict),
  ]
}
