import type { Route } from '@tsq/daemon'

import { channelRoutes } from './channel-routes.ts'
import { copyRoutes } from './copy-routes.ts'
import { deadRoutes } from './dead-routes.ts'
import { keyRoutes } from './key-routes.ts'
import { seekRoutes } from './seek-routes.ts'
import { settingsRoutes } from './settings-routes.ts'
import { topicRoutes } from './topic-routes.ts'
import type { AdminHost } from '../params.ts'

/** The routes that manage topics and channels, shared by nsqd and the embedded broker. */
export function adminRoutes(host: AdminHost): Route[] {
  return [
    topicRoutes,
    channelRoutes,
    keyRoutes,
    seekRoutes,
    deadRoutes,
    settingsRoutes,
    copyRoutes,
  ].flatMap((routes) => routes(host))
}
