import { IgnoredInput, probeRoutes, type Route } from '@tsq/daemon'

import { clusterAdmin } from '../actions/cluster-admin.ts'
import type { Services } from '../services.ts'
import { auditRoutes } from './admin/audit-routes.ts'
import { bulkRoutes } from './manage/bulk-routes.ts'
import { cancelRoutes } from './messages/cancel-routes.ts'
import { PREVIEW_PREFIX } from './change-route.ts'
import { configRoutes } from './admin/config-routes.ts'
import { deadRoutes } from './messages/dead-routes.ts'
import { eventsRoutes } from './stats/events-routes.ts'
import { INPUTS } from './inputs.ts'
import { metricsRoutes } from './stats/metrics-routes.ts'
import { pageRoutes } from './page.ts'
import { jobRoutes } from './queues/job-routes.ts'
import { queueRoutes } from './queues/queue-routes.ts'
import { keyRoutes } from './messages/key-routes.ts'
import { peekRoutes } from './messages/peek-routes.ts'
import { publishRoutes } from './messages/publish-routes.ts'
import { readRoutes } from './stats/read-routes.ts'
import { replayRoutes } from './manage/replay-routes.ts'
import { scheduleRoutes } from './manage/schedule-routes.ts'
import { sessionRoutes } from './admin/session-routes.ts'
import { settingsRoutes } from './manage/settings-routes.ts'
import { summaryRoutes } from './stats/summary-routes.ts'
import { tailRoutes } from './messages/tail-routes.ts'
import { writeRoutes } from './manage/write-routes.ts'

/** All HTTP endpoints of nsqadmin, each below the base path. */
export function nsqadminRoutes(admin: Services): Route[] {
  const { options, settings, cluster, gatekeeper, actions, sampler, history, logger } = admin
  const { basePath, configFrom } = settings
  const writes = { cluster, admin: clusterAdmin(cluster, sampler), gatekeeper, actions, sampler }
  const routes: Route[] = [
    { method: 'GET', path: '/ping', plain: true, quiet: true, handle: () => 'OK' },
    ...probeRoutes(),
    ...pageRoutes({
      basePath,
      devStaticDir: options.devStaticDir,
      lookupds: () => cluster.lookupds,
      isAdmin: (request) => gatekeeper.identify(request).role === 'admin' && !options.readOnly,
      mayRead: (request) => gatekeeper.mayStillRead(request),
      globals: {
        graphiteUrl: options.proxyGraphite ? '' : withoutLogin(options.graphiteUrl),
        isGraphEnabled: options.graphiteUrl !== '',
        statsdCounterFormat: options.statsdCounterFormat,
        statsdGaugeFormat: options.statsdGaugeFormat,
        statsdPrefix: options.statsdPrefix,
        statsdIntervalSeconds: Math.floor(options.statsdIntervalMs / 1_000),
      },
    }),
    ...readRoutes(cluster, gatekeeper),
    ...writeRoutes(writes),
    ...bulkRoutes(writes),
    ...publishRoutes(writes),
    ...cancelRoutes(writes),
    ...jobRoutes(writes),
    ...queueRoutes(writes),
    ...settingsRoutes(writes),
    ...replayRoutes(writes),
    ...deadRoutes(writes),
    ...keyRoutes(writes),
    ...scheduleRoutes(writes),
    ...peekRoutes(cluster, sampler, gatekeeper),
    ...tailRoutes({
      cluster,
      sampler,
      gatekeeper,
      audit: admin.audit,
      tails: admin.tails,
      logger,
      tls: settings.nsqdTls,
      secret: settings.nsqdSecret,
    }),
    ...summaryRoutes({ sampler, history, gatekeeper }),
    ...eventsRoutes(sampler, gatekeeper, admin.streams),
    ...sessionRoutes({ cluster, gatekeeper, options, basePath, audit: admin.audit }),
    ...auditRoutes(admin.audit, gatekeeper),
    ...configRoutes({ options, cluster, gatekeeper, audit: admin.audit, logger, configFrom }),
    ...admin.graphite.routes(),
    ...metricsRoutes(admin),
  ]
  const ignored = new IgnoredInput(logger)
  return routes
    .map((route) =>
      /^\/(?:api|config)\//.test(route.path)
        ? ignored.watch(
            route,
            INPUTS[`${route.method} ${route.path.replace(PREVIEW_PREFIX, '/api/')}`] ?? {},
          )
        : route,
    )
    .map((route) => ({ ...route, path: below(basePath, route.path) }))
}

/** Removes credentials and the query from a URL that every user of the web UI can see. */
function withoutLogin(text: string): string {
  if (!URL.canParse(text)) return text
  const url = new URL(text)
  if (url.username === '' && url.password === '' && url.search === '') return text
  url.username = ''
  url.password = ''
  url.search = ''
  return url.href
}

function below(basePath: string, path: string): string {
  return path === '/' && basePath !== '' ? basePath : `${basePath}${path}`
}
