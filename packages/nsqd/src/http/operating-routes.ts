import type { Route } from '@tsq/daemon'

import { debugRoutes } from './debug-routes.ts'
import type { HttpHost } from './host.ts'

/** Routes for operators: draining and profiling. */
export function operatingRoutes(nsqd: HttpHost): Route[] {
  const drain: Route = {
    method: 'POST',
    path: '/drain',
    handle: () => {
      nsqd.drain()
      return { draining: true, messages_left: nsqd.messagesLeft }
    },
  }
  return nsqd.options.debugEndpoints ? [drain, ...debugRoutes()] : [drain]
}
